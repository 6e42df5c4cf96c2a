/* SPDX-License-Identifier: Apache-2.0 */
/* The floats of a vector register, 8 with AVX2 or 16 with AVX-512, for the
 * loops of wino_kernels.h.  A source that includes this file defines
 * WINO_LANES. */
#ifndef EBSP_NN_CPU_WINO_LANES_H
#define EBSP_NN_CPU_WINO_LANES_H

#include "nn/cpu/wino_kernels.h"

#include <stdint.h>
#include <string.h>

#ifndef WINO_LANES
#    define WINO_LANES 8
#endif

typedef float lanes __attribute__((vector_size(4 * WINO_LANES)));
typedef int32_t lane_mask __attribute__((vector_size(4 * WINO_LANES)));

#if !defined(__x86_64__)
#    define WINO_CODE
#elif WINO_LANES == 16
#    include <immintrin.h>
#    define WINO_CODE __attribute__((target("avx512f,avx2,fma")))
#else
#    include <immintrin.h>
#    define WINO_CODE __attribute__((target("avx2,fma")))
#endif
#define WINO_INLINE                                                            \
    WINO_CODE static inline __attribute__((always_inline, unused))

/* For loops with constant bounds: the arrays they index stay in registers only
 * when the loops are unrolled, which compilers do by themselves at -O3. */
#if defined(__clang__)
#    define WINO_UNROLL _Pragma("unroll")
#else
#    define WINO_UNROLL _Pragma("GCC unroll 36")
#endif

/* a * b + c, rounded once.  Explicit, because the compiler may not contract
 * anything in this program. */
WINO_INLINE lanes
lanes_fma(lanes a, lanes b, lanes c)
{
#if defined(__x86_64__) && WINO_LANES == 16
    return (lanes)_mm512_fmadd_ps((__m512)a, (__m512)b, (__m512)c);
#elif defined(__x86_64__)
    return (lanes)_mm256_fmadd_ps((__m256)a, (__m256)b, (__m256)c);
#else
    return a * b + c;
#endif
}

WINO_INLINE lanes
lanes_all(float x)
{
    return x - (lanes){0};
}

WINO_INLINE lanes
lanes_load(const float *p)
{
    lanes v;

    memcpy(&v, p, sizeof v);
    return v;
}

WINO_INLINE void
lanes_store(float *p, lanes v)
{
    memcpy(p, &v, sizeof v);
}

/* yes where `mask` is -1, no where it is 0. */
WINO_INLINE lanes
lanes_pick(lane_mask mask, lanes yes, lanes no)
{
    return (lanes)((mask & (lane_mask)yes) | (~mask & (lane_mask)no));
}

/* A mask of the first n lanes. */
WINO_INLINE lane_mask
lanes_first(size_t n)
{
#if WINO_LANES == 16
    const lane_mask number = {0, 1, 2,  3,  4,  5,  6,  7,
                              8, 9, 10, 11, 12, 13, 14, 15};
#else
    const lane_mask number = {0, 1, 2, 3, 4, 5, 6, 7};
#endif

    return number < (int32_t)n;
}

/* Reads only the lanes of the mask; the others are 0. */
WINO_INLINE lanes
lanes_load_some(const float *p, lane_mask mask)
{
#if defined(__x86_64__) && WINO_LANES == 16
    return (lanes)_mm512_maskz_loadu_ps(
        _mm512_test_epi32_mask((__m512i)mask, (__m512i)mask), p);
#elif defined(__x86_64__)
    return (lanes)_mm256_maskload_ps(p, (__m256i)mask);
#else
    lanes v = {0};

    for (size_t i = 0; i < WINO_LANES; i++)
        if (mask[i])
            v[i] = p[i];
    return v;
#endif
}

WINO_INLINE void
lanes_store_some(float *p, lane_mask mask, lanes v)
{
#if defined(__x86_64__) && WINO_LANES == 16
    _mm512_mask_storeu_ps(
        p, _mm512_test_epi32_mask((__m512i)mask, (__m512i)mask), (__m512)v);
#elif defined(__x86_64__)
    _mm256_maskstore_ps(p, (__m256i)mask, (__m256)v);
#else
    for (size_t i = 0; i < WINO_LANES; i++)
        if (mask[i])
            p[i] = v[i];
#endif
}

#endif
