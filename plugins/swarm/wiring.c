/* SPDX-License-Identifier: Apache-2.0 */
/* Stochastic wiring: each ready pass goes to the worker of its pool that would
 * finish it first.  That may be a fast one which is still busy, and then a slow
 * one stays held. */
#include "swarm.h"

#include <math.h>
#include <stdlib.h>

#define NEWEST_SHARE 0.1 /* of a pass in the moving mean of a worker's time */

/* ---- times --------------------------------------------------------------- */

void
swarm_time_pass(struct swarm *s, uint32_t worker, int64_t interval_ns)
{
    struct swarm_worker *w = &s->worker[worker];
    double ns =
        (interval_ns > 0 ? (double)interval_ns : 1) / s->host->cost[w->task];

    w->step_ns =
        w->is_timed ? w->step_ns + NEWEST_SHARE * (ns - w->step_ns) : ns;
    w->is_timed = true;
}

static int
compare_times(const void *a, const void *b)
{
    const double *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

void
swarm_guess_times(struct swarm *s)
{
    struct swarm_worker *end = s->worker + s->n_workers;
    uint32_t n = 0, n_untimed = 0;

    for (const struct swarm_worker *w = s->worker; w < end; w++) {
        if (w->state != SWARM_ABSENT && w->is_timed)
            s->sorted[n++] = w->step_ns;
        n_untimed += w->state != SWARM_ABSENT && !w->is_timed;
    }
    if (n_untimed == 0)
        return;
    qsort(s->sorted, n, sizeof *s->sorted, compare_times);
    for (struct swarm_worker *w = s->worker; w < end; w++)
        if (!w->is_timed)
            w->step_ns = n > 0 ? s->sorted[n / 2] : 1;
}

/* ---- orders -------------------------------------------------------------- */

int32_t
swarm_order_pass(struct swarm *s, uint32_t worker, uint32_t task)
{
    struct swarm_worker *w = &s->worker[worker];

    w->state = SWARM_PASSING;
    w->task = task;
    w->released_ns = s->now_ns;
    return act_order(
        s->host, worker,
        (struct ebsp_action){.contribution = EBSP_PUSH_PASS, .task = task});
}

int32_t
swarm_collect(struct swarm *s, uint32_t worker)
{
    struct swarm_worker *w = &s->worker[worker];

    w->state = SWARM_COLLECTED;
    w->has_sum = false;
    return act_order(
        s->host, worker,
        (struct ebsp_action){.task = swarm_backward_task(w->task / 2)});
}

/* ---- wiring -------------------------------------------------------------- */

/* Infinity for a worker that cannot be counted on, such as one that is late by
 * a whole pass. */
static double
expect_free(const struct swarm *s, const struct swarm_worker *w)
{
    double pass_ns = w->step_ns * s->host->cost[w->task];
    double left_ns = pass_ns - (double)(s->now_ns - w->released_ns);

    if (w->state == SWARM_HELD)
        return 0;
    if (w->state != SWARM_PASSING || !s->is_by_speed || left_ns < -pass_ns)
        return INFINITY;
    return left_ns > 0 ? left_ns : 0;
}

/* Chooses at random among the workers that would finish first. */
static uint32_t
choose(const struct swarm *s, uint32_t task)
{
    double cost = s->is_by_speed ? s->host->cost[task] : 0, first_ns = INFINITY;
    uint32_t chosen = 0, n_equal = 0;

    for (uint32_t i = 0; i < s->n_workers; i++) {
        const struct swarm_worker *w = &s->worker[i];
        double end_ns = w->free_ns + w->step_ns * cost;

        if (isinf(w->free_ns) || end_ns > first_ns)
            continue;
        n_equal = end_ns < first_ns ? 1 : n_equal + 1;
        first_ns = end_ns;
        if (n_equal == 1 || s->host->random(s->host->ctx) % n_equal == 0)
            chosen = i;
    }
    return chosen;
}

/* Backward passes come first: they end the way of a mini-batch. */
int32_t
swarm_wire(struct swarm *s, uint32_t stage)
{
    const uint32_t tasks[] = {swarm_backward_task(stage),
                              swarm_forward_task(stage)};
    uint32_t n_held = 0;

    if (!swarm_has_ready(s, stage))
        return 0;
    for (struct swarm_worker *w = s->worker; w < s->worker + s->n_workers;
         w++) {
        w->free_ns = w->stage == stage ? expect_free(s, w) : (double)INFINITY;
        n_held += w->stage == stage && w->state == SWARM_HELD;
    }
    for (const uint32_t *task = tasks; task < tasks + 2; task++)
        for (uint32_t n = s->host->ready[*task]; n > 0 && n_held > 0; n--) {
            uint32_t i = choose(s, *task);
            struct swarm_worker *w = &s->worker[i];

            w->free_ns += s->is_by_speed ? w->step_ns * s->host->cost[*task]
                                         : (double)INFINITY;
            if (w->state != SWARM_HELD)
                continue;
            n_held--;
            if (swarm_order_pass(s, i, *task) != 0)
                return -1;
        }
    return 0;
}
