/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the shares of a program's mini-batch.  This differs from share.c
 * because every worker runs every step: none can be tried outside of the
 * rounds, a share that is too large ends its worker, and each new size costs a
 * GPU some slow steps.  So shares grow in steps and change seldom, and a worker
 * rests only when it has clearly prolonged many rounds. */
#include "balance/balance.h"

#include <math.h>

#define GROWTH         1.5 /* of a share beyond the largest one so far */
#define USELESS        1.5 /* times the round that the others need alone */
#define USELESS_ROUNDS 8
/* On a busy machine a few short rounds look useless by chance, and a rest and a
 * return cost more than they have. */
#define USELESS_NS 2e9

void
lockstep_observe(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];
    /* A push stands for several mini-batches if their gradients accumulate. */
    uint64_t samples = e->samples / e->steps;
    int is_timed = !(e->flags & EBSP_SHARE_UNTIMED) && samples > 0;

    if (is_timed || b->total == 0)
        b->total = e->total;
    if (is_timed)
        cost_observe(&w->cost, samples, balance_get_step(b, e));
    w->lockstep.least = e->least > b->smallest ? e->least : b->smallest;
    w->lockstep.most =
        b->most && (!e->most || b->most < e->most) ? b->most : e->most;
    if (samples > w->lockstep.proven && samples <= UINT32_MAX)
        w->lockstep.proven = (uint32_t)samples;
    w->lockstep.leads = (e->flags & EBSP_SHARE_LEADS) != 0;
    w->lockstep.rests &= !w->lockstep.leads;
}

static uint32_t
get_limit(const struct worker *w, uint32_t equal)
{
    double step = fmax(ceil(GROWTH * w->lockstep.proven), equal);
    uint32_t most = w->lockstep.most ? w->lockstep.most : UINT32_MAX;

    return (uint32_t)fmin(step, most);
}

/* Fills b->parts and returns their number; 0 until all speeds are known. */
static uint32_t
collect_parts(struct balance *b, struct split_goal *goal)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < b->n_workers; i++) {
        const struct worker *w = &b->workers[i];

        if (w->state != WAITING || w->lockstep.rests)
            continue;
        if (!cost_is_known(&w->cost))
            return 0;
        if (w->lockstep.least > goal->smallest)
            goal->smallest = w->lockstep.least;
        b->parts[n++] = (struct part){
            .cost = cost_get(&w->cost), .worker = i, .order = w->order};
    }
    for (uint32_t i = 0; i < n; i++) {
        struct part *p = &b->parts[i];
        uint32_t equal = (uint32_t)((b->total + n - 1) / n);

        p->most = get_limit(&b->workers[p->worker], equal);
        if (p->order == 0) /* equal shares that add up to the total */
            p->order = (uint32_t)((b->total + n - 1 - i) / n);
    }
    return n;
}

/* The round would be shortest, round_ns, without this worker. */
static void
leave_out(const struct balance *b, struct worker *w, const struct part *p,
          double round_ns)
{
    double own_ns = cost_time(&p->cost, w->lockstep.least);
    int is_useless = own_ns > USELESS * round_ns && !w->lockstep.leads;

    w->order = w->lockstep.least;
    if (w->lockstep.n_useless == 0)
        w->lockstep.wasted_ns = 0;
    w->lockstep.wasted_ns += own_ns - round_ns;
    w->lockstep.n_useless = is_useless ? w->lockstep.n_useless + 1 : 0;
    w->lockstep.rests = w->lockstep.n_useless >= USELESS_ROUNDS &&
                        (b->rests_early || w->lockstep.wasted_ns >= USELESS_NS);
}

void
lockstep_choose(struct balance *b)
{
    struct split_goal goal = {.total = b->total,
                              .least = !b->leaves_out,
                              .gain = b->gain,
                              .is_steady = 1};
    uint32_t n = collect_parts(b, &goal);
    double round_ns = n > 0 ? split(b->parts, n, &goal) : 0;

    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        struct worker *w = &b->workers[p->worker];

        if (p->samples == 0) {
            leave_out(b, w, p, round_ns);
        } else {
            w->order = p->samples;
            w->lockstep.n_useless = 0;
        }
    }
}
