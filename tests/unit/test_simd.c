/* SPDX-License-Identifier: Apache-2.0 */
/* The loops of nn/cpu/simd.h, against plain ones in double precision.  The
 * scripts nn_*.sh run them for narrower registers, too. */
#include "base/mem.h"
#include "base/rng.h"
#include "nn/cpu/simd.h"
#include "tap.h"

#include <math.h>

#define MARGIN 3 /* floats between rows, which must stay as they are */

static float *
draw(size_t n, struct rng *rng)
{
    float *v = mem_alloc(n, sizeof *v);

    if (!v)
        abort();
    for (size_t i = 0; i < n; i++)
        v[i] = (float)(2 * rng_unit(rng) - 1);
    return v;
}

static struct matrix
lay_out(const float *v, size_t rows, size_t columns, bool transposed)
{
    return transposed ? (struct matrix){v, 1, rows + MARGIN}
                      : (struct matrix){v, columns + MARGIN, 1};
}

/* The number that c must have at (i, j); it had `before`. */
static double
expect(const struct gemm *g, const float *before, size_t i, size_t j)
{
    double sum = 0;

    if (j >= g->n)
        return (double)before[i * g->ldc + j];
    if (g->start)
        sum = (double)(g->start == g->c ? before[i * g->ldc + j] : g->start[j]);
    for (size_t k = 0; k < g->k; k++)
        sum += (double)g->a.at[i * g->a.row + k * g->a.column] *
               (double)g->b.at[k * g->b.row + j * g->b.column];
    return sum;
}

/* The bits of `form` choose the layouts of a and b, and `start`.  A sum of 800
 * terms below 1 is rounded by less than 1e-4, and a missing term is larger. */
static bool
product_is_right(const size_t size[3], unsigned form, struct rng *rng)
{
    const size_t m = size[0], n = size[1], k = size[2], ldc = n + MARGIN;
    float *a = draw((m + MARGIN) * (k + MARGIN), rng),
          *b = draw((k + MARGIN) * ldc, rng);
    float *before = draw(m * ldc, rng), *c = draw(m * ldc, rng);
    float *scratch = mem_alloc(GEMM_SCRATCH, sizeof *scratch);
    const float *const start[] = {NULL, c, before};
    const struct gemm g = {m,
                           n,
                           k,
                           lay_out(a, m, k, form & 1),
                           lay_out(b, k, n, form & 2),
                           c,
                           ldc,
                           start[form / 4],
                           form / 4 == 1 ? ldc : 0};
    bool is_right = scratch;

    memcpy(c, before, m * ldc * sizeof *c);
    if (scratch)
        simd_choose()->gemm(&g, scratch);
    for (size_t i = 0; i < m * ldc; i++)
        is_right &=
            fabs((double)c[i] - expect(&g, before, i / ldc, i % ldc)) < 1e-4;
    mem_free(scratch);
    mem_free(c);
    mem_free(before);
    mem_free(b);
    mem_free(a);
    return is_right;
}

static void
test_products(struct rng *rng)
{
    static const size_t sizes[][3] = {{1, 1, 1},     {1, 45, 37},  {2, 3, 5},
                                      {7, 16, 4},    {15, 33, 9},  {131, 41, 6},
                                      {13, 50, 777}, {3, 401, 256}};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        bool is_right = true;

        for (unsigned form = 0; form < 12; form++)
            is_right &= product_is_right(sizes[i], form, rng);
        ok(is_right, "products of %zu x %zu with %zu terms", sizes[i][0],
           sizes[i][1], sizes[i][2]);
    }
}

/* Returns the place of the maximum of the square window that begins at
 * `corner`.  An image has at most one NaN. */
static size_t
find_maximum(const struct pool_rows *r, const float *x, size_t corner,
             size_t edge)
{
    size_t best = corner;

    for (size_t i = 0; i < edge * edge; i++) {
        const size_t at =
            corner + (i / edge * r->in_width + i % edge) * r->channels;

        if (x[at] > x[best] || isnan(x[at]))
            best = at;
    }
    return best;
}

/* Pools one row of two windows, which are two pixels apart. */
static bool
pooling_is_right(size_t channels, uint32_t edge, bool is_rectified,
                 struct rng *rng)
{
    const struct pool_span covers[] = {{0, edge}, {2, 2 + edge}};
    const struct pool_rows r = {edge + 2, 2,         channels,
                                covers,   edge == 2, is_rectified};
    const size_t n_in = edge * r.in_width * channels, n_out = 2 * channels;
    float *x = draw(n_in, rng), *dx = draw(n_in, rng), *want = draw(n_in, rng);
    float *y = draw(n_out, rng), *g = draw(n_out, rng), *at = draw(n_out, rng);
    bool is_right = true;

    for (size_t i = 0; i < n_in; i++) {
        x[i] = roundf(8 * x[i]); /* so that some windows have a tie */
        want[i] = r.is_halving ? 0 : dx[i];
    }
    x[rng_below(rng, n_in)] = NAN;
    simd_choose()->maxpool(&r, x, covers[0], y, at);
    simd_choose()->maxpool_grad(&r, g, at, covers[0], dx);
    for (size_t i = 0; i < n_out; i++) {
        const size_t best =
            find_maximum(&r, x, i + i / channels * channels, edge);

        is_right &= isnan(x[best]) ? isnan(y[i]) != 0 : y[i] == x[best];
        want[best] += is_rectified && x[best] <= 0 ? 0 : g[i];
    }
    for (size_t i = 0; i < n_in; i++)
        is_right &= dx[i] == want[i];
    mem_free(at);
    mem_free(g);
    mem_free(y);
    mem_free(want);
    mem_free(dx);
    mem_free(x);
    return is_right;
}

static void
test_pooling(struct rng *rng)
{
    for (uint32_t edge = 1; edge <= 4; edge++) {
        bool is_right = true;

        for (size_t channels = 1; channels <= 35; channels++)
            is_right &= pooling_is_right(channels, edge, false, rng) &&
                        pooling_is_right(channels, edge, true, rng);
        ok(is_right, "maxima of %u x %u pixels, with 1 to 35 channels", edge,
           edge);
    }
}

static void
test_extremes(void)
{
    const struct simd *s = simd_choose();
    float x[] = {-1e30f, -200, -11, 0, 1e-3f, 3, 200, 1e18f, NAN}, y[9];
    float scores[] = {-3e38f, 1e30f, -INFINITY, 1e30f, 5};
    double worst = 0;

    s->gelu(y, x, 9);
    ok(y[0] == 0 && y[1] == 0 && fabsf(y[2]) < 1e-20f && y[3] == 0 &&
           y[6] == 200 && y[7] == 1e18f && isnan(y[8]),
       "gelu far from 0, and of NaN");
    ok(s->softmax(scores, 5, s->largest(scores, 5), 1, 1) == 2 &&
           scores[0] == 0 && scores[1] == 0.5f && scores[2] == 0,
       "softmax does not overflow");
    ok(isnan(s->softmax(x, 9, s->largest(x, 9), 1, 1)), "softmax keeps NaN");
    for (int i = 0; i < 4000; i++) {
        const float low = (float)i / -100;
        float pair[] = {0, low};

        s->softmax(pair, 2, 0, 1, 1);
        worst =
            fmax(worst, fabs((double)pair[1] * (1 + exp(-(double)low)) - 1));
    }
    ok(worst < 4e-7, "exp is off by %.1e, a few roundings", worst);
}

int
main(void)
{
    struct rng rng;

    printf("# %s\n", simd_choose()->name);
    rng_init(&rng, tap_seed(1));
    test_products(&rng);
    test_pooling(&rng);
    test_extremes();
    return done();
}
