/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the shares of a program's mini-batch.  This differs from share.c
 * because every worker runs every step: none can be tried outside of the
 * rounds, a share that is too large ends its worker, and each new size costs a
 * GPU some slow steps.  So shares grow in steps and change seldom, and a worker
 * rests only when it has clearly prolonged many rounds.
 *
 * A program may also give each worker whole mini-batches of an accumulation
 * window.  Then a share is a count of these, and needs the same memory however
 * large it is. */
#include "balance/balance.h"

#include <math.h>

#define GROWTH         1.5 /* of a share beyond the largest one so far */
#define USELESS        1.5 /* times the round that the others need alone */
#define USELESS_ROUNDS 8
/* On a busy machine a few short rounds look useless by chance, and a rest and a
 * return cost more than they have. */
#define USELESS_NS 2e9

/* Before each worker is timed COST_FEW times, only such a gain is no noise. */
#define EARLY_GAIN 0.25
/* A trainer times some windows of whole mini-batches and then tries to cut
 * them, if the windows are too short to be divided well. */
#define ROUNDS_BEFORE_CUT 12
#define SHORT_WINDOW      10 /* mini-batches for each worker but the first */

/* ---- pushes -------------------------------------------------------------- */

/* With local steps a push stands for several windows. */
static uint32_t
get_window(const struct balance *b, const struct ebsp_event *e)
{
    if (!(e->flags & EBSP_SHARE_WHOLE))
        return 0;
    return (uint32_t)((e->steps + b->steps - 1) / b->steps);
}

/* The last window of an epoch is short, but only once in a row. */
static int
is_usual(const struct balance *b, const struct ebsp_event *e)
{
    uint32_t window = get_window(b, e);

    return window == 0 || window >= b->window ||
           window == b->workers[e->worker].lockstep.window;
}

struct work
lockstep_get_work(const struct balance *b, const struct ebsp_event *e)
{
    int was_whole = b->workers[e->worker].lockstep.window > 0;
    int is_whole = (e->flags & EBSP_SHARE_WHOLE) != 0;
    /* A push stands for several mini-batches if their gradients accumulate. */
    struct work work = {e->samples / e->steps, (int64_t)e->steps,
                        is_whole != was_whole};

    if (is_whole) {
        double count = (double)e->samples / (double)e->total / b->steps;

        /* A worker without a mini-batch computes one as a stand-in. */
        work.share = (uint64_t)fmax(1, ceil(count));
        work.times = b->steps;
    }
    if ((e->flags & EBSP_SHARE_UNTIMED) || !is_usual(b, e))
        work.share = 0;
    return work;
}

void
lockstep_observe(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];
    struct work work = lockstep_get_work(b, e);
    uint64_t at_once = e->samples / e->steps;

    if (work.share > 0 || b->total == 0)
        b->total = e->total;
    if (is_usual(b, e))
        b->window = get_window(b, e);
    w->lockstep.window = get_window(b, e);
    if (work.is_new_kind) {
        w->cost = (struct cost){0};
        w->lockstep.n_useless = 0;
    }
    if (work.share > 0)
        cost_observe(&w->cost, work.share, balance_get_time(b, e) / work.times);
    if (b->window > 0)
        at_once = e->samples < e->total ? e->samples : e->total;
    w->lockstep.least = e->least > b->smallest ? e->least : b->smallest;
    w->lockstep.most =
        b->most && (!e->most || b->most < e->most) ? b->most : e->most;
    if (at_once > w->lockstep.proven && at_once <= UINT32_MAX)
        w->lockstep.proven = (uint32_t)at_once;
    w->lockstep.leads = (e->flags & EBSP_SHARE_LEADS) != 0;
    w->lockstep.rests &= !w->lockstep.leads;
}

/* ---- shares -------------------------------------------------------------- */

int
lockstep_awaits_cut(const struct balance *b)
{
    return b->window > 0 && b->n_whole_rounds < ROUNDS_BEFORE_CUT &&
           b->total >= 2 * (uint64_t)b->n_present &&
           b->window + SHORT_WINDOW < SHORT_WINDOW * b->n_present;
}

static uint32_t
get_least(const struct balance *b, const struct worker *w)
{
    return b->window > 0 ? 1 : w->lockstep.least;
}

static uint32_t
get_limit(const struct worker *w, uint32_t equal)
{
    double step = fmax(ceil(GROWTH * w->lockstep.proven), equal);
    uint32_t most = w->lockstep.most ? w->lockstep.most : UINT32_MAX;

    return (uint32_t)fmin(step, most);
}

/* True if the mini-batches are whole, and too large for the worker's memory. */
static int
lacks_room(const struct balance *b, const struct worker *w)
{
    return b->window > 0 && w->lockstep.most > 0 && w->lockstep.most < b->total;
}

static int
takes_part(const struct worker *w)
{
    return w->state == WAITING && !w->lockstep.rests;
}

/* Fills b->parts and returns their number; 0 until all speeds are known. */
static uint32_t
collect_parts(struct balance *b, struct split_goal *goal)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < b->n_workers; i++) {
        const struct worker *w = &b->workers[i];

        if (!takes_part(w) || lacks_room(b, w))
            continue;
        if (!cost_is_known(&w->cost)) {
            if (b->window == 0 || w->cost.n == 0)
                return 0;
            goal->gain = fmax(goal->gain, EARLY_GAIN);
        }
        if (get_least(b, w) > goal->smallest)
            goal->smallest = get_least(b, w);
        b->parts[n++] = (struct part){
            .cost = cost_get(&w->cost), .worker = i, .order = w->order};
    }
    for (uint32_t i = 0; i < n; i++) {
        struct part *p = &b->parts[i];
        uint32_t equal = (uint32_t)((goal->total + n - 1) / n);

        if (b->window == 0)
            p->most = get_limit(&b->workers[p->worker], equal);
        if (p->order == 0) /* equal shares that add up to the total */
            p->order = (uint32_t)((goal->total + n - 1 - i) / n);
    }
    return n;
}

static int
may_rest(const struct balance *b, const struct worker *w)
{
    return b->leaves_out && !w->lockstep.leads && !lockstep_awaits_cut(b);
}

/* The round would be shortest, round_ns, without this worker.  is_spare: there
 * are more workers than whole mini-batches. */
static void
leave_out(const struct balance *b, struct worker *w, const struct part *p,
          double round_ns, int is_spare)
{
    double own_ns = cost_time(&p->cost, get_least(b, w));
    int is_useless =
        (is_spare || own_ns > USELESS * round_ns) && !w->lockstep.leads;

    w->order = get_least(b, w);
    if (w->lockstep.n_useless == 0)
        w->lockstep.wasted_ns = 0;
    w->lockstep.wasted_ns += own_ns - round_ns;
    w->lockstep.n_useless = is_useless ? w->lockstep.n_useless + 1 : 0;
    w->lockstep.rests =
        may_rest(b, w) && w->lockstep.n_useless >= USELESS_ROUNDS &&
        (is_spare || b->rests_early || w->lockstep.wasted_ns >= USELESS_NS);
}

void
lockstep_choose(struct balance *b)
{
    struct split_goal goal = {.total = b->window > 0 ? b->window : b->total,
                              .least = !b->leaves_out,
                              .gain = b->gain,
                              .is_steady = 1};
    uint32_t n = collect_parts(b, &goal);
    double round_ns = n > 0 ? split(b->parts, n, &goal) : 0;

    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        struct worker *w = &b->workers[p->worker];

        if (p->samples == 0) {
            leave_out(b, w, p, round_ns, b->window > 0 && n > b->window);
        } else {
            w->order = p->samples;
            w->lockstep.n_useless = 0;
        }
    }
    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++)
        if (n > 0 && takes_part(w) && lacks_room(b, w))
            w->lockstep.rests = may_rest(b, w);
}
