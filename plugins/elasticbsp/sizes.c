/* SPDX-License-Identifier: Apache-2.0 */
/* balance=1: mini-batches with which all workers take equally long for an
 * iteration.  Then they meet soon, and a superstep is short. */
#include "elasticbsp/elasticbsp.h"

#define LEAST_GAIN 0.05 /* of an iteration's time */

void
sizes_observe(struct elastic *e, uint32_t w, uint64_t samples, int64_t ns)
{
    struct worker *x = &e->workers[w];

    cost_observe(&x->cost, samples, ns);
    if (x->order == 0 && samples > e->batch)
        e->batch = samples;
}

void
sizes_choose(struct elastic *e)
{
    struct split_goal goal = {
        .batch = (uint32_t)e->batch, .least = 1, .gain = LEAST_GAIN};
    uint32_t n = 0;

    for (uint32_t w = 0; w < e->n_workers; w++) {
        struct worker *x = &e->workers[w];

        if (x->state != WAITING || !cost_is_known(&x->cost))
            continue;
        e->parts[n++] = (struct part){
            .cost = cost_get(&x->cost), .worker = w, .order = x->order};
    }
    goal.total = n * e->batch;
    if (n == 0 || e->batch == 0)
        return;
    split(e->parts, n, &goal);
    for (uint32_t i = 0; i < n; i++)
        e->workers[e->parts[i].worker].order = e->parts[i].order;
}
