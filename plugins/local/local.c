/* SPDX-License-Identifier: Apache-2.0 */
/* Local SGD (Stich 2019) and federated averaging (McMahan et al. 2017): the
 * members of a round start from the same parameters and make steps of their
 * own; the mean of their movements is one update.  With a threshold a round
 * lasts until a model has moved that far (Kamp et al. 2018).  With via=worker a
 * member takes the place of the server (handover.h).  subset=1 has rounds of
 * its own (subset.h).
 *
 * Pushes are added by rank, so the bits do not depend on who is first.  An
 * event takes O(1), the end of a round O(workers). */
#include "act.h"
#include "handover.h"
#include "steps.h"
#include "subset.h"

#include <stdlib.h>

#define CYCLE_STAGES 8 /* learning rates within a round */
/* With a limit, an order has HEADROOM times the steps that the worker managed
 * last time. */
#define HEADROOM 4

enum state {
    ABSENT,
    HELD,    /* until it is drawn */
    WORKING, /* in this round */
    PUSHED,  /* has done its part of it */
    LATE     /* works in a round that is over */
};

struct worker {
    enum state state;
    bool had_turn;
    uint64_t steps; /* of a round, before `stretch` */
    uint64_t done;  /* steps of its last order */
    struct stint stint;
    double weight; /* PUSHED */
};

struct local {
    const struct ebsp_host *host;
    int64_t limit_ns;
    double share, quorum, cycle, plateau, from, threshold;
    uint32_t overlap;
    bool is_equal, is_fresh;

    struct handover *handover; /* NULL: via the server */
    struct subset *subset;     /* not NULL: it gets all events */
    struct worker *worker;
    uint32_t *urn;          /* room for a draw */
    struct ebsp_edge *edge; /* room for a mix */
    uint32_t n_present, n_working, n_pushed;
    bool is_started;
    bool has_run_out;   /* a worker has found no more samples */
    uint32_t n_usual;   /* the quorum of the last round drawn before that */
    uint64_t n_rounds;  /* that have ended */
    bool is_early;      /* the round began before `from` */
    bool is_ending;     /* threshold: members stop at their next push */
    double progress;    /* at the end of the last round */
    double rounds_left; /* estimated at the end of the last round */
    double stride;      /* the most progress that a round has made */
    uint64_t stretch;   /* factor of the steps, from plateaus */
    double loss_sum, loss_steps; /* of this round */
    double last_loss;            /* mean of the one before; 0: unknown */
};

static void
local_destroy(void *self)
{
    struct local *s = self;

    handover_free(s->handover);
    subset_free(s->subset);
    free(s->worker);
    free(s->urn);
    free(s->edge);
    free(s);
}

/* Sets up via=worker. Returns why that is not possible, or NULL if it is. */
static const char *
go_via_worker(struct local *s, const struct ebsp_host *host)
{
    if (s->threshold > 0 || s->cycle < 1 ||
        host->option_number(host->ctx, "steps") > STEPS_PER_ORDER)
        return "via=worker does not go with threshold, cycle or more than 4096 "
               "steps";
    if (!(host->can & EBSP_CAN_PEERS))
        return "via=worker does not go with parameter servers: "
               "workers exchange their models themselves";
    s->handover = handover_new(host);
    return s->handover ? NULL : "out of memory";
}

/* Sets up subset=1. Returns why that is not possible, or NULL if it is. */
static const char *
go_by_subsets(struct local *s, const struct ebsp_host *host)
{
    if (s->threshold == 0)
        return "subset needs a threshold";
    if (s->limit_ns > 0 || s->overlap > 0 || s->share < 1 || s->quorum < 1 ||
        s->plateau > 0 || s->from > 0 ||
        host->option_number(host->ctx, "epochs") > 0 ||
        host->option_text(host->ctx, "via")[0] == 'w' ||
        host->option_number(host->ctx, "steps") > STEPS_PER_ORDER)
        return "subset does not go with epochs, limit, overlap, share, quorum, "
               "plateau, from, via or more than 4096 steps";
    if (!(host->can & EBSP_CAN_PEERS))
        return "subset does not go with parameter servers: "
               "workers exchange their models themselves";
    s->subset = subset_new(host);
    return s->subset ? NULL : "out of memory";
}

/* Returns why the overlap is not possible, or NULL if it is. */
static const char *
check_overlap(const struct local *s, const struct ebsp_host *host)
{
    double steps = host->option_number(host->ctx, "steps");

    if (s->limit_ns > 0 || s->threshold > 0 || s->cycle < 1 ||
        host->option_number(host->ctx, "epochs") > 0 ||
        host->option_text(host->ctx, "via")[0] == 'w')
        return "overlap does not go with epochs, limit, cycle, threshold or "
               "via=worker";
    if (s->overlap >= steps || steps > STEPS_PER_ORDER)
        return "overlap needs more steps than itself, and at most 4096";
    if (!(host->can & EBSP_CAN_OVERLAP))
        return "overlap does not go with parameter servers";
    return NULL;
}

/* Reads the options. Returns why they do not go together, or NULL if they
 * do. */
static const char *
read_options(struct local *s, const struct ebsp_host *host)
{
    s->limit_ns = (int64_t)ceil(host->option_number(host->ctx, "limit") * 1e6);
    s->share = host->option_number(host->ctx, "share");
    s->quorum = host->option_number(host->ctx, "quorum");
    s->cycle = host->option_number(host->ctx, "cycle");
    s->plateau = host->option_number(host->ctx, "plateau");
    s->from = host->option_number(host->ctx, "from");
    s->threshold = host->option_number(host->ctx, "threshold");
    s->overlap = (uint32_t)host->option_number(host->ctx, "overlap");
    s->is_equal = host->option_text(host->ctx, "weight")[0] == 'e';
    s->is_fresh = host->option_text(host->ctx, "state")[0] == 'f';
    if (s->limit_ns > 0 && (s->cycle < 1 || s->plateau > 0 ||
                            host->option_number(host->ctx, "epochs") > 0))
        return "limit does not go with epochs, cycle or plateau";
    if (s->threshold > 0 && s->cycle < 1)
        return "threshold does not go with cycle";
    if (host->option_number(host->ctx, "subset") > 0)
        return go_by_subsets(s, host);
    if (s->threshold > 0 && !(host->can & EBSP_CAN_MIX))
        return "threshold does not go with parameter servers";
    if (s->overlap > 0)
        return check_overlap(s, host);
    if (host->option_text(host->ctx, "via")[0] == 'w')
        return go_via_worker(s, host);
    return NULL;
}

static void *
local_create(const struct ebsp_host *host)
{
    struct local *s = calloc(1, sizeof *s);
    const char *why = "out of memory";

    if (s) {
        s->host = host;
        s->stretch = 1;
        s->rounds_left = 1;
        s->worker = calloc(host->max_workers, sizeof *s->worker);
        s->urn = calloc(host->max_workers, sizeof *s->urn);
        s->edge = calloc(host->max_workers, sizeof *s->edge);
        if (s->worker && s->urn && s->edge)
            why = read_options(s, host);
        if (!why)
            return s;
        local_destroy(s);
    }
    host->fail(host->ctx, why);
    return NULL;
}

/* ---- the begin of a round ---- */

/* Draws held workers that have not had their turn, until `wanted` work. */
static void
draw_from_rest(struct local *s, uint32_t wanted)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].state == HELD && !s->worker[i].had_turn)
            s->urn[n++] = i;
    for (; n > 0 && s->n_working < wanted; s->n_working++) {
        uint32_t *lot = &s->urn[s->host->random(s->host->ctx) % n];

        s->worker[*lot].state = WORKING;
        s->worker[*lot].had_turn = true;
        *lot = s->urn[--n];
    }
}

static void
draw_members(struct local *s)
{
    uint32_t wanted = (uint32_t)fmax(1, round(s->share * s->n_present));

    draw_from_rest(s, wanted);
    if (s->n_working == wanted)
        return;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        s->worker[i].had_turn = false;
    draw_from_rest(s, wanted);
}

static uint64_t
count_steps(const struct local *s, const struct worker *w)
{
    uint64_t most = w->steps > STEPS_PER_ORDER && s->limit_ns == 0
                        ? w->steps
                        : STEPS_PER_ORDER;

    if (s->is_early)
        return 1;
    return w->steps * s->stretch < most ? w->steps * s->stretch : most;
}

/* Shortens the last round, so that all members share the remaining samples.
 * Otherwise the first few would take them all, and the final model would be
 * biased towards their data. */
static uint64_t
shorten_last(const struct local *s, const struct worker *w, uint64_t steps)
{
    uint64_t usual = s->limit_ns > 0 ? w->done : steps;

    if (s->rounds_left >= 1 || s->threshold > 0)
        return steps;
    return (uint64_t)fmin((double)steps,
                          fmax(1, ceil(s->rounds_left * (double)usual - 1e-6)));
}

/* Gives a member its next order. `push` is its last push in this round, or
 * NULL. */
static int32_t
order(struct local *s, uint32_t worker, const struct ebsp_event *push)
{
    struct stint *stint = &s->worker[worker].stint;
    struct ebsp_action how = stint_next(stint, push);

    how.limit_ns = s->limit_ns;
    if (!s->is_early && s->rounds_left >= 1) /* else no such round follows */
        how.overlap = s->overlap;
    if (s->threshold > 0)
        how.contribution = EBSP_PUSH_LOCAL;
    if (stint->given > 1)
        how.lr_factor = pow(s->cycle, (double)(stint->given - 1) /
                                          (double)(stint->orders - 1));
    if (!push && s->is_fresh)
        how.flags |= EBSP_RELEASE_FRESH;
    if (!s->handover)
        return act_order(s->host, worker, how);
    handover_order(s->handover, worker, how);
    return 0;
}

static int32_t
begin_round(struct local *s, double progress)
{
    s->is_ending = s->is_early = progress < s->from;
    s->loss_sum = s->loss_steps = 0;
    draw_members(s);
    if (!s->has_run_out)
        s->n_usual = (uint32_t)ceil(s->quorum * s->n_working - 1e-9);
    for (uint32_t i = 0; i < s->host->max_workers; i++) {
        struct worker *w = &s->worker[i];

        if (w->state != WORKING)
            continue;
        w->stint = stint_plan(shorten_last(s, w, count_steps(s, w)),
                              s->cycle < 1 ? CYCLE_STAGES : 1);
        if (order(s, i, NULL) != 0)
            return -1;
    }
    return 0;
}

/* ---- its end ---- */

static void
watch_loss(struct local *s)
{
    double loss = s->loss_sum / s->loss_steps;

    if (s->last_loss > 0 && loss > (1 - s->plateau) * s->last_loss &&
        s->stretch < STEPS_PER_ORDER)
        s->stretch *= 2;
    s->last_loss = loss;
}

/* Estimates how many rounds are left. The progress of an event does not yet
 * count the waiting pushes, which answer the last of a round's orders. */
static void
watch_progress(struct local *s, double progress, uint64_t orders)
{
    bool is_known = s->n_rounds++ > 0 && progress > s->progress && progress < 1;

    s->rounds_left = is_known ? (1 - progress) / (progress - s->progress) -
                                    1 / (double)orders
                              : 1;
    s->progress = progress;
}

/* How far the round moves the model.  The samples of the last dropped pushes
 * make rounds of one or two members, which at the full rate would pull the
 * final model to their data. */
static double
get_rate(const struct local *s, double progress)
{
    bool is_rest = s->has_run_out && 1 - progress <= 2 * s->stride;

    return s->quorum < 1 && is_rest && s->n_pushed < s->n_usual
               ? (double)s->n_pushed / s->n_usual
               : 1;
}

static int32_t
add(struct local *s, uint32_t worker, double rate)
{
    double weight = s->worker[worker].weight;

    return s->handover ? handover_add(s->handover, worker, weight, rate)
                       : act_add(s->host, worker, weight);
}

static int32_t
end_round(struct local *s, double progress)
{
    uint64_t orders = 1;
    double sum = 0, rate;
    uint32_t n = 0;

    if (s->n_rounds > 0)
        s->stride = fmax(s->stride, progress - s->progress);
    rate = get_rate(s, progress);

    for (uint32_t i = 0; i < s->host->max_workers; i++) {
        struct worker *w = &s->worker[i];

        if (w->state == WORKING)
            w->state = LATE;
        if (w->state != PUSHED)
            continue;
        w->state = HELD;
        sum += w->weight;
        orders = w->stint.orders;
        if (s->threshold > 0)
            s->edge[n++] =
                (struct ebsp_edge){EBSP_SERVER, i, 1.0 / s->n_pushed};
        else if (add(s, i, rate) != 0)
            return -1;
    }

    s->n_working = s->n_pushed = 0;
    watch_progress(s, progress, orders);
    if (s->plateau > 0 && !s->is_early)
        watch_loss(s);
    if (s->handover)
        return 0;
    return n > 0 ? act_mix(s->host, s->edge, n, EBSP_MIX_OUTER)
                 : act_commit(s->host, rate / sum);
}

/* After each event: ends the round and begins the next one when it is time. */
static int32_t
advance(struct local *s, double progress)
{
    uint32_t members = s->n_working + s->n_pushed;

    if (s->n_pushed > 0 && (double)s->n_pushed / members >= s->quorum &&
        end_round(s, progress) != 0)
        return -1;
    if (s->is_started && s->n_working == 0 && begin_round(s, progress) != 0)
        return -1;
    return s->handover ? handover_advance(s->handover) : 0;
}

/* ---- events ---- */

static int32_t
on_join(struct local *s, const struct ebsp_event *e)
{
    uint64_t steps =
        s->limit_ns > 0 ? STEPS_PER_ORDER : steps_count(s->host, e);

    if (s->handover && steps > STEPS_PER_ORDER) {
        s->host->fail(
            s->host->ctx,
            "via=worker does not go with epochs of more than 4096 steps");
        return -1;
    }
    s->worker[e->worker] = (struct worker){.state = HELD, .steps = steps};
    s->n_present++;
    s->is_ending = true;
    return steps > 0 ? 0 : -1;
}

static int32_t
on_push(struct local *s, const struct ebsp_event *e)
{
    struct worker *w = &s->worker[e->worker];

    if (w->state == LATE) {
        w->state = HELD;
        return act_drop(s->host, e->worker);
    }
    s->loss_sum += e->loss * (double)e->steps;
    s->loss_steps += (double)e->steps;
    if (!stint_is_over(&w->stint) && (e->steps > 0 || s->threshold == 0))
        return act_add(s->host, e->worker, 1) == 0 ? order(s, e->worker, e)
                                                   : -1;
    if (s->limit_ns > 0 && !s->is_early)
        w->steps = HEADROOM * (e->steps + 1);
    if (s->threshold > 0) {
        if (act_add(s->host, e->worker, 1) != 0)
            return -1;
        s->is_ending |=
            e->steps == 0 || e->distance * e->distance > s->threshold;
        w->stint = stint_plan(count_steps(s, w), 1);
        if (!s->is_ending)
            return order(s, e->worker, e);
    }
    w->done = e->steps;
    w->state = PUSHED;
    w->weight = s->is_equal ? 1 : (double)e->samples;
    s->n_working--;
    s->n_pushed++;
    return 0;
}

static void
on_leave(struct local *s, struct worker *w)
{
    s->n_present -= w->state != ABSENT; /* it may have finished before */
    s->n_working -= w->state == WORKING;
    s->n_pushed -= w->state == PUSHED;
    w->state = ABSENT;
}

static int32_t
local_on_event(void *self, const struct ebsp_event *e)
{
    struct local *s = self;
    int32_t r = 0;

    if (s->subset)
        return subset_on_event(s->subset, e);
    if (s->handover && handover_on_event(s->handover, e) != 0)
        return -1;
    switch (e->kind) {
    case EBSP_EVENT_MIXED:
        break;
    case EBSP_EVENT_START:
        s->is_started = true;
        break;
    case EBSP_EVENT_JOIN:
        r = on_join(s, e);
        break;
    case EBSP_EVENT_PUSH:
        r = on_push(s, e);
        break;
    case EBSP_EVENT_LEAVE:
        s->has_run_out |= e->reason == EBSP_LEAVE_FINISHED;
        on_leave(s, &s->worker[e->worker]);
        break;
    default:
        return 0;
    }
    return r == 0 ? advance(s, e->progress) : -1;
}

static void
local_bounds(void *self, struct ebsp_bounds *b)
{
    const struct local *s = self;

    b->flags = EBSP_BOUND_STALENESS |
               (s->handover || s->subset ? EBSP_BOUND_PEERS : 0) |
               (s->overlap ? EBSP_BOUND_OVERLAP : 0);
    b->max_staleness = 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "steps",
        .fallback = "10",
        .help = "local steps of a round",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1000000,
    },
    {
        .name = "epochs",
        .fallback = "0",
        .help = "above 0, instead of steps: passes over a worker's data",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1000,
    },
    {
        .name = "limit",
        .fallback = "0",
        .help = "above 0, instead of steps: milliseconds of a round",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 3600000,
    },
    {
        .name = "overlap",
        .fallback = "0",
        .help = "steps of the next round that are taken during the exchange",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 4095,
    },
    {
        .name = "share",
        .fallback = "1",
        .help = "share of the workers that take part in a round",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "quorum",
        .fallback = "1",
        .help = "share of the members whose pushes end a round",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "weight",
        .fallback = "samples",
        .help = "weight of a push in the mean",
        .words = "samples|equal",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "state",
        .fallback = "keep",
        .help = "state of the local optimizers in a new round",
        .words = "keep|fresh",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "cycle",
        .fallback = "1",
        .help = "factor of the learning rate at the end of a round",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 0.001,
        .maximum = 1,
    },
    {
        .name = "plateau",
        .fallback = "0",
        .help = "double the steps if the loss falls by less than this fraction",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "from",
        .fallback = "0",
        .help = "progress of the run up to which a round has one step",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "threshold",
        .fallback = "0",
        .help = "above 0: end a round when a model's squared drift exceeds it",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1000000000,
    },
    {
        .name = "subset",
        .fallback = "0",
        .help =
            "1, with threshold: average only as many workers as is necessary",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1,
    },
    {
        .name = "via",
        .fallback = "server",
        .help = "who takes the mean of a round",
        .words = "server|worker",
        .type = EBSP_OPTION_WORD,
    },
};

static const struct ebsp_policy local = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY,
    .name = "local",
    .version = "1.1",
    .summary = "rounds of local steps, then the mean of the models",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = local_create,
    .destroy = local_destroy,
    .on_event = local_on_event,
    .bounds = local_bounds,
};

EBSP_POLICY_EXPORT(local);
