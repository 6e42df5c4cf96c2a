/* SPDX-License-Identifier: Apache-2.0 */
/* Several models (EBSP_CAN_MODELS).  Each has a version and an accumulator of
 * its own.  The rest of the host knows one model: this file points
 * h->model at the one that an event or an action is about. */
#include "core/policy/host_impl.h"

#include "base/mem.h"

/* All else works on one vector that every worker has. */
#define MODELS_CAN                                                             \
    (EBSP_CAN_LOCAL_STEPS | EBSP_CAN_ELASTIC | EBSP_CAN_STAY | EBSP_CAN_MODELS)

struct policy_host_models {
    struct policy_host_tasks tasks;
    uint32_t ready[]; /* of each model */
};

/* A driver that knows no models has endless work for each. */
static struct policy_host_model
ask_driver(const struct policy_host *h, uint32_t model)
{
    const struct policy_host_driver *d = h->config.driver;

    return d->get_model ? d->get_model(h->config.ctx, model)
                        : (struct policy_host_model){.left = UINT32_MAX};
}

static void
count_ready(struct policy_host *h)
{
    for (uint32_t m = 0; m < h->models->tasks.n; m++) {
        uint64_t left = ask_driver(h, m).left;

        h->models->ready[m] = left < UINT32_MAX ? (uint32_t)left : UINT32_MAX;
    }
}

static void
select_model(struct policy_host *h, uint32_t model)
{
    h->model = &h->updates[model];
    if (h->config.driver->select_model)
        h->config.driver->select_model(h->config.ctx, model);
}

int
policy_host_open_models(struct policy_host *h)
{
    uint32_t n = h->config.tasks->n;
    struct policy_host_models *all;

    if (h->config.tasks->kind != EBSP_CAN_MODELS)
        return 0;
    all = h->models = mem_alloc(1, sizeof *all + n * sizeof *all->ready);
    if (!all)
        return err_nomem(&h->err);
    all->tasks = *h->config.tasks;
    if (!all->tasks.ready) /* else the driver keeps its own */
        all->tasks.ready = all->ready;
    h->config.tasks = &all->tasks;
    h->config.lacks |= ~MODELS_CAN;
    h->config.lacking = "a job with \"models\"";
    for (uint32_t m = 0; m < n; m++)
        h->updates[m].version = ask_driver(h, m).version;
    count_ready(h);
    policy_host_lend(h); /* with `ready`, and without what the run lacks */
    return 0;
}

void
policy_host_turn_to(struct policy_host *h, uint32_t worker)
{
    if (!h->models)
        return;
    select_model(h, worker == EBSP_NO_WORKER ? 0 : h->workers[worker].task);
    count_ready(h);
}

size_t
policy_host_count_added(const struct policy_host *h)
{
    size_t n = 0;

    for (uint32_t m = 0; m < h->n_models; m++)
        if (!h->models || !ask_driver(h, m).has_ended)
            n += h->updates[m].n_added;
    return n;
}

/* A model ends between two events, and the policy is not told.  So it may still
 * add and commit, which then does not reach the model. */
static int
act_on_ended(struct policy_host *h, const struct ebsp_action *a)
{
    const struct ebsp_action drop = {.struct_size = sizeof drop,
                                     .kind = EBSP_ACTION_DROP,
                                     .worker = a->worker};
    bool is_late = a->kind == EBSP_ACTION_ADD &&
                   a->worker < h->config.max_workers &&
                   !h->workers[a->worker].is_local;

    return a->kind == EBSP_ACTION_COMMIT
               ? 0
               : policy_host_run(h, is_late ? &drop : a);
}

int
policy_host_act_on_model(struct policy_host *h, const struct ebsp_action *a)
{
    bool has_push = a->kind == EBSP_ACTION_ADD || a->kind == EBSP_ACTION_DROP;
    uint32_t own =
        a->worker < h->config.max_workers ? h->workers[a->worker].task : 0;
    uint32_t model = has_push ? own : a->task;
    int r;

    if (a->kind == EBSP_ACTION_MIX)
        return policy_host_fail(h, "MIX, which %s cannot do",
                                h->config.lacking);
    if (a->kind == EBSP_ACTION_RELEASE && (a->flags & EBSP_RELEASE_KEEP) &&
        model != own)
        return policy_host_fail(h,
                                "RELEASE of worker %u: EBSP_RELEASE_KEEP, but "
                                "it has the parameters of model %u",
                                a->worker, own);
    select_model(h, model);
    r = ask_driver(h, model).has_ended ? act_on_ended(h, a)
                                       : policy_host_run(h, a);
    count_ready(h);
    return r;
}
