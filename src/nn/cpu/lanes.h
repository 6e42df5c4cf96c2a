/* SPDX-License-Identifier: Apache-2.0 */
/* The floats of a vector register, for the loops of wino_kernels.h and simd.h.
 * A source that includes this file defines LANES: 4 for any processor, 8 for
 * AVX2, 16 for AVX-512. */
#ifndef EBSP_NN_CPU_LANES_H
#define EBSP_NN_CPU_LANES_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifndef LANES
#    define LANES 8
#endif

typedef float lanes __attribute__((vector_size(4 * LANES)));
typedef int32_t lane_mask __attribute__((vector_size(4 * LANES)));

#if defined(__aarch64__)
#    include <arm_neon.h>
#    define LANES_CODE
#elif !defined(__x86_64__) || LANES == 4
#    define LANES_CODE
#elif LANES == 16
#    include <immintrin.h>
#    define LANES_CODE __attribute__((target("avx512f,avx2,fma")))
#else
#    include <immintrin.h>
#    define LANES_CODE __attribute__((target("avx2,fma")))
#endif

/* A sanitizer adds its checks to every copy that inlining and unrolling make,
 * and these would take minutes to compile. */
#if defined(EBSP_SANITIZED)
#    define LANES_INLINE LANES_CODE static inline __attribute__((unused))
#else
#    define LANES_INLINE                                                       \
        LANES_CODE static inline __attribute__((always_inline, unused))
#endif

/* For loops with constant bounds: the arrays they index stay in registers only
 * when the loops are unrolled, which compilers do by themselves at -O3. */
#if defined(EBSP_SANITIZED)
#    define LANES_UNROLL
#elif defined(__clang__)
/* It warns about each loop that it leaves as it is. */
#    pragma clang diagnostic ignored "-Wpass-failed"
#    define LANES_UNROLL _Pragma("unroll")
#else
#    define LANES_UNROLL _Pragma("GCC unroll 36")
#endif

/* For a long loop whose counting would take slots from its arithmetic. */
#define LANES_UNROLL_FOUR _Pragma("GCC unroll 4")
#define LANES_NO_UNROLL   _Pragma("GCC unroll 1")

/* a * b + c, rounded once where the processor can.  Explicit, because the
 * compiler may not contract anything in this program. */
LANES_INLINE lanes
lanes_fma(lanes a, lanes b, lanes c)
{
#if defined(__x86_64__) && LANES == 16
    return (lanes)_mm512_fmadd_ps((__m512)a, (__m512)b, (__m512)c);
#elif defined(__x86_64__) && LANES == 8
    return (lanes)_mm256_fmadd_ps((__m256)a, (__m256)b, (__m256)c);
#elif defined(__aarch64__) && LANES == 4
    return (lanes)vfmaq_f32((float32x4_t)c, (float32x4_t)a, (float32x4_t)b);
#else
    return a * b + c;
#endif
}

LANES_INLINE lanes
lanes_all(float x)
{
    return x - (lanes){0};
}

LANES_INLINE lanes
lanes_load(const float *p)
{
    lanes v;

    memcpy(&v, p, sizeof v);
    return v;
}

LANES_INLINE void
lanes_store(float *p, lanes v)
{
    memcpy(p, &v, sizeof v);
}

/* yes where `mask` is -1, no where it is 0. */
LANES_INLINE lanes
lanes_pick(lane_mask mask, lanes yes, lanes no)
{
    return (lanes)((mask & (lane_mask)yes) | (~mask & (lane_mask)no));
}

/* A mask of the first n lanes. */
LANES_INLINE lane_mask
lanes_first(size_t n)
{
#if LANES == 16
    const lane_mask number = {0, 1, 2,  3,  4,  5,  6,  7,
                              8, 9, 10, 11, 12, 13, 14, 15};
#elif LANES == 8
    const lane_mask number = {0, 1, 2, 3, 4, 5, 6, 7};
#else
    const lane_mask number = {0, 1, 2, 3};
#endif

    return number < (int32_t)n;
}

/* Reads only the lanes of the mask; the others are 0. */
LANES_INLINE lanes
lanes_load_some(const float *p, lane_mask mask)
{
#if defined(__x86_64__) && LANES == 16
    return (lanes)_mm512_maskz_loadu_ps(
        _mm512_test_epi32_mask((__m512i)mask, (__m512i)mask), p);
#elif defined(__x86_64__) && LANES == 8
    return (lanes)_mm256_maskload_ps(p, (__m256i)mask);
#else
    lanes v = {0};

    for (size_t i = 0; i < LANES; i++)
        if (mask[i])
            v[i] = p[i];
    return v;
#endif
}

LANES_INLINE void
lanes_store_some(float *p, lane_mask mask, lanes v)
{
#if defined(__x86_64__) && LANES == 16
    _mm512_mask_storeu_ps(
        p, _mm512_test_epi32_mask((__m512i)mask, (__m512i)mask), (__m512)v);
#elif defined(__x86_64__) && LANES == 8
    _mm256_maskstore_ps(p, (__m256i)mask, (__m256)v);
#else
    for (size_t i = 0; i < LANES; i++)
        if (mask[i])
            p[i] = v[i];
#endif
}

/* Reads the register at element i of n numbers; lanes behind them are 0. */
LANES_INLINE lanes
lanes_get(const float *p, size_t i, size_t n)
{
    return i + LANES <= n ? lanes_load(p + i)
                          : lanes_load_some(p + i, lanes_first(n - i));
}

/* Writes the register at element i of n numbers, and nothing behind them. */
LANES_INLINE void
lanes_put(float *p, size_t i, size_t n, lanes v)
{
    if (i + LANES <= n)
        lanes_store(p + i, v);
    else
        lanes_store_some(p + i, lanes_first(n - i), v);
}

/* Reads n numbers that are `apart` floats from each other; lanes behind them
 * are 0.  It is fast if n is a constant. */
LANES_INLINE lanes
lanes_gather(const float *p, size_t apart, size_t n)
{
    lanes v = {0};

    LANES_UNROLL
    for (size_t i = 0; i < LANES; i++)
        v[i] = i < n ? p[i * apart] : 0;
    return v;
}

/* The sum of all lanes, added in pairs. */
LANES_INLINE float
lanes_total(lanes v)
{
    LANES_UNROLL
    for (size_t half = LANES / 2; half > 0; half /= 2)
        LANES_UNROLL
    for (size_t i = 0; i < half; i++)
        v[i] += v[i + half];
    return v[0];
}

#endif
