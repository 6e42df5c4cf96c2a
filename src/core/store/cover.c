/* SPDX-License-Identifier: Apache-2.0 */
/* Pushes that cover only a part of the vector. */
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/vec.h"
#include "core/store/store_impl.h"

#include <ebsp/policy.h>

#include <string.h>

static int
zero(float **v, size_t n, struct err *err)
{
    if (!*v && !(*v = mem_alloc_aligned(n * sizeof **v)))
        return shortage_fail(err, "a vector of the model's size");
    memset(*v, 0, n * sizeof **v);
    return 0;
}

/* Afterwards `sum` has all pushes so far, and `cover` is valid. */
static int
open_cover(struct store *s, struct err *err)
{
    if ((s->n_added > 0 && store_sum_added(s, err) != 0) ||
        (!s->is_summed && zero(&s->sum, s->t->n_floats, err) != 0) ||
        (!s->has_cover && zero(&s->cover, s->t->n_floats, err) != 0))
        return -1;
    s->is_summed = s->has_cover = true;
    return 0;
}

int
store_add_part(struct store *s, const float *push,
               const struct store_part *part, uint32_t kind, double weight,
               struct err *err)
{
    if (store_check_kind(s, kind, err) != 0 || open_cover(s, err) != 0)
        return -1;
    for (size_t i = part->first; i < part->end; i++) {
        size_t at = part->place ? part->place[i] : i + part->offset;

        if (at >= s->t->n_floats)
            continue;
        s->sum[at] += (float)weight * push[i];
        s->cover[at] += (float)weight;
    }
    s->kind = kind;
    s->weight_sum += weight;
    return 0;
}

/* A partial gradient has whole tensors, so one number tells for all. */
int
store_debias(struct store *s, uint32_t rounds, struct err *err)
{
    if (s->kind != EBSP_PUSH_GRADIENT || s->aggregator)
        return err_set(
            err, ERR_POLICY,
            "EBSP_COMMIT_DEBIASED is for weighted means of gradients");
    if (!s->n_covered &&
        !(s->n_covered = mem_alloc(s->t->n, sizeof *s->n_covered)))
        return err_nomem(err);
    if (open_cover(s, err) != 0)
        return -1;
    s->n_rounds += rounds;
    for (size_t i = 0; i < s->t->n; i++) {
        const struct segment *seg = &s->t->seg[i];

        if (seg->kind == SEGMENT_STAT ||
            (s->whole_weight == 0 && s->cover[seg->offset] == 0))
            continue;
        s->n_covered[i]++;
        vec_scale(s->sum + seg->offset,
                  (float)((double)s->n_rounds / (double)s->n_covered[i]),
                  seg->count);
    }
    return 0;
}

/* A mean of models becomes the way to it.  Afterwards `cover` is 0 where
 * nothing may change. */
static void
average(struct store *s, const struct segment *seg)
{
    for (size_t i = seg->offset; i < seg->offset + seg->count; i++) {
        s->cover[i] += (float)s->whole_weight;
        if (s->cover[i] != 0)
            s->sum[i] /= s->cover[i];
        if (s->kind == EBSP_PUSH_MODEL)
            s->sum[i] -= s->now->v[i];
    }
}

int
store_average(struct store *s, struct err *err)
{
    if (s->n_added == 0 && !s->is_summed)
        return 0; /* the commit refuses that */
    if (open_cover(s, err) != 0)
        return -1;
    for (size_t i = 0; i < s->t->n; i++)
        average(s, &s->t->seg[i]);
    if (s->kind == EBSP_PUSH_MODEL)
        s->kind = EBSP_PUSH_DELTA;
    s->weight_sum = 1;
    s->is_averaged = true;
    return 0;
}

/* Without store_average a missing gradient counts as zero.  Missing statistics
 * must not. */
int
store_close_cover(struct store *s, struct err *err)
{
    if (!s->has_cover || s->is_averaged)
        return 0;
    if (s->kind != EBSP_PUSH_GRADIENT)
        return err_set(
            err, ERR_POLICY,
            "parts of models need a COMMIT with EBSP_COMMIT_COVERED");
    if (open_cover(s, err) != 0)
        return -1;
    for (size_t i = 0; i < s->t->n; i++)
        if (s->t->seg[i].kind == SEGMENT_STAT)
            average(s, &s->t->seg[i]);
    s->weight_sum = 1;
    return 0;
}
