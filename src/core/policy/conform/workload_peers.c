/* SPDX-License-Identifier: Apache-2.0 */
/* The exchanges of a workload, and what they mean for its mini-batches. */
#include "base/err.h"
#include "core/policy/conform/workload_impl.h"
#include "core/policy/exchange.h"

static void
digest_exchange(struct workload *s, const struct exchange *x)
{
    workload_digest(s, x->flags, x->rate);
    workload_digest(s, x->cookie, x->begin);
    workload_digest(s, (uint64_t)s->now_ns, x->end);
    for (const struct ebsp_edge *e = x->edge; e < x->edge + x->n_edges; e++)
        workload_digest(s, (uint64_t)e->to << 32 | e->from, e->weight);
}

/* An exchange takes no time, a part of a step, or several steps, at random. */
int
workload_start_exchange(void *ctx, struct exchange *x, struct err *err)
{
    struct workload *s = ctx;
    uint64_t quarters = rng_below(&s->rng, rng_below(&s->rng, 4) ? 5 : 80);

    (void)err;
    digest_exchange(s, x);
    x->n_tries++;
    x->ends_ns = s->now_ns + (int64_t)quarters * WORKLOAD_MS / 4;
    x->distance = rng_unit(&s->rng);
    return 0;
}

struct exchange *
workload_find_exchange(const struct workload *s)
{
    struct exchange *next = NULL;

    for (struct exchange *x = policy_host_get_exchanges(s->host); x;
         x = x->next)
        if (x->n_tries > 0 && (!next || x->ends_ns < next->ends_ns))
            next = x;
    return next;
}

int
workload_end_exchange(struct workload *s, struct exchange *x, struct err *err)
{
    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        struct workload_worker *w = &s->workers[m->worker];

        w->has_model |= m->takes;
        if (m->gives && workload_use_carried(s, w, err) != 0)
            return -1;
        if (m->gives && x->is_snapshot)
            s->n_saved = s->n_used;
        if (!m->keeps)
            workload_give_back_carried(s, w);
    }
    s->now_ns = x->ends_ns;
    return policy_host_exchanged(s->host, s->now_ns, x, err);
}

void
workload_lose_model(struct workload *s, struct workload_worker *w)
{
    bool was_last = w->has_model;

    w->has_model = false;
    for (uint32_t i = 0; i < s->config.n_workers; i++)
        was_last &= !s->workers[i].has_model;
    while (was_last && s->n_used > s->n_saved) {
        uint32_t b = s->used[--s->n_used];

        s->uses[b]--;
        s->returned[s->n_returned++] = b;
    }
}

int
workload_check_collected(const struct workload *s, struct err *err)
{
    const char *name = policy_host_get_policy(s->host);

    for (uint32_t i = 0; i < s->config.n_workers; i++)
        if (s->workers[i].n_carried > 0)
            return err_set(err, ERR_POLICY,
                           "policy \"%s\": the last snapshot lacks the work "
                           "that worker %u carries",
                           name, i);
    if (policy_host_has_peers(s->host) && s->n_saved < s->n_used)
        return err_set(err, ERR_POLICY,
                       "policy \"%s\": names no model for the last snapshot",
                       name);
    return 0;
}
