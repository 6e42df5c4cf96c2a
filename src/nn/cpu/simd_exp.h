/* SPDX-License-Identifier: Apache-2.0 */
/* The exponential function in the registers of lanes.h. */
#ifndef EBSP_NN_CPU_SIMD_EXP_H
#define EBSP_NN_CPU_SIMD_EXP_H

#include "nn/cpu/lanes.h"
#include "nn/cpu/simd.h"

/* exp is 0 below -EXP_LIMIT: what is computed from smaller results would be
 * denormal, and slow. */
#define EXP_LIMIT 50.0f
/* Its exp is infinite, because 2^i is. */
#define EXP_INFINITE 88.9f

/* Each operation of exp waits for the one before.  So several registers are
 * computed side by side, which keeps the processor busy. */
#define BUNDLE ((size_t)SIMD_QUERIES / LANES)

/* A loop whose arrays stay in registers; `count` is a constant. */
#define UNROLLED(j, count) LANES_UNROLL for (size_t j = 0; (j) < (count); (j)++)

typedef uint32_t lane_bits __attribute__((vector_size(4 * LANES)));

/* Replaces up to BUNDLE registers.  exp(x) = 2^i exp(r) for x <= EXP_LIMIT,
 * with a whole i and |r| <= ln(2) / 2, and the polynomial of Cephes' expf.  NaN
 * stays NaN. */
LANES_INLINE void
lanes_exp(lanes *x, size_t count)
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
    lanes r[BUNDLE], y[BUNDLE];

    UNROLLED (j, count) {
        const lanes rounded = lanes_fma(x[j], lanes_all(1.44269504f), round);
        const lanes i = rounded - round;
        const lane_mask is_zero = x[j] < -EXP_LIMIT;

        r[j] = lanes_fma(i, lanes_all(-0.693359375f), x[j]);
        r[j] = lanes_fma(i, lanes_all(2.12194440e-4f), r[j]);
        r[j] = (lanes)(~is_zero & (lane_mask)r[j]);
        x[j] = (lanes)(~is_zero & (lane_mask)((lane_bits)rounded << 23));
        y[j] = lanes_all(1.9875691500e-4f);
    }
    UNROLLED (k, sizeof term / sizeof *term)
        UNROLLED (j, count)
            y[j] = lanes_fma(y[j], r[j], lanes_all(term[k]));
    UNROLLED (j, count)
        x[j] *= y[j];
}

#endif
