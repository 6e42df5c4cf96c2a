/* SPDX-License-Identifier: Apache-2.0 */
/* Tasks, the kinds of orders of a run: which policies may get them, and which
 * orders may be given. */
#include "core/policy/host_impl.h"

#include "base/mem.h"

static const double whole_step = 1;
static const uint32_t always = UINT32_MAX;

const struct policy_host_tasks policy_host_one_task = {
    .n = 1, .cost = &whole_step, .ready = &always};

static const struct task_kind {
    uint64_t bit;
    const char *key;    /* of the job */
    const char *policy; /* one that knows the bit */
} task_kinds[] = {
    {EBSP_CAN_STAGES, "pipeline", "swarm"},
    {EBSP_CAN_MODELS, "models", "fedbuff"},
};

int
policy_host_check_tasks(struct policy_host *h)
{
    const struct ebsp_policy *p = &h->config.lib->p;
    const char *lacking = h->config.lacking;

    for (size_t i = 0; i < ARRAY_LEN(task_kinds); i++) {
        const struct task_kind *k = &task_kinds[i];
        bool job_has = h->config.tasks->kind == k->bit;

        if (job_has && !((p->needs | p->offers) & k->bit))
            return policy_host_fail(h,
                                    "cannot run a job with \"%s\": use -p %s",
                                    k->key, k->policy);
        if (!job_has && (p->needs & k->bit))
            return policy_host_fail(h, "needs a job with \"%s\"%s%s", k->key,
                                    lacking ? ", which does not go with " : "",
                                    lacking ? lacking : "");
    }
    return 0;
}

bool
policy_host_may_order(const struct policy_host *h, uint32_t task)
{
    const struct policy_host_tasks *t = h->config.tasks;

    if (t->ready[task] > 0)
        return true;
    for (uint32_t i = 0; i < t->n; i++)
        if (t->ready[i] > 0)
            return false;
    return true;
}

uint64_t
policy_host_count_samples(const struct policy_host *h)
{
    const struct policy_host_tasks *t = h->config.tasks;

    return h->model->samples_added / (t->adds > 0 ? t->adds : 1);
}
