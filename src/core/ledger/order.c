/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's current order, and the messages that belong to it. */
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/ledger/ledger.h"
#include "core/ledger/measures.h"

#include <ebsp/policy.h>

#include <string.h>

void
order_begin(struct order *s, const struct policy_host_release *how)
{
    bool has_terms = s->contribution == EBSP_PUSH_LOCAL || s->is_empty ||
                     how->contribution > EBSP_PUSH_DELTA || how->limit_ns > 0;

    s->flags = (has_terms ? MSG_ORDER_TERMS : 0u) |
               (how->levels ? MSG_ORDER_LEVELS : 0u) |
               (how->fresh ? MSG_ORDER_FRESH : 0u) |
               (how->anchors ? MSG_ORDER_ANCHOR : 0u) |
               (how->partial ? MSG_ORDER_PARTIAL : 0u);
    s->narrow.n = s->missing = 0;
    s->terms.width = 0;
    s->terms.limit_ns = how->limit_ns;
    s->contribution = how->contribution;
    s->bits = how->bits;
    s->task = how->task;
    s->overlap =
        how->overlap < WIRE_MAX_STEPS ? how->overlap : WIRE_MAX_STEPS - 1;
    s->factor = how->lr_factor;
    s->is_sized = how->batch > 0;
}

uint32_t
order_get_kind(const struct order *s)
{
    return s->contribution |
           (s->flags & MSG_ORDER_LEVELS ? EBSP_RELEASE_LEVELS : 0);
}

int
order_narrow(struct order *s, struct ledger *l,
             const struct policy_host_release *how, struct err *err)
{
    const struct job *j = l->job;
    size_t n = job_get_segments(j)->n_floats;
    struct subnet_choice choice = {.begin = how->begin, .draw = how->draw};

    if (!s->narrow.place) {
        s->narrow.place = mem_alloc(n, sizeof *s->narrow.place);
        s->narrow.params = mem_alloc_aligned(n * sizeof *s->narrow.params);
    }
    if (!s->narrow.place || !s->narrow.params)
        return shortage_fail(err, "the parameters of the model");
    if (subnet_set(&l->subnet, j->graph, &j->doc, how->end - how->begin, err) !=
        0)
        return -1;
    s->terms.width = l->subnet.width;
    s->narrow.n = graph_get_segments(l->subnet.graph)->n_floats;
    if (how->ranked != UNITS_SHUFFLED &&
        !(choice.ranking =
              ranking_get(&l->ranking, j, l->data ? l->data->encoding : NULL,
                          store_peek(l->store), how, err)))
        return -1;
    return subnet_place(&l->subnet, j->graph, &choice, s->narrow.place, err);
}

void
order_gather(struct order *s, const float *params)
{
    for (size_t i = 0; i < s->narrow.n; i++) {
        uint32_t at = s->narrow.place[i];

        s->narrow.params[i] = at == SUBNET_GAP ? 0 : params[at];
    }
}

bool
order_is_pending(const struct order *s)
{
    return s->n > 0 || s->is_empty;
}

uint64_t
order_count_samples(const struct order *s, uint32_t n)
{
    uint64_t samples = 0;

    for (uint32_t i = 0; i < n; i++)
        samples += s->cursor[i].count;
    return samples;
}

struct msg_order
order_get_message(const struct order *s, struct msg_cursor *step)
{
    const struct data_cursor *next = &s->next;

    for (uint32_t i = 0; i < s->n + s->ahead.n; i++) {
        const struct data_cursor *c =
            i < s->n ? &s->cursor[i] : &s->ahead.v[i - s->n];

        step[i] = (struct msg_cursor){c->epoch, c->shard, c->first, c->count};
    }
    return (struct msg_order){
        .iteration = s->iteration,
        .version = s->version,
        .flags = s->flags | (s->is_sized ? MSG_ORDER_SIZED : 0u) |
                 (s->bits ? MSG_ORDER_BITS : 0u) |
                 (s->overlap ? MSG_ORDER_OVERLAP : 0u) |
                 (next->count ? MSG_ORDER_NEXT : 0u) |
                 (s->task ? MSG_ORDER_TASK : 0u),
        .contribution = s->contribution,
        .lr = s->lr,
        .n_steps = s->n,
        .step = step,
        .terms = s->terms,
        .bits = s->bits,
        .overlap = s->overlap,
        .next = {next->epoch, next->shard, next->first, next->count},
        .task = s->task,
        .follows = s->pass.follows};
}

struct policy_host_push
order_take_push(struct order *s, const struct segtab *t,
                const struct msg_push *m)
{
    bool stays = s->contribution == EBSP_PUSH_LOCAL;
    double norm = measures_round(m->norm, s->version);

    s->missing = m->missing;
    return (struct policy_host_push){
        .samples =
            m->samples + (stays ? 0 : batch_list_get_samples(&s->carried)),
        .steps = m->n_steps,
        .compute_ns = m->times.compute_ns,
        .loss = measures_round(m->loss, s->version),
        .begin = m->missing ? (double)m->missing / (double)t->n_floats : 0,
        .gradient_norm = norm,
        .distance = s->contribution == EBSP_PUSH_DELTA ? norm : m->distance};
}

void
order_drop_copy(struct order *s)
{
    copy_unref(s->copy);
    s->copy = NULL;
    s->is_copy_dropped = true;
}

int
order_reserve(struct order *s, uint32_t n, struct err *err)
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
order_weight(const struct order *s, double weight)
{
    /* Local steps have used the factor already. */
    return s->contribution == EBSP_PUSH_GRADIENT ? weight * s->factor : weight;
}

void
order_release(struct order *s)
{
    if (s->mixed)
        store_unref(s->mixed);
    copy_unref(s->copy);
    mem_free(s->narrow.place);
    mem_free(s->narrow.params);
    mem_free(s->cursor);
    mem_free(s->carried.v);
    mem_free(s->ahead.v);
    mem_free(s->absent);
    if (s->retained) {
        mem_free(s->retained->order.narrow.place);
        mem_free(s->retained->push);
        mem_free(s->retained);
    }
    memset(s, 0, sizeof *s);
}
