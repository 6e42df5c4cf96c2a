/* SPDX-License-Identifier: Apache-2.0 */
/* Updates that a minority of the pushes cannot carry away.  Each push is one
 * vote, whatever its weight.
 *
 * Median and trimmed mean act on each number for itself.  Centered clipping is
 * that of Karimireddy, He and Jaggi 2021, "Learning from history for Byzantine
 * robust optimization", with one iteration.  Running statistics always take the
 * median.
 *
 * The last update of an epoch may have only a few pushes, all of them lies.  So
 * an update withstands as many liars as the one before it, if that was larger:
 * where pushes are missing for that, votes for no change stand in. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "base/sort.h"
#include "base/vec.h"
#include "core/store/store_impl.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

/* Numbers of each push at a time: those of all pushes stay in the cache. */
#define WIDTH ((size_t)256)
/* The suspicion of a push that differs where most of them are equal. */
#define MOST_SUSPICION 1e6

struct aggregator {
    struct aggregate config;
    size_t n_before; /* pushes of the update before */
    float *centre;   /* of clipping, or NULL; that of models is without x */

    /* These have room for `cap` pushes. */
    size_t cap;
    float **copy; /* of pushes whose memory was needed; NULL until then */
    float *rows;  /* WIDTH numbers of each push, for each thread */
    double *distance, *sorted;
    float *pull; /* the factor of each push's way from the centre */
    struct store_vote *vote;
    size_t n_votes;
};

/* Some numbers of one tensor. */
struct block {
    const struct segment *tensor;
    size_t at, n;
    float *rows; /* working memory: WIDTH floats for each vote */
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
    a->rows = mem_alloc_aligned(cap * thread_pool_get_size(s->pool) * WIDTH *
                                sizeof *a->rows);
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

/* Two conditions become a minimum and a maximum.  One would become a masked
 * store, which is many times slower. */
static VEC_CLONES void
order_pairs(float *restrict low, float *restrict high, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        float a = low[i], b = high[i];

        low[i] = b < a ? b : a;
        high[i] = b > a ? b : a;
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

/* Returns the number of pushes among which liars must be a minority. */
static size_t
count_expected(const struct store *s)
{
    size_t before = s->aggregator->n_before;

    return s->n_added > before ? s->n_added : before;
}

/* Returns the number of votes, with those that stand in, if so many are left
 * out at each end. */
static size_t
count_votes(const struct store *s, size_t cut)
{
    return s->n_added > 2 * cut ? s->n_added : 2 * cut + 1;
}

/* Do pushes have values of this tensor, as opposed to changes? */
static bool
has_values(const struct store *s, const struct segment *x)
{
    return s->kind == EBSP_PUSH_MODEL || x->is_level ||
           (x->kind == SEGMENT_STAT && s->kind != EBSP_PUSH_DELTA);
}

/* Puts the mean of the votes into `sum`, without the `cut` least and the `cut`
 * greatest of each number. */
static void
trim(const struct store *s, const struct block *b, size_t cut)
{
    size_t m = count_votes(s, cut), n_bytes = b->n * sizeof *b->rows;
    float *to = s->sum + b->at;

    for (size_t i = 0; i < m; i++) {
        float *row = b->rows + i * WIDTH;

        if (i < s->n_added)
            memcpy(row, s->added[i].push + b->at, n_bytes);
        else if (has_values(s, b->tensor))
            memcpy(row, s->now->v + b->at, n_bytes);
        else
            memset(row, 0, n_bytes);
    }
    sort_columns(b->rows, m, b->n);
    memcpy(to, b->rows + cut * WIDTH, n_bytes);
    for (size_t i = cut + 1; i < m - cut; i++)
        vec_add(to, b->rows + i * WIDTH, b->n);
    vec_scale(to, 1.0f / (float)(m - 2 * cut), b->n);
}

static size_t
get_median_cut(const struct store *s)
{
    return (count_expected(s) - 1) / 2;
}

static void
block_median(const struct store *s, const struct block *b)
{
    trim(s, b, get_median_cut(s));
}

static void
block_trimmed(const struct store *s, const struct block *b)
{
    /* 0.29 * 100 is a little less than 29. */
    double share = s->aggregator->config.trim * (1 + 1e-12);
    size_t cut = (size_t)(share * (double)count_expected(s));

    trim(s, b, cut < get_median_cut(s) ? cut : get_median_cut(s));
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

/* Measures the distance of each push from `sum`.  Returns the median of m
 * distances, of which those that no push has are 0. */
static double
measure(struct store *s, size_t m)
{
    const struct aggregator *a = s->aggregator;

    thread_pool_run(s->pool, (unsigned)s->n_added, measure_push, s);
    for (size_t i = 0; i < m; i++)
        a->sorted[i] = i < s->n_added ? a->distance[i] : 0;
    sort_reals(a->sorted, m);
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
    radius = measure(s, count_votes(s, get_median_cut(s)));
    if (a->config.radius > 0)
        radius = a->config.radius;
    for (size_t i = 0; i < s->n_added; i++)
        a->pull[i] =
            (float)((a->distance[i] > radius ? radius / a->distance[i] : 1) /
                    (double)s->n_added);
}

static void
block_clip(const struct store *s, const struct block *b)
{
    const struct aggregator *a = s->aggregator;
    float *move = b->rows;

    memset(move, 0, b->n * sizeof *move);
    for (size_t i = 0; i < s->n_added; i++)
        if (a->pull[i] > 0) /* else its numbers may be infinite */
            vec_add_difference(move, a->pull[i], s->added[i].push + b->at,
                               s->sum + b->at, b->n);
    vec_add(a->centre + b->at, move, b->n);
    vec_add(s->sum + b->at, move, b->n);
}

/* ---- the update ---------------------------------------------------------- */

static const struct method {
    void (*begin)(struct store *s); /* may be NULL */
    /* Computes these numbers of `sum`. */
    void (*block)(const struct store *s, const struct block *b);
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
        struct block b = {.tensor = x, .rows = rows};
        size_t left = segment_clip(x, all * part / n_parts,
                                   all * (part + 1) / n_parts, &b.at);

        for (; left > 0 && !x->frozen; left -= b.n, b.at += b.n) {
            b.n = left < WIDTH ? left : WIDTH;
            how->block(s, &b);
        }
    }
}

static void
rate_votes(struct store *s)
{
    struct aggregator *a = s->aggregator;
    double usual = measure(s, s->n_added);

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
    rate_votes(s);
    vec_scale(s->sum, (float)s->weight_sum, s->t->n_floats);
    s->is_summed = true;
    s->aggregator->n_before = s->n_added;
    s->n_added = 0;
    return 0;
}

const struct store_vote *
store_get_votes(const struct store *s, size_t *n)
{
    *n = s->aggregator ? s->aggregator->n_votes : 0;
    return *n > 0 ? s->aggregator->vote : NULL;
}
