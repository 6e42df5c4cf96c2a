/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the mini-batches of a round.  Their sum is that of a round in which
 * all workers get the job's mini-batch, so an update means the same. */
#include "balance/balance.h"

/* A worker that is left out is tried again after so many rounds.  The pause
 * doubles with each try. */
#define FIRST_REST 8
#define MOST_REST  1024

static void
begin_rest(struct worker *w)
{
    w->pause = w->pause == 0          ? FIRST_REST
               : w->pause < MOST_REST ? 2 * w->pause
                                      : MOST_REST;
    w->rest = w->pause;
}

static void
set_orders(struct balance *b, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct part *p = &b->parts[i];
        struct worker *w = &b->workers[p->worker];

        if (p->samples > 0) {
            w->order = p->order;
            w->pause = 0;
            continue;
        }
        if (!w->is_recovering) /* its cost needs COST_FEW tries to catch up */
            begin_rest(w);
    }
}

/* Subtracts the samples of a worker whose mini-batch does not change from the
 * total. */
static void
take_off(struct split_goal *goal, uint64_t samples)
{
    goal->total -= goal->total > samples ? samples : 0;
}

void
share_choose(struct balance *b)
{
    struct split_goal goal = {
        .batch = (uint32_t)b->batch,
        .total = b->batch * b->n_most_present,
        .least = !b->leaves_out,
        .most = b->most,
        .smallest = b->smallest < b->batch ? b->smallest : (uint32_t)b->batch,
        .gain = b->gain};
    uint32_t n = 0;

    for (uint32_t i = 0; i < b->n_workers; i++) {
        struct worker *w = &b->workers[i];

        if (w->state != WAITING || w->rest > 0)
            continue;
        if (w->is_barred) {
            if (!w->is_recovering || w->pause == 0)
                begin_rest(w);
            continue;
        }
        if (!cost_is_known(&w->cost)) {
            w->order = split_first_order(&goal);
            take_off(&goal, w->order ? w->order : b->batch);
            continue;
        }
        b->parts[n++] = (struct part){
            .cost = cost_get(&w->cost), .worker = i, .order = w->order};
    }
    if (n == 0 || b->batch == 0)
        return;
    split(b->parts, n, &goal);
    set_orders(b, n);
}
