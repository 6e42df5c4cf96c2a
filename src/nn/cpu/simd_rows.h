/* SPDX-License-Identifier: Apache-2.0 */
/* The loops of simd.h over rows of numbers, in the registers of lanes.h. */
#ifndef EBSP_NN_CPU_SIMD_ROWS_H
#define EBSP_NN_CPU_SIMD_ROWS_H

#include "nn/cpu/lanes.h"
#include "nn/cpu/simd.h"

#include <math.h>

/* exp is 0 below -EXP_LIMIT: what is computed from smaller results would be
 * denormal, and slow. */
#define EXP_LIMIT 50.0f

typedef uint32_t lane_bits __attribute__((vector_size(4 * LANES)));

/* Replaces the lanes of the register at element i that lie behind n numbers. */
LANES_INLINE lanes
fill_rest(lanes v, size_t i, size_t n, float rest)
{
    return i + LANES <= n ? v
                          : lanes_pick(lanes_first(n - i), v, lanes_all(rest));
}

/* exp(x) = 2^i exp(r) for x <= EXP_LIMIT, with a whole i and |r| <= ln(2) / 2,
 * and the polynomial of Cephes' expf.  NaN stays NaN. */
LANES_INLINE lanes
lanes_exp(lanes x)
{
    static const float term[] = {1.3981999507e-3f,
                                 8.3334519073e-3f,
                                 4.1665795894e-2f,
                                 1.6666665459e-1f,
                                 5.0000001201e-1f,
                                 1.0f,
                                 1.0f};
    /* Adding it rounds to a whole number, and leaves the exponent of 2^i in the
     * lowest bits. */
    const lanes round = lanes_all(0x1.8p23f + 127);
    const lanes rounded = lanes_fma(x, lanes_all(1.44269504f), round);
    const lanes i = rounded - round;
    lanes r = lanes_fma(i, lanes_all(-0.693359375f), x);
    lanes y = lanes_all(1.9875691500e-4f);

    r = lanes_fma(i, lanes_all(2.12194440e-4f), r);
    LANES_UNROLL
    for (size_t k = 0; k < sizeof term / sizeof *term; k++)
        y = lanes_fma(y, r, lanes_all(term[k]));
    y *= (lanes)((lane_bits)rounded << 23);
    return (lanes)(~(x < -EXP_LIMIT) & (lane_mask)y);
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

LANES_CODE static inline float
softmax(float *x, size_t n, float top, float scale, float factor)
{
    lanes sums = {0};
    float sum;

    for (size_t i = 0; i < n; i += LANES) {
        const lanes v = fill_rest(lanes_get(x, i, n), i, n, top);
        const lanes e = lanes_exp((v - top) * scale);

        lanes_put(x, i, n, e);
        sums += fill_rest(e, i, n, 0);
    }
    sum = lanes_total(sums);
    factor /= sum;
    for (size_t i = 0; i < n; i += LANES)
        lanes_put(x, i, n, lanes_get(x, i, n) * factor);
    return sum;
}

/* dx = scale * p * (g - sum(p g)) */
LANES_CODE static inline void
softmax_grad(float *g, const float *p, size_t n, float scale)
{
    lanes sums = {0};
    float sum;

    for (size_t i = 0; i < n; i += LANES)
        sums = lanes_fma(lanes_get(g, i, n), lanes_get(p, i, n), sums);
    sum = lanes_total(sums);
    for (size_t i = 0; i < n; i += LANES)
        lanes_put(g, i, n,
                  (lanes_get(g, i, n) - sum) * scale * lanes_get(p, i, n));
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

LANES_INLINE lanes
gelu_gate(lanes x)
{
    const lanes v =
        x * lanes_fma(x * x, lanes_all(-GELU_3), lanes_all(-GELU_1));

    return (lanes)(~(v > EXP_LIMIT) & (lane_mask)(1 / (1 + lanes_exp(v))));
}

LANES_CODE static inline void
gelu(float *y, const float *x, size_t n)
{
    for (size_t i = 0; i < n; i += LANES) {
        const lanes v = lanes_get(x, i, n);

        lanes_put(y, i, n, v * gelu_gate(v));
    }
}

LANES_CODE static inline void
gelu_grad(float *dx, const float *g, const float *x, size_t n)
{
    for (size_t i = 0; i < n; i += LANES) {
        const lanes v = lanes_get(x, i, n), s = gelu_gate(v);
        const lanes rise =
            v * lanes_fma(v * v, lanes_all(3 * GELU_3), lanes_all(GELU_1));

        lanes_put(dx, i, n, lanes_get(g, i, n) * lanes_fma(s - s * s, rise, s));
    }
}

#endif
