/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules for a policy that knows stages: a few of them, of unequal cost.
 * The host checks against policy/passes.h that each mini-batch counts once in
 * each stage. */
#include "base/err.h"
#include "core/policy/conform/workload_impl.h"
#include "core/policy/lib.h"
#include "core/policy/passes.h"

#include <ebsp/policy.h>

#define MOST_BATCHES 8 /* of a round */

static void
open_round(struct workload *s)
{
    uint32_t left = s->config.n_batches - s->n_claimed;
    uint32_t n = left < s->stages.round ? left : s->stages.round;

    s->n_claimed += n;
    passes_open(s->stages.passes, n);
}

/* ---- the host's driver --------------------------------------------------- */

static int
drive_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct workload *s = ctx;

    passes_add(s->stages.passes, worker);
    return workload_driver.add(s, worker, weight, err);
}

static int
drive_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
             bool is_covered, uint32_t task, struct err *err)
{
    struct workload *s = ctx;

    s->n_used += passes_count_batches(s->stages.passes);
    open_round(s);
    return workload_driver.commit(s, weight, pushes, samples, is_covered, task,
                                  err);
}

static int
drive_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct workload *s = ctx;

    passes_forget(s->stages.passes, worker);
    return workload_driver.drop(s, worker, err);
}

static int
drive_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
              bool *finished, struct err *err)
{
    struct workload *s = ctx;
    struct workload_worker *w = &s->workers[worker];
    double ns = (double)workload_draw_duration(s, w);

    if (workload_see_release(s, worker, how, err) != 0)
        return -1;
    *finished = passes_count_batches(s->stages.passes) == 0;
    if (*finished)
        return workload_finish_worker(s, worker, err);
    w->is_passing = how->contribution == EBSP_PUSH_PASS;
    if (w->is_passing)
        (void)passes_take(s->stages.passes, worker, how->task);
    w->done_ns =
        s->now_ns +
        (w->is_passing ? (int64_t)(ns * s->stages.cost[how->task]) : 0);
    w->tie = rng_u64(&s->rng);
    return 0;
}

/* ---- the schedule -------------------------------------------------------- */

/* A policy that only offers stages gets them in every other schedule. */
int
workload_init_stages(struct workload *s, struct policy_host_config *hc,
                     struct err *err)
{
    const struct ebsp_policy *p = &s->config.lib->p;
    struct passes_config c = {.max_workers = hc->max_workers,
                              .cost = s->stages.cost};

    if (!(p->needs & EBSP_CAN_STAGES) &&
        !((p->offers & EBSP_CAN_STAGES) && rng_below(&s->rng, 2)))
        return 0;
    c.n_stages = 1 + (uint32_t)rng_below(&s->rng, WORKLOAD_MOST_STAGES);
    c.round = s->stages.round = 1 + (uint32_t)rng_below(&s->rng, MOST_BATCHES);
    for (size_t k = 0; k < c.n_stages; k++) {
        double share = (0.5 + rng_unit(&s->rng)) / c.n_stages;

        s->stages.cost[2 * k] = k + 1 < c.n_stages ? share / 3 : 0;
        s->stages.cost[2 * k + 1] = share;
    }
    s->stages.passes = passes_new(&c, err);
    if (!s->stages.passes)
        return -1;
    open_round(s);
    s->stages.driver = *hc->driver;
    s->stages.driver.add = drive_add;
    s->stages.driver.commit = drive_commit;
    s->stages.driver.drop = drive_drop;
    s->stages.driver.release = drive_release;
    hc->driver = &s->stages.driver;
    hc->tasks = passes_get_tasks(s->stages.passes);
    return 0;
}

size_t
workload_answer_stage(struct workload *s, uint32_t worker)
{
    if (!s->workers[worker].is_passing)
        return passes_count_summed(s->stages.passes, worker);
    (void)passes_finish(s->stages.passes, worker);
    return 1;
}
