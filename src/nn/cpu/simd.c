/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/simd.h"

#include "nn/cpu/conv/wino.h"
#include "nn/cpu/dnn.h"
#include "nn/cpu/par.h"

/* The shares of threads are multiples of these, which fill whole tiles. */
#define SHARE_ROWS    ((size_t)6)
#define SHARE_COLUMNS ((size_t)32)

/* wino.c explains why the address sanitizer gets no more than 8 lanes. */
const struct simd *
simd_choose(void)
{
    if (!dnn_has_avx2() || !wino_has_kernels())
        return &simd_plain;
#if !defined(__SANITIZE_ADDRESS__)
    if (dnn_lanes() == 16)
        return &simd_avx512;
#endif
    return &simd_avx2;
}

struct job {
    const struct simd *simd;
    const struct gemm *g;
    float *scratch;
};

/* Cuts the longer side of the result, because each thread reads the whole of
 * the factor that is not cut.  A share of the rows has more than one: a single
 * row would be summed in another order. */
static void
multiply_share(void *ctx, size_t thread, size_t threads)
{
    const struct job *j = ctx;
    struct gemm g = *j->g;
    size_t i = 0, column = 0;

    if (g.m >= g.n && g.m >= 2 * SHARE_ROWS * threads)
        g.m = par_share(g.m, SHARE_ROWS, thread, threads, &i);
    else
        g.n = par_share(g.n, SHARE_COLUMNS, thread, threads, &column);
    if (g.n == 0)
        return;
    g.a.at += i * g.a.row;
    g.b.at += column * g.b.column;
    g.c += i * g.ldc + column;
    if (g.start)
        g.start += i * g.ld_start + column;
    j->simd->gemm(&g, j->scratch + thread * GEMM_SCRATCH);
}

void
simd_multiply(const struct simd *s, const struct gemm *g, float *scratch)
{
    struct job j = {s, g, scratch};

    par_each(multiply_share, &j);
}
