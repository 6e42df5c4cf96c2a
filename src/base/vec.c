/* SPDX-License-Identifier: Apache-2.0 */
#include "base/vec.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"

#include <stdint.h>
#include <string.h>

VEC_CLONES void
vec_scale(float *y, float a, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] *= a;
}

VEC_CLONES void
vec_add(float *restrict y, const float *restrict x, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] += x[i];
}

/* The coordinator adds up gradients with the next three functions.  They avoid
 * AVX-512, which makes some processors slower for a while, also for the program
 * that computes there next. */
VEC_NARROW_CLONES void
vec_axpy(float *restrict y, float a, const float *restrict x, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] += a * x[i];
}

VEC_NARROW_CLONES void
vec_set_scaled(float *restrict y, float a, const float *restrict x, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] = a * x[i];
}

VEC_NARROW_CLONES void
vec_set_weighted(float *restrict y, float a, const float *restrict x, float b,
                 const float *restrict z, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] = a * x[i] + b * z[i];
}

VEC_CLONES void
vec_sub(float *y, const float *a, const float *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        y[i] = a[i] - b[i];
}

/* Eight running sums in a fixed pattern: vectorizes without -ffast-math and
 * gives the same bits whatever the width of the registers. */
VEC_CLONES double
vec_sumsq(const float *x, size_t n)
{
    double s[8] = {0};
    size_t i = 0;

    for (; i + 8 <= n; i += 8)
        for (size_t j = 0; j < 8; j++)
            s[j] += (double)x[i + j] * (double)x[i + j];
    for (; i < n; i++)
        s[i % 8] += (double)x[i] * (double)x[i];
    return ((s[0] + s[1]) + (s[2] + s[3])) + ((s[4] + s[5]) + (s[6] + s[7]));
}

/* On the bits: an exponent of all ones is Inf or NaN. */
VEC_CLONES bool
vec_all_finite(const float *x, size_t n)
{
    uint32_t bad = 0;

    for (size_t i = 0; i < n; i++) {
        uint32_t bits;

        memcpy(&bits, x + i, 4);
        bad |=
            (uint32_t)((bits & UINT32_C(0x7f800000)) == UINT32_C(0x7f800000));
    }
    return !bad;
}

double
vec_square_distance(const float *a, const float *b, size_t n)
{
    alignas(64) float d[VEC_BLOCK];
    double sum = 0;

    for (size_t at = 0; at < n; at += VEC_BLOCK) {
        vec_sub(d, a + at, b + at, vec_block(at, n));
        sum += vec_sumsq(d, vec_block(at, n));
    }
    return sum;
}

void
vec_add_difference(float *y, float w, const float *a, const float *b, size_t n)
{
    alignas(64) float d[VEC_BLOCK];

    for (size_t at = 0; at < n; at += VEC_BLOCK) {
        vec_sub(d, a + at, b + at, vec_block(at, n));
        vec_axpy(y + at, w, d, vec_block(at, n));
    }
}

int
vec_need(float **v, size_t n, struct err *err)
{
    if (!*v)
        *v = mem_alloc_aligned(n * sizeof **v);
    return *v ? 0 : shortage_fail(err, "a vector of the model's size");
}
