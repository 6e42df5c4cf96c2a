/* SPDX-License-Identifier: Apache-2.0 */
/* Each stage has a pool of workers.  The pool with the least capacity limits
 * the whole pipeline, so workers are moved into that one. */
#include "swarm.h"

#include <math.h>

#define FAR_LARGER 10 /* times the cost of another stage */

static double
get_cost(const struct swarm *s, uint32_t stage)
{
    const double *cost = s->host->cost;

    return cost[swarm_forward_task(stage)] + cost[swarm_backward_task(stage)];
}

/* The mini-batches that the worker would bring through this stage in a
 * nanosecond. */
static double
get_capacity(const struct swarm *s, const struct swarm_worker *w,
             uint32_t stage)
{
    return 1 / (w->step_ns * get_cost(s, stage));
}

/* Sets all capacities, as if the worker `without` were absent, and returns the
 * stage with the least. */
static uint32_t
measure(struct swarm *s, uint32_t without)
{
    uint32_t least = 0;

    for (uint32_t k = 0; k < s->n_stages; k++)
        s->pool[k].capacity = 0;
    for (uint32_t i = 0; i < s->n_workers; i++) {
        const struct swarm_worker *w = &s->worker[i];

        if (w->state != SWARM_ABSENT && i != without)
            s->pool[w->stage].capacity += get_capacity(s, w, w->stage);
    }
    for (uint32_t k = 1; k < s->n_stages; k++)
        if (s->pool[k].capacity < s->pool[least].capacity)
            least = k;
    return least;
}

static void
enter(struct swarm *s, uint32_t worker, uint32_t stage)
{
    s->worker[worker].stage = stage;
    s->pool[stage].size++;
}

static void
move(struct swarm *s, uint32_t worker, uint32_t stage)
{
    const struct ebsp_value values[] = {
        {"worker", worker}, {"from", s->worker[worker].stage}, {"to", stage}};
    const struct ebsp_note note = {.struct_size = sizeof note,
                                   .value_stride = sizeof values[0],
                                   .name = "move",
                                   .values = values,
                                   .n_values =
                                       sizeof values / sizeof values[0]};

    s->pool[s->worker[worker].stage].size--;
    enter(s, worker, stage);
    s->host->note(s->host->ctx, &note);
}

void
swarm_place(struct swarm *s, uint32_t worker)
{
    enter(s, worker, measure(s, worker));
}

void
swarm_deal(struct swarm *s)
{
    for (uint32_t i = 0, k = 0; i < s->n_workers; i++)
        if (s->worker[i].state != SWARM_ABSENT)
            enter(s, i, k++ % s->n_stages);
}

/* The passes of a tiny stage, such as an embedding, consist of waiting for
 * messages, so its workers seem very slow.  In a far larger stage they are
 * expected to do at least as well as those that are there. */
static double
expect_capacity(const struct swarm *s, const struct swarm_worker *w,
                uint32_t to)
{
    double own = get_capacity(s, w, to), usual;

    if (s->pool[to].size == 0 ||
        get_cost(s, to) < FAR_LARGER * get_cost(s, w->stage))
        return own;
    usual = s->pool[to].capacity / s->pool[to].size;
    return usual > own ? usual : own;
}

/* The least capacity if the worker served the stage `to`. */
static double
try_move(const struct swarm *s, const struct swarm_worker *w, uint32_t to)
{
    double least = INFINITY;

    for (uint32_t k = 0; k < s->n_stages; k++) {
        double capacity = s->pool[k].capacity;

        if (k == w->stage)
            capacity -= get_capacity(s, w, k);
        if (k == to)
            capacity += expect_capacity(s, w, k);
        least = capacity < least ? capacity : least;
    }
    return least;
}

void
swarm_balance(struct swarm *s)
{
    uint32_t to = measure(s, EBSP_NO_WORKER), best = EBSP_NO_WORKER;
    double enough = (1 + s->gain) * s->pool[to].capacity;

    for (uint32_t i = 0; s->gain > 0 && i < s->n_workers; i++) {
        const struct swarm_worker *w = &s->worker[i];

        if (w->state == SWARM_ABSENT || w->stage == to ||
            try_move(s, w, to) <= enough)
            continue;
        enough = try_move(s, w, to);
        best = i;
    }
    if (best == EBSP_NO_WORKER)
        return;
    s->worker[best].step_ns =
        1 / (expect_capacity(s, &s->worker[best], to) * get_cost(s, to));
    move(s, best, to);
}

/* A worker that has a sum hands it over first. */
int32_t
swarm_refill(struct swarm *s, uint32_t stage)
{
    uint32_t best = EBSP_NO_WORKER, most = 0;

    for (uint32_t i = 0; i < s->n_workers; i++) {
        const struct swarm_worker *w = &s->worker[i];

        if (w->state == SWARM_HELD && s->pool[w->stage].size > most) {
            most = s->pool[w->stage].size;
            best = i;
        }
    }
    if (best == EBSP_NO_WORKER)
        return 0;
    move(s, best, stage);
    return s->worker[best].has_sum ? swarm_collect(s, best)
                                   : swarm_wire(s, stage);
}
