/* SPDX-License-Identifier: Apache-2.0 */
/* Median, trimmed mean and centered clipping against their formulas. */
#include "base/mem.h"
#include "base/rng.h"
#include "core/job/liars/aggregate.h"
#include "core/store/store.h"
#include "tap.h"

#include <ebsp/policy.h>

#include <math.h>

enum { TRAINED = 600, STAT = 608, FROZEN = 624, FLOATS = 640, MOST = 19 };

static struct segment segs[] = {
    {.name = "w", .kind = SEGMENT_WEIGHT, .count = TRAINED},
    {.name = "s", .kind = SEGMENT_STAT, .offset = STAT, .count = 1},
    {.name = "f", .offset = FROZEN, .count = 1, .frozen = true},
};
static const struct segtab table = {.seg = segs, .n = 3, .n_floats = FLOATS};
static const struct optim_config sgd = {.kind = OPTIM_SGD, .lr = 1};
static const struct aggregate median = {.type = AGGREGATE_MEDIAN};

static float push[MOST][FLOATS];

static void
draw_pushes(uint64_t seed)
{
    struct rng rng;

    rng_init(&rng, seed);
    for (size_t i = 0; i < MOST; i++)
        for (size_t k = 0; k < FLOATS; k++)
            push[i][k] = (float)rng_normal(&rng);
}

static struct store *
make(struct aggregate a, unsigned threads)
{
    struct store *s = store_new(
        &table, &sgd, &(struct store_options){.threads = threads}, NULL);

    if (!s || store_set_aggregate(s, &a, NULL) != 0)
        abort();
    return s;
}

/* The first m pushes make one update.  Push 0 has all the weight, which must
 * buy it nothing. */
static const float *
update(struct store *s, uint32_t m, uint32_t kind)
{
    for (uint32_t i = 0; i < m; i++)
        store_add_from(s, i, push[i], kind, i == 0 ? 2 : 0, NULL);
    store_aggregate(s, NULL);
    store_commit(s, 0.5, 1, NULL);
    return store_peek(s);
}

static int
compare(const void *a, const void *b)
{
    float x = *(const float *)a, y = *(const float *)b;

    return (x > y) - (x < y);
}

static double
trimmed_mean(size_t k, size_t m, size_t cut)
{
    float v[MOST];
    double sum = 0;

    for (size_t i = 0; i < m; i++)
        v[i] = push[i][k];
    qsort(v, m, sizeof *v, compare);
    for (size_t i = cut; i < m - cut; i++)
        sum += v[i];
    return sum / (double)(m - 2 * cut);
}

/* Sums of a few numbers of about 1 are rounded by less than this. */
static bool
is_near(double a, double b)
{
    return fabs(a - b) < 2e-6;
}

static bool
trims(struct aggregate a, uint32_t m, size_t cut)
{
    struct store *s = make(a, 1 + m % 3);
    const float *x = update(s, m, EBSP_PUSH_DELTA);
    bool is_right = is_near(x[STAT], trimmed_mean(STAT, m, (m - 1) / 2));

    for (size_t k = 0; k < TRAINED; k++)
        is_right &= is_near(x[k], trimmed_mean(k, m, cut));
    is_right &= x[FROZEN] == 0 && x[TRAINED] == 0;
    store_free(s);
    return is_right;
}

static void
test_order_statistics(void)
{
    bool medians = true, quarters = true, means = true, halves = true;

    for (uint32_t m = 1; m <= MOST; m++) {
        draw_pushes(m);
        medians &= trims(median, m, (m - 1) / 2);
        quarters &=
            trims((struct aggregate){AGGREGATE_TRIMMED, 0.25, 0}, m, m / 4);
        halves &= trims((struct aggregate){AGGREGATE_TRIMMED, 0.5, 0}, m,
                        (m - 1) / 2);
        means &= trims((struct aggregate){AGGREGATE_TRIMMED, 0, 0}, m, 0) &&
                 trims((struct aggregate){AGGREGATE_CLIP, 0, 1e30}, m, 0);
    }
    ok(medians, "the median of any number of pushes, whatever their weights");
    ok(quarters, "the trimmed mean, with the median of statistics");
    ok(halves, "trimming leaves at least one number");
    ok(means, "no trimming and a huge radius give the mean");
}

static bool
has_bits(const float *a, const float *b)
{
    return !memcmp((const void *)a, (const void *)b, TRAINED * sizeof *a);
}

static void
test_minority(void)
{
    enum { F = 3, M = 2 * F + 1 };
    static const float lies[F] = {1e30f, -INFINITY, 7};
    bool keeps = true;

    for (unsigned liars = 0; liars < 1u << M; liars++) {
        struct store *s;
        size_t n = 0;

        if (__builtin_popcount(liars) != F)
            continue;
        draw_pushes(liars);
        for (size_t i = 0; i < M; i++) {
            memcpy(push[i], push[M], sizeof *push);
            for (size_t k = 0; k < TRAINED && (liars >> i & 1); k++)
                push[i][k] = lies[(k + n * (k % 2)) % F];
            n += liars >> i & 1;
        }
        s = make(median, 1);
        keeps &= has_bits(update(s, M, EBSP_PUSH_DELTA), push[M]);
        store_free(s);
    }
    ok(keeps, "any 3 of 7 equal pushes may change: the median keeps its bits");
}

/* Moves the centre as the formula says.  base: what the pushes are relative to.
 */
static void
clip_by_formula(double *centre, const float *base, size_t m, double radius)
{
    double d[MOST] = {0}, move[TRAINED] = {0};
    float sorted[MOST];

    for (size_t i = 0; i < m; i++) {
        for (size_t k = 0; k < TRAINED; k++)
            d[i] = hypot(d[i], push[i][k] - base[k] - centre[k]);
        sorted[i] = (float)d[i];
    }
    qsort(sorted, m, sizeof *sorted, compare);
    if (radius == 0)
        radius = (sorted[(m - 1) / 2] + sorted[m / 2]) / 2;
    for (size_t i = 0; i < m; i++)
        for (size_t k = 0; k < TRAINED; k++)
            move[k] +=
                fmin(1, radius / d[i]) * (push[i][k] - base[k] - centre[k]);
    for (size_t k = 0; k < TRAINED; k++)
        centre[k] += move[k] / (double)m;
}

static bool
clips(double radius, uint32_t kind)
{
    static const float zeros[TRAINED];
    struct store *s = make((struct aggregate){AGGREGATE_CLIP, 0, radius}, 2);
    double centre[TRAINED] = {0};
    bool is_right = true;

    for (uint32_t m = 4; m < 8; m++) {
        float before[TRAINED];
        const float *x;

        draw_pushes(m);
        push[1][5] = 1000;
        memcpy(before, store_peek(s), sizeof before);
        clip_by_formula(centre, kind == EBSP_PUSH_MODEL ? before : zeros, m,
                        radius);
        x = update(s, m, kind);
        for (size_t k = 0; k < TRAINED; k++)
            is_right &= fabs(x[k] - before[k] - centre[k]) < 1e-5;
    }
    store_free(s);
    return is_right;
}

static void
test_clip(void)
{
    ok(clips(10, EBSP_PUSH_DELTA), "clipping goes on from its last centre");
    ok(clips(0, EBSP_PUSH_DELTA), "the default radius is the median distance");
    ok(clips(0, EBSP_PUSH_MODEL), "a model counts by its difference");
}

/* Returns how far an update of three lies moves the first number, after one of
 * 16 honest pushes. */
static double
move_by_short_update(struct aggregate a, uint32_t kind)
{
    struct store *s = make(a, 1);
    float before, statistic;
    double move;

    draw_pushes(1);
    before = update(s, 16, kind)[0];
    statistic = store_peek(s)[STAT];
    for (size_t i = 0; i < 3; i++)
        push[i][0] = push[i][STAT] = 300;
    move = update(s, 3, kind)[0] - before;
    if (store_peek(s)[STAT] != statistic)
        move = NAN;
    store_free(s);
    return move;
}

static void
test_short_update(void)
{
    static const struct aggregate quarter = {AGGREGATE_TRIMMED, 0.25, 0};
    static const struct aggregate nothing = {AGGREGATE_TRIMMED, 0, 0};
    static const struct aggregate clip = {AGGREGATE_CLIP, 0, 0};

    ok(move_by_short_update(median, EBSP_PUSH_DELTA) == 0 &&
           move_by_short_update(median, EBSP_PUSH_MODEL) == 0 &&
           move_by_short_update(quarter, EBSP_PUSH_DELTA) == 0 &&
           fabs(move_by_short_update(clip, EBSP_PUSH_DELTA)) < 1,
       "liars gain nothing from an update that has only their pushes");
    ok(fabs(move_by_short_update(nothing, EBSP_PUSH_DELTA) - 300) < 1e-3,
       "without trimming that update is still their mean");
}

static void
test_reused_memory(void)
{
    struct store *s = make(median, 1), *t = make(median, 3);
    float memory[FLOATS];

    draw_pushes(1);
    for (uint32_t i = 0; i < MOST; i++) {
        memcpy(memory, push[i], sizeof memory);
        store_add_from(s, i, memory, EBSP_PUSH_GRADIENT, i == 0, NULL);
        store_flush_push(s, memory, NULL);
    }
    store_aggregate(s, NULL);
    store_commit(s, 1, 1, NULL);
    ok(has_bits(store_peek(s), update(t, MOST, EBSP_PUSH_GRADIENT)),
       "a push whose memory is used again stays one vote");
    store_free(s);
    store_free(t);
}

static void
test_suspicion(void)
{
    static const float first[] = {0, 2, -2, 1, -20};
    static const double expected[] = {0, 1, 1, 0.5, 10};
    struct store *s = make(median, 1);
    const struct store_vote *v;
    bool is_right = true;
    size_t n;

    memset(push, 0, sizeof push);
    for (size_t i = 0; i < ARRAY_LEN(first); i++)
        push[i][0] = first[i];
    push[0][STAT] = 100;
    update(s, ARRAY_LEN(first), EBSP_PUSH_DELTA);
    v = store_get_votes(s, &n);
    for (size_t i = 0; i < n && i < ARRAY_LEN(expected); i++)
        is_right &= v[i].rank == i && v[i].suspicion == expected[i];
    ok(is_right && n == ARRAY_LEN(first),
       "suspicion is relative to the median distance");

    push[1][0] = push[3][0] = 0;
    update(s, ARRAY_LEN(first), EBSP_PUSH_DELTA);
    v = store_get_votes(s, &n);
    ok(v[0].suspicion == 1 && v[2].suspicion == 1e6,
       "it is finite where most pushes are equal");
    store_free(s);
}

int
main(void)
{
    test_order_statistics();
    test_minority();
    test_clip();
    test_short_update();
    test_reused_memory();
    test_suspicion();
    return done();
}
