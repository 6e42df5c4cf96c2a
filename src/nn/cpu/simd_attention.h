/* SPDX-License-Identifier: Apache-2.0 */
/* The softmax of attention (simd.h) in the registers of lanes.h.  Each query
 * has a lane of its own, so no sum and no maximum crosses a register. */
#ifndef EBSP_NN_CPU_SIMD_ATTENTION_H
#define EBSP_NN_CPU_SIMD_ATTENTION_H

#include "nn/cpu/simd_exp.h"

#include <math.h>

/* The offset of register j in the row of key k. */
LANES_INLINE size_t
at_key(size_t k, size_t j)
{
    return k * SIMD_QUERIES + j * LANES;
}

/* The query in column i sees the keys up to first + i. */
LANES_INLINE void
hide_later_keys(float *x, size_t keys, size_t first)
{
    for (size_t k = first + 1; k < keys; k++)
        for (size_t j = 0; j * LANES < k - first; j++)
            lanes_store(x + at_key(k, j),
                        lanes_pick(lanes_first(k - first - j * LANES),
                                   lanes_all(-INFINITY),
                                   lanes_load(x + at_key(k, j))));
}

LANES_CODE static inline void
attend(float *x, size_t keys, size_t first, float scale)
{
    lanes top[BUNDLE], sum[BUNDLE] = {{0}}, e[BUNDLE];

    hide_later_keys(x, keys, first);
    UNROLLED (j, BUNDLE)
        top[j] = lanes_load(x + at_key(0, j));
    for (size_t k = 1; k < keys; k++)
        UNROLLED (j, BUNDLE) {
            const lanes v = lanes_load(x + at_key(k, j));

            top[j] = lanes_pick(v > top[j], v, top[j]);
        }
    for (size_t k = 0; k < keys; k++) {
        UNROLLED (j, BUNDLE)
            e[j] = (lanes_load(x + at_key(k, j)) - top[j]) * scale;
        lanes_exp(e, BUNDLE);
        UNROLLED (j, BUNDLE) {
            lanes_store(x + at_key(k, j), e[j]);
            sum[j] += e[j];
        }
    }
    UNROLLED (j, BUNDLE)
        sum[j] = 1 / sum[j];
    for (size_t k = 0; k < keys; k++)
        UNROLLED (j, BUNDLE)
            lanes_store(x + at_key(k, j),
                        lanes_load(x + at_key(k, j)) * sum[j]);
}

/* dx = scale * p * (g - sum(p g)) */
LANES_CODE static inline void
attend_grad(float *g, const float *p, size_t keys, float scale)
{
    lanes sum[BUNDLE] = {{0}};

    for (size_t k = 0; k < keys; k++)
        UNROLLED (j, BUNDLE)
            sum[j] = lanes_fma(lanes_load(g + at_key(k, j)),
                               lanes_load(p + at_key(k, j)), sum[j]);
    for (size_t k = 0; k < keys; k++)
        UNROLLED (j, BUNDLE)
            lanes_store(g + at_key(k, j),
                        (lanes_load(g + at_key(k, j)) - sum[j]) * scale *
                            lanes_load(p + at_key(k, j)));
}

#endif
