/* SPDX-License-Identifier: Apache-2.0 */
/* The weighted sum of the members' pushes.  It is one pass over memory, in the
 * order of the terms, so its bits do not depend on the number of threads. */
#include "core/sum/sum.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "base/vec.h"
#include "core/job/job.h"
#include "core/store/store.h"
#include "net/io/ranges.h"
#include "net/wire/msg_lockstep.h"

struct pass {
    const struct sum *s;
    const struct sum_term *term, *end;
    size_t length; /* floats of a thread's part */
};

int
sum_init(struct sum *s, const struct job *job, struct range range, float *v,
         struct err *err)
{
    unsigned n_threads = store_choose_threads(range.count);

    *s = (struct sum){.t = job_get_segments(job),
                      .range = range,
                      .packed.codec = {.job = job, .way = CODEC_PULL}};
    s->v = v;
    s->present = mem_alloc(s->t->n, 1);
    if (!s->present)
        return err_nomem(err);
    if (n_threads > 1 && !(s->pool = thread_pool_new(n_threads, err)))
        return -1;
    return 0;
}

void
sum_release(struct sum *s)
{
    range_codec_release(&s->packed.codec);
    mem_free(s->packed.piece);
    mem_free(s->packed.bytes);
    thread_pool_free(s->pool);
    mem_free(s->present);
}

static bool
has(const struct sum_term *x, size_t tensor)
{
    return x->present && x->present[tensor];
}

bool
sum_find_present(struct sum *s, const struct sum_term *term, size_t n)
{
    bool has_any = false;

    for (size_t i = 0; i < s->t->n; i++) {
        s->present[i] = false;
        for (size_t k = 0; k < n; k++)
            s->present[i] |= has(&term[k], i);
        has_any |= s->present[i];
    }
    return has_any;
}

/* A level is the mean of the pushes that have it. */
static double
get_divisor(const struct pass *p, size_t tensor)
{
    double weight = 0;

    for (const struct sum_term *x = p->term; x < p->end; x++)
        if (!p->s->t->seg[tensor].is_level || has(x, tensor))
            weight += x->weight;
    return weight;
}

/* Returns some floats of an addend, which it may write into `room`. */
static const float *
read_block(const struct sum_addend *x, size_t at, size_t count, float *room)
{
    if (x->type == CODEC_NONE)
        return (const float *)x->v + at;
    precision_decode(x->type, (const uint16_t *)x->v + at, count, room);
    return room;
}

/* The first two are read side by side, because memory delivers them faster that
 * way. */
void
sum_add_scaled(float *to, const struct sum_addend *x, size_t n, size_t n_floats)
{
    float room[2][VEC_BLOCK];

    for (size_t at = 0; n > 0 && at < n_floats; at += VEC_BLOCK) {
        size_t count = vec_block(at, n_floats);
        const float *first = read_block(x, at, count, room[0]);

        if (n == 1)
            vec_set_scaled(to + at, x[0].scale, first, count);
        else
            vec_set_weighted(to + at, x[0].scale, first, x[1].scale,
                             read_block(x + 1, at, count, room[1]), count);
        for (size_t k = 2; k < n; k++)
            vec_axpy(to + at, x[k].scale, read_block(x + k, at, count, room[0]),
                     count);
    }
}

/* first and end count from the beginning of the sum's range. */
static void
add_floats(const struct pass *p, size_t tensor, size_t first, size_t end)
{
    double divisor = get_divisor(p, tensor);
    bool is_level = p->s->t->seg[tensor].is_level;
    struct sum_addend push[WIRE_MAX_MEMBERS];
    size_t n_pushes = 0;

    for (const struct sum_term *x = p->term; x < p->end; x++) {
        if (!has(x, tensor))
            continue;
        push[n_pushes++] = (struct sum_addend){
            x->push + first, CODEC_NONE,
            (float)((is_level ? x->weight : x->factor) / divisor)};
    }
    sum_add_scaled(p->s->v + first, push, n_pushes, end - first);
}

/* Returns how many floats of the tensor the pass adds up.  They begin at *at of
 * the sum's range. */
static size_t
find_floats(const struct pass *p, size_t tensor, size_t *at)
{
    const struct range *r = &p->s->range;
    size_t n =
        segment_clip(&p->s->t->seg[tensor], r->first, r->first + r->count, at);

    *at -= r->first;
    return p->s->present[tensor] ? n : 0;
}

/* The parts divide the floats of the pass, wherever these lie. */
static void
add_part(void *ctx, unsigned part)
{
    const struct pass *p = ctx;
    size_t skip = part * p->length, left = p->length;

    for (size_t i = 0; i < p->s->t->n && left > 0; i++) {
        size_t at, n = find_floats(p, i, &at);
        size_t skipped = skip < n ? skip : n;
        size_t taken = n - skipped < left ? n - skipped : left;

        if (taken > 0)
            add_floats(p, i, at + skipped, at + skipped + taken);
        skip -= skipped;
        left -= taken;
    }
}

void
sum_add_up(struct sum *s, const struct sum_term *term, size_t n)
{
    struct pass p = {.s = s, .term = term, .end = term + n};
    struct thread_pool *pool;
    size_t at, total = 0;
    unsigned n_parts;

    for (size_t i = 0; i < s->t->n; i++)
        total += find_floats(&p, i, &at);
    pool = total < SUM_MIN_THREADED ? NULL : s->pool;
    n_parts = thread_pool_get_size(pool);
    p.length = (total / n_parts / VEC_BLOCK + 1) * VEC_BLOCK;
    thread_pool_run(pool, n_parts, add_part, &p);
}

bool
sum_check_finite(struct sum *s)
{
    const struct range *r = &s->range;

    for (size_t i = 0; i < s->t->n; i++) {
        size_t at;
        size_t n =
            segment_clip(&s->t->seg[i], r->first, r->first + r->count, &at);

        if (n > 0 && s->present[i] &&
            !vec_all_finite(s->v + (at - r->first), n)) {
            range_codec_forget(&s->packed.codec);
            return false;
        }
    }
    return true;
}

struct range
sum_get_offered(const struct sum *s, size_t tensor)
{
    return s->present[tensor] ? range_clip_tensor(s->t, tensor, &s->range)
                              : (struct range){0};
}

void
sum_offer(const struct sum *s, struct ranges *to)
{
    for (size_t i = 0; i < s->t->n; i++) {
        struct range x = sum_get_offered(s, i);

        if (x.count > 0)
            ranges_add(to, x.first, x.count);
    }
}
