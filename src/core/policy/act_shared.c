/* SPDX-License-Identifier: Apache-2.0 */
/* Actions for which the coordinator trains on shared samples.  A live run
 * computes on a thread, so they wait in the queue of act_mix.c. */
#include "core/policy/host_impl.h"

#define MAX_STEPS 4096

const char *
policy_host_check_shared(const struct policy_host *h,
                         const struct ebsp_action *a)
{
    if (h->has_peers)
        return "a decentralized policy has no server that trains";
    if (h->config.lacks & EBSP_CAN_SHARED)
        return "the job has no shared samples";
    return a->steps > MAX_STEPS ? "more than 4096 steps" : NULL;
}

/* The server's term is no push: it has no samples and no staleness.  So it can
 * only join an update that makes progress. */
int
policy_host_add_shared(struct policy_host *h, const struct ebsp_action *a,
                       bool *waits)
{
    const struct policy_host_driver *d = h->config.driver;
    const char *wrong = policy_host_check_shared(h, a);

    if (!wrong && h->model->n_added == 0)
        wrong = "it must follow the ADD of a push to the same update";
    if (wrong)
        return policy_host_fail(h, "ADD of the server: %s", wrong);
    if (d->add_shared &&
        d->add_shared(h->config.ctx, a->weight, a->steps, waits, &h->err) != 0)
        return policy_host_driver_failed(h, "add");
    return 0;
}
