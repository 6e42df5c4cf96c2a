/* SPDX-License-Identifier: Apache-2.0 */
/* The loops of simd.h over rows of numbers, in the registers of lanes.h. */
#ifndef EBSP_NN_CPU_SIMD_ROWS_H
#define EBSP_NN_CPU_SIMD_ROWS_H

#include "nn/cpu/lanes.h"
#include "nn/cpu/simd.h"
#include "nn/cpu/simd_exp.h"

#include <math.h>

/* Replaces the lanes of the register at element i that lie behind n numbers. */
LANES_INLINE lanes
fill_rest(lanes v, size_t i, size_t n, float rest)
{
    return i + LANES <= n ? v
                          : lanes_pick(lanes_first(n - i), v, lanes_all(rest));
}

/* ---- softmax ---- */

LANES_CODE static inline float
largest(const float *x, size_t n)
{
    lanes top = lanes_all(x[0]);

    for (size_t i = 0; i < n; i += LANES) {
        const lanes v = fill_rest(lanes_get(x, i, n), i, n, x[0]);

        top = lanes_pick(v > top, v, top);
    }
    LANES_UNROLL
    for (size_t half = LANES / 2; half > 0; half /= 2)
        LANES_UNROLL
    for (size_t i = 0; i < half; i++)
        top[i] = top[i + half] > top[i] ? top[i + half] : top[i];
    return top[0];
}

/* Replaces `count` registers from element i on by their exp, and adds them up.
 */
LANES_INLINE lanes
add_exp(float *x, size_t i, size_t n, float top, float scale, size_t count)
{
    lanes e[BUNDLE], sum = {0};

    UNROLLED (j, count) {
        const size_t at = i + j * LANES;

        e[j] = (fill_rest(lanes_get(x, at, n), at, n, top) - top) * scale;
    }
    lanes_exp(e, count);
    UNROLLED (j, count) {
        lanes_put(x, i + j * LANES, n, e[j]);
        sum += fill_rest(e[j], i + j * LANES, n, 0);
    }
    return sum;
}

LANES_CODE static inline float
softmax(float *x, size_t n, float top, float scale, float factor)
{
    lanes sums = {0};
    size_t i = 0;
    float sum;

    for (; i + BUNDLE * LANES <= n; i += BUNDLE * LANES)
        sums += add_exp(x + i, 0, BUNDLE * LANES, top, scale, BUNDLE);
    for (; i < n; i += LANES)
        sums += add_exp(x, i, n, top, scale, 1);
    sum = lanes_total(sums);
    factor /= sum;
    for (i = 0; i < n; i += LANES)
        lanes_put(x, i, n, lanes_get(x, i, n) * factor);
    return sum;
}

/* ---- sums ---- */

LANES_CODE static inline void
sum_rows(float *sum, const float *x, size_t rows, size_t ld, size_t n)
{
    size_t r = 0;

    for (; r + 4 <= rows; r += 4, x += 4 * ld)
        for (size_t i = 0; i < n; i += LANES)
            lanes_put(sum, i, n,
                      lanes_get(sum, i, n) + lanes_get(x, i, n) +
                          lanes_get(x + ld, i, n) +
                          lanes_get(x + 2 * ld, i, n) +
                          lanes_get(x + 3 * ld, i, n));
    for (; r < rows; r++, x += ld)
        for (size_t i = 0; i < n; i += LANES)
            lanes_put(sum, i, n, lanes_get(sum, i, n) + lanes_get(x, i, n));
}

/* ---- normalization ---- */

LANES_CODE static inline struct moments
norm(float *y, const float *x, const float *weight, const float *bias, size_t n,
     float epsilon)
{
    lanes sums = {0}, squares = {0};
    struct moments m;

    for (size_t i = 0; i < n; i += LANES)
        sums += lanes_get(x, i, n);
    m.mean = lanes_total(sums) / (float)n;
    for (size_t i = 0; i < n; i += LANES) {
        const lanes d = fill_rest(lanes_get(x, i, n) - m.mean, i, n, 0);

        squares = lanes_fma(d, d, squares);
    }
    m.scale = 1 / sqrtf(lanes_total(squares) / (float)n + epsilon);
    for (size_t i = 0; i < n; i += LANES)
        lanes_put(y, i, n,
                  lanes_fma((lanes_get(x, i, n) - m.mean) * m.scale,
                            lanes_get(weight, i, n), lanes_get(bias, i, n)));
    return m;
}

/* With h = (x - mean) * scale, weights w and means over the row: dx = scale *
 * (w g - mean(w g) - h * mean(w g h)). */
LANES_CODE static inline void
norm_grad(float *dx, const float *g, const float *x, const float *weight,
          struct moments m, float *sums, size_t n)
{
    lanes wg = {0}, wgh = {0};
    float shift, slope;

    for (size_t i = 0; i < n; i += LANES) {
        const lanes w = lanes_get(weight, i, n), v = lanes_get(g, i, n);
        const lanes gh = (lanes_get(x, i, n) - m.mean) * m.scale * v;

        wg = lanes_fma(w, v, wg);
        wgh = lanes_fma(w, gh, wgh);
        lanes_put(sums, i, n, lanes_get(sums, i, n) + gh);
        lanes_put(sums + n, i, n, lanes_get(sums + n, i, n) + v);
    }
    shift = lanes_total(wg) / (float)n;
    slope = lanes_total(wgh) / (float)n * m.scale;
    for (size_t i = 0; i < n; i += LANES)
        lanes_put(dx, i, n,
                  (lanes_get(weight, i, n) * lanes_get(g, i, n) - shift -
                   (lanes_get(x, i, n) - m.mean) * slope) *
                      m.scale);
}

/* ---- GELU ---- */

/* (1 + tanh(u)) / 2 is sigmoid(2 u), and 2 u = GELU_1 x + GELU_3 x^3. */
#define GELU_1 1.5957691216f /* 2 sqrt(2 / pi) */
#define GELU_3 (0.044715f * GELU_1)

/* Computes `count` registers, the last of which may end behind n numbers: GELU,
 * or with g its gradient. */
LANES_INLINE void
gelu_bundle(float *to, const float *g, const float *x, size_t n, size_t count)
{
    lanes e[BUNDLE];

    UNROLLED (j, count) {
        const lanes v = lanes_get(x, j * LANES, n);

        e[j] = v * lanes_fma(v * v, lanes_all(-GELU_3), lanes_all(-GELU_1));
        /* This exp overflows, so the gate is 0 and not denormal. */
        e[j] = lanes_pick(e[j] > EXP_LIMIT, lanes_all(EXP_INFINITE), e[j]);
    }
    lanes_exp(e, count);
    UNROLLED (j, count) {
        const lanes v = lanes_get(x, j * LANES, n), s = 1 / (1 + e[j]);
        const lanes rise =
            v * lanes_fma(v * v, lanes_all(3 * GELU_3), lanes_all(GELU_1));

        lanes_put(to, j * LANES, n,
                  g ? lanes_get(g, j * LANES, n) * lanes_fma(s - s * s, rise, s)
                    : v * s);
    }
}

LANES_CODE static inline void
gelu(float *y, const float *x, size_t n)
{
    size_t i = 0;

    for (; i + BUNDLE * LANES <= n; i += BUNDLE * LANES)
        gelu_bundle(y + i, NULL, x + i, BUNDLE * LANES, BUNDLE);
    for (; i < n; i += LANES)
        gelu_bundle(y + i, NULL, x + i, n - i, 1);
}

LANES_CODE static inline void
gelu_grad(float *dx, const float *g, const float *x, size_t n)
{
    size_t i = 0;

    for (; i + BUNDLE * LANES <= n; i += BUNDLE * LANES)
        gelu_bundle(dx + i, g + i, x + i, BUNDLE * LANES, BUNDLE);
    for (; i < n; i += LANES)
        gelu_bundle(dx + i, g + i, x + i, n - i, 1);
}

#endif
