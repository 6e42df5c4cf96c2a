/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds as in bsp, with mini-batches that let all workers finish together:
 * each worker gets as many samples as it can compute in the time of the others.
 * The sum over all workers stays the same, so an update is that of one machine
 * with the whole mini-batch, and no worker waits for a slower one.
 *
 * The first rounds are those of bsp.  Then sizes change only where a round gets
 * shorter by more than `gain`: with equal workers they never do.
 *
 * A worker whose iterations take longer than a round whatever their size is
 * left out.  It is tried again after 8 rounds, 16 and so on, outside of the
 * rounds: its push is only timed, and its samples return to the queue.  After
 * a try that was much faster than expected the next one follows at once.
 *
 * Every push of an update is computed on the current version: the staleness is
 * 0.  The clock gap is 1 as long as no worker is left out.
 *
 * As in bsp, pushes are added in the order of the worker numbers.
 *
 * lockstep.h tells how the sizes are chosen for a user's program instead. */
#include "balance/balance.h"

#include "act.h"

#include <stdlib.h>

/* If a worker that is left out is so many times as fast as expected, its next
 * try follows at once. */
#define MUCH_FASTER 1.5

int
balance_init(struct balance *b, const struct ebsp_host *host)
{
    *b = (struct balance){
        .host = host,
        .most = (uint32_t)host->option_number(host->ctx, "max"),
        .smallest = (uint32_t)host->option_number(host->ctx, "min"),
        .leaves_out = host->option_number(host->ctx, "leave_out") > 0,
        .gain = host->option_number(host->ctx, "gain") / 100,
        .steps = 1,
        .lockstep.freeze = (uint32_t)host->option_number(host->ctx, "freeze"),
        .workers = calloc(host->max_workers, sizeof *b->workers),
        .parts = calloc(host->max_workers, sizeof *b->parts)};
    return b->workers && b->parts ? 0 : -1;
}

void
balance_release(struct balance *b)
{
    free(b->workers);
    free(b->parts);
}

/* ---- rounds -------------------------------------------------------------- */

/* One update that weights every sample alike. */
static int32_t
apply_mean(struct balance *b)
{
    for (uint32_t i = 0; i < b->n_workers; i++) {
        struct worker *w = &b->workers[i];
        double weight =
            b->n_samples ? (double)w->samples / (double)b->n_samples : 0;

        if (w->state != PUSHED)
            continue;
        if (act_add(b->host, i, weight) != 0)
            return -1;
        w->state = WAITING;
    }
    b->n_samples = b->n_pushed = 0;
    return act_commit(b->host, 1.0);
}

/* The try of a barred worker is as cheap as can be, because it is only timed.
 */
static int32_t
release(struct balance *b, uint32_t i, enum state state)
{
    struct worker *w = &b->workers[i];
    int is_cheap = state == TRYING && w->is_barred;
    uint32_t steps = is_cheap ? 1 : b->steps;
    int is_local = steps > 1 || w->is_ahead;
    /* Shares that are to freeze must be the policy's own. */
    int plans = !is_local && b->lockstep.freeze == 0;
    struct ebsp_action a = {
        .struct_size = sizeof a,
        .kind = EBSP_ACTION_RELEASE,
        .worker = i,
        .flags =
            (w->lockstep.rests || solo_spares(b, i) ? EBSP_RELEASE_REST : 0) |
            (b->lockstep.recalls ? EBSP_RELEASE_RECALL : 0) |
            (b->lockstep.is_probing ? EBSP_RELEASE_TRIAL : 0) |
            (plans ? EBSP_RELEASE_PLANS : 0) |
            (is_local ? EBSP_RELEASE_SCALED : 0),
        .steps = steps,
        .contribution = is_local ? EBSP_PUSH_DELTA : EBSP_PUSH_GRADIENT,
        .batch = plans && b->lockstep.is_planned ? 0 : w->order,
        .bits = is_cheap ? b->fewest_bits : b->bits,
        .overlap = state == RUNNING ? b->overlap : 0,
        .pause_ns = w->lockstep.rests ? w->lockstep.pause_ns : 0};

    b->lockstep.recalls = 0;
    w->is_ahead = a.overlap > 0;
    w->state = state;
    b->n_running += state == RUNNING;
    return b->host->act(b->host->ctx, &a);
}

/* True if the worker is to be released now. If no other worker is left, a
 * resting one is released, too. */
static int
is_due(struct worker *w, int has_others)
{
    if (w->state != WAITING)
        return 0;
    if (!has_others)
        w->rest = w->pause = 0;
    return w->rest == 0 || --w->rest == 0;
}

static int32_t
release_due(struct balance *b, int has_others)
{
    for (uint32_t i = 0; i < b->n_workers; i++) {
        struct worker *w = &b->workers[i];

        if (is_due(w, has_others) &&
            release(b, i, w->pause > 0 ? TRYING : RUNNING) != 0)
            return -1;
    }
    return 0;
}

static int32_t
begin_round(struct balance *b)
{
    if (b->total > 0)
        lockstep_choose(b);
    else
        share_choose(b);
    if (release_due(b, 1) != 0)
        return -1;
    return b->n_running == 0 ? release_due(b, 0) : 0;
}

int32_t
balance_end_round(struct balance *b)
{
    if (b->n_pushed > 0 && apply_mean(b) != 0)
        return -1;
    return begin_round(b);
}

void
balance_go_on_without(struct balance *b, uint32_t i)
{
    b->workers[i].state = TRYING;
    b->n_running--;
}

/* A lead that is barred rests only if it has a successor on another machine. */
static int
may_rest(const struct balance *b, const struct member *m)
{
    if (!(m->flags & EBSP_SHARE_LEADS))
        return 1;
    for (const struct worker *w = b->workers; w < b->workers + b->n_workers;
         w++)
        if (w->state != ABSENT && !w->is_barred &&
            (w->lockstep.flags & EBSP_SHARE_MAY_LEAD) &&
            w->lockstep.route.machine != m->route.machine)
            return 1;
    return 0;
}

void
balance_bar(struct balance *b, uint32_t i, int is_barred)
{
    struct worker *w = &b->workers[i];

    if (w->is_barred != is_barred)
        w->rest = w->pause = 0;
    w->is_barred = is_barred;
    if (is_barred && b->total > 0)
        w->lockstep.rests = may_rest(b, &w->lockstep);
}

/* ---- events -------------------------------------------------------------- */

static int
is_much_faster(const struct worker *w, uint64_t samples, int64_t ns)
{
    struct cost_line line = cost_get(&w->cost);

    return MUCH_FASTER * (double)ns < cost_time(&line, (double)samples);
}

static void
observe(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];
    uint64_t samples = e->samples / e->steps; /* of one step */
    int64_t ns = balance_get_time(b, e) / (int64_t)e->steps;

    w->is_recovering = w->state == TRYING && is_much_faster(w, samples, ns);
    cost_observe(&w->cost, samples, ns);
    if (w->order == 0 && samples > b->batch)
        b->batch = samples;
}

static int32_t
take_push(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];

    if (e->total > 0)
        lockstep_observe(b, e);
    else
        observe(b, e);
    if (w->state == TRYING) {
        w->state = WAITING;
        return act_drop(b->host, e->worker);
    }
    w->state = PUSHED;
    w->samples = e->samples;
    b->n_samples += e->samples;
    b->n_pushed++;
    b->n_running--;
    return 0;
}

static void
take_worker(struct balance *b, uint32_t i)
{
    struct worker *w = &b->workers[i];
    /* One that comes back from a rest has to show its speed on few samples,
     * unless it was called back. */
    uint32_t order = w->lockstep.rests ? lockstep_get_least(b, w) : 0;

    if (!w->lockstep.is_recalled)
        *w = (struct worker){.order = lockstep_is_frozen(b) ? w->order : order};
    w->state = WAITING;
    w->lockstep.is_recalled = 0;
    b->lockstep.n_kept = 0;
    b->lockstep.plans.round = (struct cost){0};
    if (i >= b->n_workers)
        b->n_workers = i + 1;
    if (++b->n_present > b->n_most_present)
        b->n_most_present = b->n_present;
}

static void
forget(struct balance *b, uint32_t i)
{
    struct worker *w = &b->workers[i];

    if (w->state == RUNNING) {
        b->n_running--;
    } else if (w->state == PUSHED) {
        b->n_samples -= w->samples;
        b->n_pushed--;
    }
    w->state = ABSENT;
    b->n_present--;
    b->lockstep.plans.round = (struct cost){0};
    /* Those that rest may be of use now. */
    if (!w->lockstep.rests)
        rest_recall(b);
}

static int32_t
take_event(struct balance *b, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_START:
        b->is_started = 1;
        return 0;
    case EBSP_EVENT_JOIN:
        take_worker(b, e->worker);
        /* In lockstep it computes a share of the round that has just begun. */
        return b->total > 0 ? release(b, e->worker, RUNNING) : 0;
    case EBSP_EVENT_PUSH:
        return take_push(b, e);
    case EBSP_EVENT_LEAVE:
        forget(b, e->worker);
        return 0;
    default:
        return 0;
    }
}

int32_t
balance_take_event(struct balance *b, const struct ebsp_event *e)
{
    if (take_event(b, e) != 0)
        return -1;
    if (b->total == 0 || b->n_pushed == 0 || !balance_is_round_over(b, e))
        return 0;
    machines_count_round(b);
    if (b->lockstep.is_planned)
        planned_count_round(b);
    return 0;
}

void
balance_bounds(void *self, struct ebsp_bounds *bounds)
{
    const struct balance *b = self;

    bounds->flags =
        EBSP_BOUND_STALENESS | (b->may_overlap ? EBSP_BOUND_OVERLAP : 0);
    bounds->max_staleness = 0;
    if (b->leaves_out && b->lockstep.freeze == 0) {
        bounds->flags |= EBSP_BOUND_RESTS;
        bounds->fewest_bits = b->bits;
        bounds->most_steps = b->steps;
    }
    if (b->leaves_out)
        return;
    bounds->flags |= EBSP_BOUND_GAP;
    bounds->max_gap = 1;
}
