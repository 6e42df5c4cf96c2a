/* SPDX-License-Identifier: Apache-2.0 */
/* Independent subnets (Yuan et al. 2019): each round deals the hidden units
 * anew to the workers.  With `keep`, asynchronous dropout (Dun et al. 2023): no
 * rounds, and random or ranked units for each order.  `fit` has rules of its
 * own (fit.h).  An update takes O(workers). */
#include "fit.h"
#include "round.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

struct subnet {
    struct round round;
    uint32_t steps, parts;
    double keep, rate;
    bool is_ranked;
    double *ns;      /* time of each worker's last order; INFINITY: unknown */
    struct fit *fit; /* not NULL: it gets all events */
};

static const struct ebsp_option options[] = {
    {
        .name = "steps",
        .fallback = "20",
        .help = "local steps before each push",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 4096,
    },
    {
        .name = "parts",
        .fallback = "0",
        .help = "parts of each hidden layer in a round",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 65536,
    },
    {
        .name = "keep",
        .fallback = "0",
        .help = "above 0, instead of rounds: share of the units that a worker "
                "trains",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "rate",
        .fallback = "0.5",
        .help = "with keep: how far the parameters move towards a push",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 0.001,
        .maximum = 1,
    },
    {
        .name = "rank",
        .fallback = "random",
        .help = "with keep: the order of the units",
        .words = "random|change",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "fit",
        .fallback = "0",
        .help = "1, instead of rounds: slower workers train fewer units",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1,
    },
    {
        .name = "least",
        .fallback = "0.1",
        .help = "with fit: the smallest share of the units, at first",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 0.01,
        .maximum = 1,
    },
    {
        .name = "every",
        .fallback = "50",
        .help = "with fit: updates from one choice of widths to the next",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1000000,
    },
    {
        .name = "recover",
        .fallback = "0.2",
        .help = "with fit: how much the smallest share grows at a stall",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "stall",
        .fallback = "0.05",
        .help = "with fit: a loss that falls by less than this fraction stalls",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "age",
        .fallback = "0.6",
        .help =
            "with fit: exponent by which the weight of a push falls with age",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 4,
    },
};

static void
subnet_destroy(void *self)
{
    struct subnet *s = self;

    free(s->round.state);
    free(s->ns);
    free(s->fit);
    free(s);
}

/* Whether an option that follows "fit" in the table has left its default. */
static bool
has_option_of_fit(const struct ebsp_host *host)
{
    const struct ebsp_option *o = options + sizeof options / sizeof options[0];

    while (strcmp((--o)->name, "fit") != 0)
        if (host->option_number(host->ctx, o->name) !=
            strtod(o->fallback, NULL))
            return true;
    return false;
}

/* Reads the options. Returns why they do not go together, or NULL if they do.
 */
static const char *
read_options(struct subnet *s, const struct ebsp_host *host)
{
    s->steps = (uint32_t)host->option_number(host->ctx, "steps");
    s->parts = (uint32_t)host->option_number(host->ctx, "parts");
    s->keep = host->option_number(host->ctx, "keep");
    s->rate = s->keep > 0 ? host->option_number(host->ctx, "rate") : 1;
    s->is_ranked = host->option_text(host->ctx, "rank")[0] == 'c';
    if (s->is_ranked && s->keep == 0)
        return "rank=change needs keep";
    if (host->option_number(host->ctx, "fit") == 0)
        return has_option_of_fit(host)
                   ? "least, every, recover, stall and age need fit=1"
                   : NULL;
    if (s->keep > 0 || s->parts > 0)
        return "fit does not go with keep or parts";
    s->fit = fit_new(host);
    return s->fit ? NULL : "out of memory";
}

static void *
subnet_create(const struct ebsp_host *host)
{
    struct subnet *s = calloc(1, sizeof *s);
    const char *why = "out of memory";

    if (s) {
        s->round.host = host;
        s->round.state = calloc(host->max_workers, 1);
        s->ns = calloc(host->max_workers, sizeof *s->ns);
        if (s->round.state && s->ns)
            why = read_options(s, host);
        if (!why)
            return s;
        subnet_destroy(s);
    }
    host->fail(host->ctx, why);
    return NULL;
}

/* Equal times are ordered by the workers' numbers. */
static bool
is_faster(const struct subnet *s, uint32_t a, uint32_t b)
{
    if (s->ns[a] != s->ns[b])
        return s->ns[a] < s->ns[b];
    return a < b;
}

/* The r-th fastest of n workers leaves out the units from the share r / n on,
 * so the slowest ones keep those that have changed most.  The order goes from
 * the end of that gap around to its begin. */
static void
leave_gap(const struct subnet *s, uint32_t worker, struct ebsp_action *how)
{
    double n_faster = 0, gap;

    for (uint32_t i = 0; i < s->round.host->max_workers; i++)
        n_faster +=
            s->round.state[i] != ROUND_ABSENT && is_faster(s, i, worker);
    gap = n_faster / s->round.n_present;
    how->flags = EBSP_RELEASE_RANKED | EBSP_RELEASE_BY_CHANGE;
    how->begin = gap + (1 - s->keep);
    if (how->begin >= 1 || s->keep == 1)
        how->begin = 0;
    how->end = how->begin + s->keep;
}

static int32_t
release_held(struct subnet *s)
{
    const struct ebsp_host *host = s->round.host;
    struct ebsp_action how = {
        .steps = s->steps, .contribution = EBSP_PUSH_MODEL, .end = s->keep};
    uint32_t parts = s->parts > 0 ? s->parts : s->round.n_present;

    for (uint32_t i = 0, k = 0; i < host->max_workers; i++) {
        if (s->round.state[i] != ROUND_HELD)
            continue;
        if (k == 0 || s->keep > 0)
            how.draw = host->random(host->ctx);
        if (s->is_ranked)
            leave_gap(s, i, &how);
        if (s->keep == 0) {
            how.begin = (double)(k % parts) / parts;
            how.end = (double)(k % parts + 1) / parts;
        }
        if (round_release(&s->round, i, how) != 0)
            return -1;
        k++;
    }
    return 0;
}

static int32_t
subnet_on_event(void *self, const struct ebsp_event *e)
{
    struct subnet *s = self;
    int32_t n;

    if (s->fit)
        return fit_on_event(s->fit, e);
    if (e->kind == EBSP_EVENT_JOIN || e->kind == EBSP_EVENT_PUSH)
        s->ns[e->worker] =
            e->kind == EBSP_EVENT_PUSH ? (double)e->interval_ns : INFINITY;
    if (!round_see(&s->round, e) || (s->keep == 0 && s->round.n_running > 0))
        return 0;
    n = round_add(&s->round);
    if (n < 0 || (n > 0 && act_commit_covered(s->round.host, s->rate) != 0))
        return -1;
    return release_held(s);
}

static void
subnet_bounds(void *self, struct ebsp_bounds *b)
{
    const struct subnet *s = self;

    b->flags = s->keep > 0 || s->fit ? 0 : EBSP_BOUND_STALENESS;
    b->max_staleness = 0;
}

static const struct ebsp_policy subnet = {
    EBSP_POLICY_HEAD,
    .needs =
        EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY | EBSP_CAN_PARTS | EBSP_CAN_RANKED,
    .name = "subnet",
    .version = "1.0",
    .summary = "each worker trains a part of every hidden layer",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = subnet_create,
    .destroy = subnet_destroy,
    .on_event = subnet_on_event,
    .bounds = subnet_bounds,
};

EBSP_POLICY_EXPORT(subnet);
