/* SPDX-License-Identifier: Apache-2.0 */
/* Sums and updates: passes over memory. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "base/shortage.h"
#include "base/vec.h"
#include "core/store/store_impl.h"
#include "nn/range.h"

#include <ebsp/policy.h>

#include <float.h>
#include <math.h>
#include <string.h>

/* Elements at a time: small enough that an update finds them in the cache. */
#define BLOCK ((size_t)4096)
/* Elements that make an update worth another thread. */
#define PART ((size_t)1 << 16)

/* ---- one pass ------------------------------------------------------------ */

/* An update, divided into parts for the threads. */
struct pass {
    struct store *s;
    const float *from;      /* parameters before the update */
    float *to;              /* after it, maybe the same; NULL: only a sum */
    double weight;          /* of the sum */
    struct optim_step step; /* of the optimizer that acts */
    bool is_outer;
    double norm; /* of the sum, if store_measure has scaled it */
    double unit; /* of the outer optimizer's gradient */
    size_t n_parts;
    /* Handles elements at .. at + n - 1 of a segment; may write to sum. */
    void (*block)(const struct pass *p, const struct segment *seg, size_t at,
                  size_t n, float *sum);
};

/* Copies elements at .. at + n - 1 of the accumulator to `to`. */
static void
gather(const struct store *s, size_t at, size_t n, float *to)
{
    size_t i = 0;

    if (!s->is_summed)
        vec_set_scaled(to, s->added[i].weight, s->added[i].push + at, n);
    else if (to != s->sum + at)
        memcpy(to, s->sum + at, n * sizeof *to);
    for (i += !s->is_summed; i < s->n_added; i++)
        vec_axpy(to, s->added[i].weight, s->added[i].push + at, n);
}

/* The mean of the pushes, for every kind of them. */
static void
block_level(const struct pass *p, size_t at, size_t n, float *sum)
{
    gather(p->s, at, n, sum);
    vec_set_scaled(p->to + at, (float)(1 / p->s->weight_sum), sum, n);
}

static bool
is_level(const struct pass *p, const struct segment *seg)
{
    return seg->is_level ||
           (seg->kind == SEGMENT_STAT && (p->s->kind & EBSP_RELEASE_LEVELS));
}

static bool
stays(const struct pass *p, const struct segment *seg)
{
    return seg->frozen ||
           (p->to && (optim_is_absent(p->s->optim, seg) ||
                      (is_level(p, seg) && p->s->weight_sum == 0)));
}

/* Handles the stretches of a block that pushes cover; the others stay. */
static void
block_covered(const struct pass *p, const struct segment *seg, size_t at,
              size_t n, float *sum)
{
    const float *cover = p->s->cover;

    for (size_t end = at + n, k; at < end; at += k) {
        bool is_covered = cover[at] != 0;

        for (k = 1; at + k < end && (cover[at + k] != 0) == is_covered;)
            k++;
        if (is_covered)
            p->block(p, seg, at, k, sum);
        else if (p->from != p->to)
            memcpy(p->to + at, p->from + at, k * sizeof *sum);
    }
}

/* Handles the blocks of one segment within begin .. end - 1 of the vector.  A
 * frozen or absent one keeps its bits: even a mean of equal numbers is rounded.
 */
static void
pass_segment(const struct pass *p, const struct segment *seg, size_t begin,
             size_t end)
{
    alignas(64) float sum[BLOCK];

    if (begin < seg->offset)
        begin = seg->offset;
    if (end > seg->offset + seg->count)
        end = seg->offset + seg->count;
    if (stays(p, seg)) {
        if (p->from != p->to)
            memcpy(p->to + begin, p->from + begin, (end - begin) * sizeof *sum);
        return;
    }
    for (size_t at = begin, n; at < end; at += n) {
        n = end - at < BLOCK ? end - at : BLOCK;
        if (is_level(p, seg) && p->to)
            block_level(p, at, n, sum);
        else if (p->s->has_cover && p->to &&
                 (p->s->is_averaged || seg->kind == SEGMENT_STAT))
            block_covered(p, seg, at, n, sum);
        else
            p->block(p, seg, at, n, sum);
    }
}

static void
pass_part(void *ctx, unsigned part)
{
    const struct pass *p = ctx;
    const struct segtab *t = p->s->t;
    size_t units = t->n_floats / SEGMENT_ALIGN;
    size_t begin = units * part / p->n_parts * SEGMENT_ALIGN;
    size_t end = units * (part + 1) / p->n_parts * SEGMENT_ALIGN;

    for (size_t i = 0; i < t->n && t->seg[i].offset < end; i++)
        if (t->seg[i].offset + t->seg[i].count > begin)
            pass_segment(p, &t->seg[i], begin, end);
}

static void
pass_run(struct pass *p)
{
    size_t most = p->s->t->n_floats / PART + 1;

    p->n_parts = 4 * (size_t)thread_pool_get_size(p->s->pool);
    if (p->n_parts > most)
        p->n_parts = most;
    thread_pool_run(p->s->pool, (unsigned)p->n_parts, pass_part, p);
}

/* ---- adding up ----------------------------------------------------------- */

static void
block_sum(const struct pass *p, const struct segment *seg, size_t at, size_t n,
          float *sum)
{
    (void)seg;
    (void)sum;
    gather(p->s, at, n, p->s->sum + at);
}

int
store_sum_added(struct store *s, struct err *err)
{
    struct pass p = {.s = s, .block = block_sum};

    if (!s->sum)
        s->sum = mem_alloc_aligned(s->t->n_floats * sizeof(float));
    if (!s->sum)
        return shortage_fail(err, "the sum of the gradients");
    pass_run(&p);
    s->is_summed = true;
    s->n_added = 0;
    return 0;
}

/* ---- updates ------------------------------------------------------------- */

/* Scales the sum of gradients by the policy's weight, and statistics to their
 * mean: they are levels, not steps. */
static void
scale(const struct pass *p, const struct segment *seg, float *sum, size_t n)
{
    double w = p->weight, total = p->s->weight_sum;

    if (seg->kind == SEGMENT_STAT)
        w = total != 0.0 ? 1.0 / total : 0.0;
    if (w != 1.0)
        vec_scale(sum, (float)w, n);
}

static void
block_scale(const struct pass *p, const struct segment *seg, size_t at,
            size_t n, float *sum)
{
    if (is_level(p, seg)) /* the update takes their mean itself */
        return;
    sum = p->s->sum + at;
    scale(p, seg, sum, n);
    optim_clip_value(p->s->optim, seg, sum, n);
}

static void
block_gradient(const struct pass *p, const struct segment *seg, size_t at,
               size_t n, float *sum)
{
    gather(p->s, at, n, sum);
    scale(p, seg, sum, n);
    if (p->from != p->to)
        memcpy(p->to + at, p->from + at, n * sizeof *sum);
    optim_move(p->s->optim, &p->step, seg, at - seg->offset, n, p->to + at,
               sum);
}

/* Applies a sum that is already scaled and clipped. */
static void
block_clipped(const struct pass *p, const struct segment *seg, size_t at,
              size_t n, float *sum)
{
    (void)sum;
    if (p->from != p->to)
        memcpy(p->to + at, p->from + at, n * sizeof *sum);
    optim_move(p->s->optim, &p->step, seg, at - seg->offset, n, p->to + at,
               p->s->sum + at);
}

/* Applies deltas or models. */
static void
block_move(const struct pass *p, const struct segment *seg, size_t at, size_t n,
           float *sum)
{
    (void)seg;
    gather(p->s, at, n, sum);
    if (p->s->kind == EBSP_PUSH_MODEL) {
        vec_set_scaled(p->to + at, (float)p->weight, sum, n);
        return;
    }
    if (p->from != p->to)
        memcpy(p->to + at, p->from + at, n * sizeof *sum);
    vec_axpy(p->to + at, (float)p->weight, sum, n);
}

/* Takes that movement back, and gives it to the outer optimizer. */
static void
block_outer(const struct pass *p, const struct segment *seg, size_t at,
            size_t n, float *sum)
{
    alignas(64) float before[BLOCK];

    memcpy(before, p->from + at, n * sizeof *sum);
    block_move(p, seg, at, n, sum);
    if (seg->kind == SEGMENT_STAT)
        return;
    vec_sub(sum, before, p->to + at, n);
    if (p->unit != 1)
        vec_scale(sum, p->unit >= FLT_MIN ? (float)(1 / p->unit) : 0, n);
    memcpy(p->to + at, before, n * sizeof *sum);
    optim_move(p->s->outer, &p->step, seg, at - seg->offset, n, p->to + at,
               sum);
}

static void
move(struct store *s, struct pass *p, double local_lr)
{
    p->block = block_move;
    if (s->outer && p->is_outer) {
        p->block = block_outer;
        p->unit = s->outer_config->scaled ? local_lr : 1;
        optim_begin(s->outer, s->outer_config->lr * p->unit, 1, &p->step);
    }
    pass_run(p);
}

static void
update(struct store *s, struct pass *p, double lr)
{
    bool clips = optim_needs_norm(s->optim);

    p->block = clips ? block_clipped : block_gradient;
    optim_begin(s->optim, lr, clips ? optim_get_factor(s->optim, p->norm) : 1,
                &p->step);
    pass_run(p);
}

/* Counts an update that the parameter servers compute. */
static void
commit_elsewhere(struct store *s, struct pass *p)
{
    struct optim *o = s->kind == EBSP_PUSH_GRADIENT ? s->optim
                      : p->is_outer                 ? s->outer
                                                    : NULL;

    if (o)
        optim_begin(o, 0, 1, &p->step);
    s->now->version++;
    store_discard(s);
}

static bool
is_empty(const struct store *s)
{
    return s->n_added == 0 && !s->is_summed;
}

bool
store_needs_norm(const struct store *s)
{
    return !is_empty(s) && s->kind == EBSP_PUSH_GRADIENT &&
           optim_needs_norm(s->optim);
}

int
store_measure(struct store *s, double weight, double *square, struct err *err)
{
    struct pass p = {.s = s, .weight = weight, .block = block_scale};

    if (store_sum_added(s, err) != 0)
        return -1;
    pass_run(&p);
    *square = 0;
    for (uint32_t k = 0; k < s->n_ranges; k++) {
        struct range r = range_get_blocks(s->t, k, s->n_ranges);

        *square += optim_square_norm(s->t, s->sum, r.first, r.first + r.count);
    }
    return 0;
}

static int
apply(struct store *s, struct pass pass, double lr, struct err *err)
{
    struct params *p = store_get_writable(s);

    if (!p)
        return shortage_fail(err, "a copy of the parameters");
    pass.s = s;
    pass.from = s->now->v;
    pass.to = p->v;
    if (s->kind == EBSP_PUSH_GRADIENT)
        update(s, &pass, lr);
    else
        move(s, &pass, lr);
    store_publish(s, p);
    store_discard(s);
    return 0;
}

static int
commit(struct store *s, struct pass pass, double lr, struct err *err)
{
    double square = 0;

    if (is_empty(s))
        return err_set(err, ERR_POLICY, "nothing to commit");
    if (s->is_remote) {
        commit_elsewhere(s, &pass);
        return 0;
    }
    if (store_close_cover(s, err) != 0 ||
        (store_needs_norm(s) &&
         store_measure(s, pass.weight, &square, err) != 0))
        return -1;
    pass.norm = sqrt(square);
    return apply(s, pass, lr, err);
}

int
store_commit(struct store *s, double weight, double lr, struct err *err)
{
    return commit(s, (struct pass){.weight = weight, .is_outer = true}, lr,
                  err);
}

int
store_commit_plain(struct store *s, double weight, double lr, struct err *err)
{
    return commit(s, (struct pass){.weight = weight}, lr, err);
}

int
store_commit_measured(struct store *s, double norm, double lr, struct err *err)
{
    return apply(s, (struct pass){.norm = norm}, lr, err);
}
