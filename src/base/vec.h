/* SPDX-License-Identifier: Apache-2.0 */
/* Element-wise kernels on vectors of n float32, compiled for several
 * instruction sets and selected at load time.  Without fused multiply-add and
 * with one order of summation: the same input gives the same bits on every
 * machine. */
#ifndef EBSP_BASE_VEC_H
#define EBSP_BASE_VEC_H

#include <stddef.h>

/* gcc generates the dispatch.  The sanitizers' run time is not initialized yet
 * when it is resolved, so they get the plain version.  So does clang: version
 * 14 names the dispatcher NAME.ifunc, which callers in other files do not
 * find. */
#if defined(__x86_64__) && !defined(__clang__) &&                              \
    !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) &&         \
    !defined(EBSP_SANITIZED)
#    define VEC_CLONES                                                         \
        __attribute__((target_clones("avx512f", "avx2", "default")))
#    define VEC_NARROW_CLONES __attribute__((target_clones("avx2", "default")))
#else
#    define VEC_CLONES
#    define VEC_NARROW_CLONES
#endif

struct err;

/* Allocates n zeros, unless *v is set already. */
int vec_need(float **v, size_t n, struct err *err);

/* Floats that stay in the cache from one kernel to the next. */
#define VEC_BLOCK ((size_t)2048)

/* The length of the block that begins at `at`. */
static inline size_t
vec_block(size_t at, size_t end)
{
    return end - at < VEC_BLOCK ? end - at : VEC_BLOCK;
}

void vec_scale(float *y, float a, size_t n);                      /* y *= a */
void vec_add(float *y, const float *x, size_t n);                 /* y += x */
void vec_axpy(float *y, float a, const float *x, size_t n);       /* y += a x */
void vec_set_scaled(float *y, float a, const float *x, size_t n); /* y = a x */
void vec_sub(float *y, const float *a, const float *b, size_t n); /* y = a-b */
/* y = a x + b z, with the bits of vec_set_scaled and vec_axpy. */
void vec_set_weighted(float *y, float a, const float *x, float b,
                      const float *z, size_t n);
/* y += w (a - b); y may be one of the two. */
void vec_add_difference(float *y, float w, const float *a, const float *b,
                        size_t n);
double vec_sumsq(const float *x, size_t n); /* sum of squares, in double */
double vec_square_distance(const float *a, const float *b, size_t n);
bool vec_all_finite(const float *x, size_t n);

#endif
