/* SPDX-License-Identifier: Apache-2.0 */
/* The MIX of a decentralized policy: checks it against what the policy knows of
 * its workers, and against its promises. */
#include "core/policy/host_impl.h"

static int
check_members(struct policy_host *h, const struct exchange *x)
{
    bool needs_own =
        x->rate < 1 || !exchange_is_whole(x) || (x->flags & EBSP_MIX_PACKED);

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        if (!policy_host_knows(h, m->worker))
            return policy_host_fail(h, "MIX of worker %u: it is not there",
                                    m->worker);
        if (needs_own && !h->workers[m->worker].has_params)
            return policy_host_fail(h,
                                    "MIX of worker %u: its first model takes "
                                    "no weight, range or EBSP_MIX_PACKED",
                                    m->worker);
    }
    for (const struct ebsp_edge *e = x->edge; e < x->edge + x->n_edges; e++)
        if (e->weight > 0 && !h->workers[e->from].has_params)
            return policy_host_fail(h, "MIX of worker %u: it has no model",
                                    e->from);
    return 0;
}

/* A first model is a copy, which takes nothing from its sources. */
static int
check_mean(struct policy_host *h, const struct exchange *x)
{
    double n_models = 0;

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        bool has_model = h->workers[m->worker].has_params;

        h->peers[m->worker].given = m->n == 0 || !has_model;
        n_models += has_model;
    }
    for (const struct ebsp_edge *e = x->edge; e < x->edge + x->n_edges; e++)
        h->peers[e->from].given +=
            e->weight * (x->is_group ? n_models : h->workers[e->to].has_params);
    for (const struct exchange_member *m = x->member; m < x->member + x->n; m++)
        if (!mix_is_one(h->peers[m->worker].given))
            return policy_host_fail(h,
                                    "promised to keep the mean, but the edges "
                                    "from worker %u add up to %g",
                                    m->worker, h->peers[m->worker].given);
    return 0;
}

static int
check(struct policy_host *h, const struct exchange *x)
{
    if (x->is_snapshot && (h->sent.event.kind != EBSP_EVENT_SNAPSHOT ||
                           h->exchanges.has_snapshot))
        return policy_host_fail(
            h, "MIX into the server: that is the one answer to SNAPSHOT");
    if (check_members(h, x) != 0)
        return -1;
    return x->keeps_mean ? check_mean(h, x) : 0;
}

int
policy_host_order_exchange(struct policy_host *h, const struct ebsp_action *a)
{
    const char *wrong = policy_host_check_mix(h, a);
    struct err why = ERR_INIT;
    struct exchange *x = wrong ? NULL : exchange_new(a, &why);

    if (why.code == ERR_NOMEM)
        return err_nomem(&h->err);
    if (!x)
        return policy_host_fail(h, "MIX: %s", wrong ? wrong : why.text);
    x->keeps_mean = !x->is_snapshot && (h->bounds.flags & EBSP_BOUND_MEAN);
    if (check(h, x) != 0) {
        exchange_free(x);
        return -1;
    }
    for (size_t i = 0; i < x->n; i++)
        h->workers[x->member[i].worker].has_params |= x->member[i].n > 0;
    return policy_host_queue_exchange(h, x);
}
