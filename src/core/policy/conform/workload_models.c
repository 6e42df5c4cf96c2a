/* SPDX-License-Identifier: Apache-2.0 */
/* A schedule with several models.  They take their mini-batches from one
 * supply. The last one is ready while that lasts.  The others run out of work
 * now and then, and may reach their targets at any moment. */
#include "core/policy/conform/workload_impl.h"

#include "core/policy/lib.h"

#include <ebsp/policy.h>

#define STEPS_TO_END 150 /* of a schedule until a model ends, on average */
#define STEPS_TO_DRY 20  /* between two changes of its readiness */

void
workload_select_model(void *ctx, uint32_t model)
{
    struct workload *s = ctx;
    struct workload_models *all = &s->models;

    all->model[all->selected].n_uncommitted = s->n_uncommitted;
    all->selected = model;
    s->n_uncommitted = all->model[model].n_uncommitted;
}

struct policy_host_model
workload_get_model(void *ctx, uint32_t model)
{
    const struct workload *s = ctx;
    const struct workload_model *x = &s->models.model[model];

    return (struct policy_host_model){.left = !x->is_dry && !x->has_ended &&
                                              workload_has_work(s),
                                      .has_ended = x->has_ended};
}

void
workload_draw_models(struct workload_config *c)
{
    const struct ebsp_policy *p = &c->lib->p;
    uint64_t lot = rng_hash(c->seed, EBSP_CAN_MODELS, 0);

    if ((p->needs & EBSP_CAN_MODELS) ||
        ((p->offers & EBSP_CAN_MODELS) && lot % 2 == 0))
        c->n_models = 1 + (uint32_t)(lot / 2 % WORKLOAD_MAX_MODELS);
}

void
workload_open_models(struct workload *s, struct policy_host_config *hc)
{
    static const double cost[WORKLOAD_MAX_MODELS] = {1, 0.5, 0.01, 1};

    if (s->config.n_models == 0)
        return;
    s->models.tasks = (struct policy_host_tasks){
        .kind = EBSP_CAN_MODELS, .n = s->config.n_models, .cost = cost};
    hc->tasks = &s->models.tasks;
}

void
workload_change_models(struct workload *s)
{
    for (uint32_t m = 0; m + 1 < s->config.n_models; m++) {
        struct workload_model *x = &s->models.model[m];

        x->is_dry ^= rng_below(&s->rng, STEPS_TO_DRY) == 0;
        x->has_ended |= rng_below(&s->rng, STEPS_TO_END) == 0;
    }
}
