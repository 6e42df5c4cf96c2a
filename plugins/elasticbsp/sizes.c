/* SPDX-License-Identifier: Apache-2.0 */
/* balance=1: mini-batches with which all workers take equally long for an
 * iteration.  Where that succeeds they meet after each iteration, and nothing
 * is stale.  ZIPLINE plans for what sizes cannot even out: fixed times, `max`.
 */
#include "elasticbsp/elasticbsp.h"

#define LEAST_GAIN 0.05 /* of an iteration's time */
#define MOST_WAIT  0.1  /* of all workers' time, in a superstep of one round */

void
sizes_observe(struct elastic *e, uint32_t w, uint64_t samples, int64_t ns)
{
    struct worker *x = &e->workers[w];

    cost_observe(&x->cost, samples, ns);
    if (x->order == 0 && samples > e->batch)
        e->batch = samples;
}

/* Gives n parts their orders, and predicts a superstep of one round. */
static void
set_orders(struct elastic *e, uint32_t n, double ns)
{
    e->predicted_ns = ns < (double)TIME_MAX ? (int64_t)ns : TIME_MAX;
    for (uint32_t i = 0; i < n; i++) {
        const struct part *p = &e->parts[i];

        e->workers[p->worker].order = p->order;
        e->predicted_wait_ns += ns - cost_time(&p->cost, p->samples);
    }
}

int
sizes_choose(struct elastic *e)
{
    struct split_goal goal = {.batch = (uint32_t)e->batch,
                              .least = 1,
                              .most = e->most,
                              .gain = LEAST_GAIN};
    uint32_t n = 0;

    for (uint32_t w = 0; w < e->n_workers; w++) {
        struct worker *x = &e->workers[w];

        if (x->state != WAITING)
            continue;
        if (cost_is_known(&x->cost))
            e->parts[n++] = (struct part){
                .cost = cost_get(&x->cost), .worker = w, .order = x->order};
        else
            x->order = split_first_order(&goal);
    }
    goal.total = n * e->batch;
    e->predicted_ns = 0;
    e->predicted_wait_ns = 0;
    if (goal.total > 0)
        set_orders(e, n, split(e->parts, n, &goal));
    return e->predicted_wait_ns <= MOST_WAIT * n * (double)e->predicted_ns;
}
