/* SPDX-License-Identifier: Apache-2.0 */
/* Updates that a minority of the pushes cannot carry away.  Each push is one
 * vote, whatever its weight.
 *
 * Median and trimmed mean act on each number for itself.  Centered clipping is
 * that of Karimireddy, He and Jaggi 2021, "Learning from history for Byzantine
 * robust optimization", with one iteration.  Running statistics always take the
 * median. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "base/vec.h"
#include "store/store_impl.h"

#include <ebsp/policy.h>

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Numbers of each push at a time: those of all pushes stay in the cache. */
#define WIDTH ((size_t)256)
/* The suspicion of a push that differs where most of them are equal. */
#define MOST_SUSPICION 1e6

struct aggregator {
    struct aggregate config;
    float *centre; /* of clipping, or NULL; that of models is without x */

    /* These have room for `cap` pushes. */
    size_t cap;
    float **copy; /* of pushes whose memory was needed; NULL until then */
    float *rows;  /* WIDTH numbers of each push, for each thread */
    double *distance, *sorted;
    float *pull; /* the factor of each push's way from the centre */
    struct store_vote *vote;
    size_t n_votes;
};

/* ---- memory -------------------------------------------------------------- */

int
store_set_aggregate(struct store *s, const struct aggregate *config,
                    struct err *err)
{
    if (config->type == AGGREGATE_MEAN)
        return 0;
    s->aggregator = mem_alloc(1, sizeof *s->aggregator);
    if (!s->aggregator)
        return err_nomem(err);
    s->aggregator->config = *config;
    return config->type == AGGREGATE_CLIP
               ? vec_need(&s->aggregator->centre, s->t->n_floats, err)
               : 0;
}

static void
free_scratch(struct aggregator *a)
{
    mem_free(a->rows);
    mem_free(a->distance);
    mem_free(a->sorted);
    mem_free(a->pull);
    mem_free(a->vote);
}

void
aggregator_free(struct aggregator *a)
{
    if (!a)
        return;
    for (size_t i = 0; i < a->cap; i++)
        mem_free(a->copy[i]);
    mem_free(a->copy);
    mem_free(a->centre);
    free_scratch(a);
    mem_free(a);
}

float *
aggregator_get_centre(const struct aggregator *a)
{
    return a ? a->centre : NULL;
}

static int
reserve(struct store *s, struct err *err)
{
    struct aggregator *a = s->aggregator;
    size_t cap = s->cap_added;
    float **copy;

    if (a->cap == cap)
        return 0;
    free_scratch(a);
    a->n_votes = 0;
    a->rows =
        mem_alloc(cap * thread_pool_get_size(s->pool), WIDTH * sizeof *a->rows);
    a->distance = mem_alloc(cap, sizeof *a->distance);
    a->sorted = mem_alloc(cap, sizeof *a->sorted);
    a->pull = mem_alloc(cap, sizeof *a->pull);
    a->vote = mem_alloc(cap, sizeof *a->vote);
    if (!a->rows || !a->distance || !a->sorted || !a->pull || !a->vote ||
        !(copy = mem_resize(a->copy, a->cap, cap, sizeof *copy)))
        return err_nomem(err);
    a->copy = copy;
    a->cap = cap;
    return 0;
}

int
aggregator_copy_push(struct store *s, size_t i, struct err *err)
{
    struct aggregator *a = s->aggregator;
    size_t n = s->t->n_floats;

    if (reserve(s, err) != 0 || vec_need(&a->copy[i], n, err) != 0)
        return -1;
    s->added[i].push = memcpy(a->copy[i], s->added[i].push, n * sizeof(float));
    return 0;
}

/* ---- each number for itself ---------------------------------------------- */

static VEC_CLONES void
order_pairs(float *restrict low, float *restrict high, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        float a = low[i], b = high[i];

        low[i] = b < a ? b : a;
        high[i] = b < a ? a : b;
    }
}

/* Sorts the first n columns of m rows by Batcher's merge exchange (Knuth,
 * algorithm 5.2.2 M).  Which rows it compares does not depend on the numbers,
 * so it sorts a vector of columns at once. */
static void
sort_columns(float *rows, size_t m, size_t n)
{
    size_t top = 1;

    while (2 * top < m)
        top *= 2;
    for (size_t p = top; p > 0; p /= 2)
        for (size_t q = 2 * top, d = p, r = 0; q > p; q /= 2, d = q - p, r = p)
            for (size_t i = 0; i + d < m; i++)
                if ((i & p) == r)
                    order_pairs(rows + i * WIDTH, rows + (i + d) * WIDTH, n);
}

/* Puts the mean of the pushes into `sum`, without the `cut` least and the `cut`
 * greatest of each number. */
static void
trim(const struct store *s, size_t cut, size_t at, size_t n, float *rows)
{
    size_t m = s->n_added;
    float *to = s->sum + at;

    for (size_t i = 0; i < m; i++)
        memcpy(rows + i * WIDTH, s->added[i].push + at, n * sizeof *rows);
    sort_columns(rows, m, n);
    memcpy(to, rows + cut * WIDTH, n * sizeof *to);
    for (size_t i = cut + 1; i < m - cut; i++)
        vec_add(to, rows + i * WIDTH, n);
    vec_scale(to, 1.0f / (float)(m - 2 * cut), n);
}

static void
block_median(const struct store *s, size_t at, size_t n, float *rows)
{
    trim(s, (s->n_added - 1) / 2, at, n, rows);
}

static void
block_trimmed(const struct store *s, size_t at, size_t n, float *rows)
{
    /* 0.29 * 100 is a little less than 29. */
    double share = s->aggregator->config.trim * (1 + 1e-12);
    size_t cut = (size_t)(share * (double)s->n_added);
    size_t most = (s->n_added - 1) / 2;

    trim(s, cut < most ? cut : most, at, n, rows);
}

/* ---- distances ----------------------------------------------------------- */

static bool
is_trained(const struct segment *x)
{
    return !x->frozen && x->kind != SEGMENT_STAT;
}

static void
measure_push(void *ctx, unsigned i)
{
    const struct store *s = ctx;
    double square = 0;

    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++)
        if (is_trained(x))
            square += vec_square_distance(s->added[i].push + x->offset,
                                          s->sum + x->offset, x->count);
    s->aggregator->distance[i] = isnan(square) ? INFINITY : sqrt(square);
}

static int
compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

/* Measures the distance of each push from `sum`, and returns their median. */
static double
measure(struct store *s)
{
    const struct aggregator *a = s->aggregator;
    size_t m = s->n_added;

    thread_pool_run(s->pool, (unsigned)m, measure_push, s);
    memcpy(a->sorted, a->distance, m * sizeof *a->sorted);
    qsort(a->sorted, m, sizeof *a->sorted, compare);
    return (a->sorted[(m - 1) / 2] + a->sorted[m / 2]) / 2;
}

/* ---- centered clipping --------------------------------------------------- */

/* Puts the centre into `sum`, and finds how hard each push may pull at it. */
static void
begin_clip(struct store *s)
{
    const struct aggregator *a = s->aggregator;
    double radius;

    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++) {
        if (!is_trained(x))
            continue;
        memcpy(s->sum + x->offset, a->centre + x->offset,
               x->count * sizeof *s->sum);
        if (s->kind == EBSP_PUSH_MODEL)
            vec_add(s->sum + x->offset, s->now->v + x->offset, x->count);
    }
    radius = measure(s);
    if (a->config.radius > 0)
        radius = a->config.radius;
    for (size_t i = 0; i < s->n_added; i++)
        a->pull[i] =
            (float)((a->distance[i] > radius ? radius / a->distance[i] : 1) /
                    (double)s->n_added);
}

static void
block_clip(const struct store *s, size_t at, size_t n, float *move)
{
    const struct aggregator *a = s->aggregator;

    memset(move, 0, n * sizeof *move);
    for (size_t i = 0; i < s->n_added; i++)
        if (a->pull[i] > 0) /* else its numbers may be infinite */
            vec_add_difference(move, a->pull[i], s->added[i].push + at,
                               s->sum + at, n);
    vec_add(a->centre + at, move, n);
    vec_add(s->sum + at, move, n);
}

/* ---- the update ---------------------------------------------------------- */

static const struct method {
    void (*begin)(struct store *s); /* may be NULL */
    /* Computes n numbers of `sum`.  rows: WIDTH floats for each push. */
    void (*block)(const struct store *s, size_t at, size_t n, float *rows);
} methods[] = {
    [AGGREGATE_MEDIAN] = {NULL, block_median},
    [AGGREGATE_TRIMMED] = {NULL, block_trimmed},
    [AGGREGATE_CLIP] = {begin_clip, block_clip},
};

static void
combine_part(void *ctx, unsigned part)
{
    const struct store *s = ctx;
    const struct aggregator *a = s->aggregator;
    size_t n_parts = thread_pool_get_size(s->pool), all = s->t->n_floats;
    float *rows = a->rows + part * a->cap * WIDTH;

    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++) {
        const struct method *how =
            &methods[is_trained(x) ? a->config.type : AGGREGATE_MEDIAN];
        size_t at, left = segment_clip(x, all * part / n_parts,
                                       all * (part + 1) / n_parts, &at);

        for (size_t n; left > 0 && !x->frozen; left -= n, at += n) {
            n = left < WIDTH ? left : WIDTH;
            how->block(s, at, n, rows);
        }
    }
}

static void
count_votes(struct store *s)
{
    struct aggregator *a = s->aggregator;
    double usual = measure(s);

    for (size_t i = 0; i < s->n_added; i++)
        a->vote[i] = (struct store_vote){
            .rank = s->added[i].rank,
            .suspicion = a->distance[i] == usual
                             ? 1
                             : fmin(a->distance[i] / usual, MOST_SUSPICION)};
    a->n_votes = s->n_added;
}

int
store_aggregate(struct store *s, struct err *err)
{
    const struct method *how;

    if (!s->aggregator || s->n_added == 0)
        return 0;
    if (reserve(s, err) != 0 || vec_need(&s->sum, s->t->n_floats, err) != 0)
        return -1;
    how = &methods[s->aggregator->config.type];
    if (how->begin)
        how->begin(s);
    thread_pool_run(s->pool, thread_pool_get_size(s->pool), combine_part, s);
    count_votes(s);
    vec_scale(s->sum, (float)s->weight_sum, s->t->n_floats);
    s->is_summed = true;
    s->n_added = 0;
    return 0;
}

const struct store_vote *
store_get_votes(const struct store *s, size_t *n)
{
    *n = s->aggregator ? s->aggregator->n_votes : 0;
    return *n > 0 ? s->aggregator->vote : NULL;
}
