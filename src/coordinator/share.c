/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's current order, and the messages that belong to it. */
#include "base/err.h"
#include "base/mem.h"
#include "coordinator/ledger.h"

#include <ebsp/policy.h>

#include <string.h>

void
share_begin(struct share *s, const struct policy_host_release *how)
{
    bool has_terms = s->contribution == EBSP_PUSH_LOCAL || s->is_empty ||
                     how->contribution > EBSP_PUSH_DELTA || how->limit_ns > 0;

    s->flags = (has_terms ? MSG_ORDER_TERMS : 0u) |
               (how->fresh ? MSG_ORDER_FRESH : 0u);
    s->terms.limit_ns = how->limit_ns;
    s->contribution = how->contribution;
    s->factor = how->lr_factor;
    s->is_sized = how->batch > 0;
}

bool
share_is_pending(const struct share *s)
{
    return s->n > 0 || s->is_empty;
}

uint64_t
share_count_samples(const struct share *s, uint32_t n)
{
    uint64_t samples = 0;

    for (uint32_t i = 0; i < n; i++)
        samples += s->cursor[i].count;
    return samples;
}

struct msg_order
share_get_order(const struct share *s, struct msg_cursor *step)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const struct data_cursor *c = &s->cursor[i];

        step[i] = (struct msg_cursor){c->epoch, c->shard, c->first, c->count};
    }
    return (struct msg_order){.iteration = s->iteration,
                              .version = s->version,
                              .flags = s->flags |
                                       (s->is_sized ? MSG_ORDER_SIZED : 0u),
                              .contribution = s->contribution,
                              .lr = s->lr,
                              .n_steps = s->n,
                              .step = step,
                              .terms = s->terms};
}

struct policy_host_push
share_get_push(const struct share *s, const struct msg_push *m)
{
    bool stays = s->contribution == EBSP_PUSH_LOCAL;

    return (struct policy_host_push){
        .samples = m->samples + (stays ? 0 : s->carried.samples),
        .steps = m->n_steps,
        .compute_ns = m->times.compute_ns,
        .loss = m->loss,
        .gradient_norm = m->norm,
        .distance = s->contribution == EBSP_PUSH_DELTA ? m->norm : m->distance};
}

int
share_reserve(struct share *s, uint32_t n, struct err *err)
{
    if (n > s->cap) {
        struct data_cursor *more =
            mem_resize(s->cursor, s->cap, n, sizeof *more);

        if (!more)
            return err_nomem(err);
        s->cursor = more;
        s->cap = n;
    }
    return 0;
}

double
share_weight(const struct share *s, double weight)
{
    /* Local steps have used the factor already. */
    return s->contribution == EBSP_PUSH_GRADIENT ? weight * s->factor : weight;
}

void
share_release(struct share *s)
{
    if (s->mixed)
        store_unref(s->mixed);
    mem_free(s->cursor);
    mem_free(s->carried.v);
    mem_free(s->absent);
    memset(s, 0, sizeof *s);
}
