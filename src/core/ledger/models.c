/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/models.h"

#include "base/mem.h"
#include "base/vec.h"

#include <ebsp/policy.h>
#include <math.h>

#define SPREAD_RATE 0.25 /* the weight of the newest push */
#define HASH_FACTOR UINT64_C(0x9e3779b97f4a7c15)

void
ledger_end(struct ledger *l)
{
    store_discard(l->store);
    assign_close(l->assign);
}

struct policy_host_model
ledger_describe_model(const struct ledger *l)
{
    return (struct policy_host_model){.version = store_get_version(l->store),
                                      .left = assign_count_left(l->assign),
                                      .has_ended = assign_is_closed(l->assign)};
}

int
ledger_leave_model(struct ledger *l, struct order *s, const float *push,
                   struct err *err)
{
    order_drop_copy(s);
    if (push && store_flush_push(l->store, push, err) != 0)
        return -1;
    return ledger_forget(l, s, err);
}

uint64_t
ledger_models_count_total(struct ledger *const *l, uint32_t n)
{
    uint64_t total = 0;

    for (uint32_t m = 0; m < n; m++)
        total += assign_is_closed(l[m]->assign)
                     ? assign_get_done(l[m]->assign)
                     : assign_get_total(l[m]->assign);
    return total;
}

uint64_t
ledger_models_hash(struct ledger *const *l, uint32_t n)
{
    uint64_t hash = 0;

    for (uint32_t m = 0; m < n; m++)
        hash = hash * HASH_FACTOR + ledger_params_hash(l[m]);
    return hash;
}

/* Running statistics are left out, because a push may hold their values. */
int
spread_add(struct spread *s, const struct ledger *l, const struct order *o,
           const float *push, double *value, struct err *err)
{
    const struct segtab *t = job_get_segments(l->job);
    float rate = s->mean ? (float)SPREAD_RATE : 1;
    double square = 0, mean_square = 0;

    *value = 0;
    if (o->contribution == EBSP_PUSH_LOCAL)
        return 0;
    if (vec_need(&s->mean, t->n_floats, err) != 0)
        return -1;
    for (const struct segment *x = t->seg; x < t->seg + t->n; x++) {
        float *mean = s->mean + x->offset;

        if (x->kind == SEGMENT_STAT || x->frozen)
            continue;
        vec_add_difference(mean, rate, push + x->offset, mean, x->count);
        square += vec_sumsq(push + x->offset, x->count);
        mean_square += vec_sumsq(mean, x->count);
    }
    s->square += rate * (square - s->square);
    if (mean_square > 0 && isfinite(s->square / mean_square))
        *value = fmax(0, s->square / mean_square - 1);
    return 0;
}

void
spread_release(struct spread *s)
{
    mem_free(s->mean);
    *s = (struct spread){0};
}
