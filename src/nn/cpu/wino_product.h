/* SPDX-License-Identifier: Apache-2.0 */
/* The products of wino_kernels.h, in the registers of wino_lanes.h. */
#ifndef EBSP_NN_CPU_WINO_PRODUCT_H
#define EBSP_NN_CPU_WINO_PRODUCT_H

#include "nn/cpu/wino_lanes.h"

/* Rows per block, each with two registers of columns.  With AVX2, 12 sums, two
 * registers of b and one of a fit into 16 registers; AVX-512 has 32. */
#if WINO_LANES == 16
#    define ROWS 14
#else
#    define ROWS 6
#endif

/* The number of rows of each block when n rows are divided evenly into blocks
 * of at most ROWS: 16 are 6 + 5 + 5, not 6 + 6 + 4. */
static size_t
block_rows(size_t n, size_t at)
{
    size_t left = n - at, blocks = (left + ROWS - 1) / ROWS;

    return (left + blocks - 1) / blocks;
}

/* c = a b, or c += a b with `add`, for one block.  Element (r, k) of a is a[r *
 * row + k * deep].  rows and wide (registers per row, 1 or 2) are constants
 * after inlining. */
WINO_INLINE void
block(const float *a, size_t row, size_t deep, const float *b, size_t ldb,
      float *c, size_t ldc, size_t depth, bool add, size_t rows, size_t wide)
{
    lanes sum[ROWS][2];

    WINO_UNROLL
    for (size_t r = 0; r < rows; r++)
        WINO_UNROLL
    for (size_t j = 0; j < wide; j++)
        sum[r][j] = add ? lanes_load(c + r * ldc + j * WINO_LANES) : (lanes){0};
    for (size_t k = 0; k < depth; k++) {
        lanes b0 = lanes_load(b + k * ldb), b1 = b0;

        if (wide == 2)
            b1 = lanes_load(b + k * ldb + WINO_LANES);
        WINO_UNROLL
        for (size_t r = 0; r < rows; r++) {
            lanes x = lanes_all(a[r * row + k * deep]);

            sum[r][0] = lanes_fma(x, b0, sum[r][0]);
            if (wide == 2)
                sum[r][1] = lanes_fma(x, b1, sum[r][1]);
        }
    }
    WINO_UNROLL
    for (size_t r = 0; r < rows; r++)
        WINO_UNROLL
    for (size_t j = 0; j < wide; j++)
        lanes_store(c + r * ldc + j * WINO_LANES, sum[r][j]);
}

#define PANEL (2 * WINO_LANES)

#define CASE(n)                                                                \
case n:                                                                        \
    block(a, row, deep, b, ldb, c, ldc, depth, add, n, wide);                  \
    break;

WINO_INLINE void
any_rows(const float *a, size_t row, size_t deep, const float *b, size_t ldb,
         float *c, size_t ldc, size_t depth, bool add, size_t rows, size_t wide)
{
    switch (rows) {
#if ROWS == 14
        CASE(14)
        CASE(13)
        CASE(12)
        CASE(11)
        CASE(10)
        CASE(9)
        CASE(8)
        CASE(7)
#endif
        CASE(6)
        CASE(5)
        CASE(4)
        CASE(3)
        CASE(2)
        CASE(1)
    default:
        break;
    }
}

WINO_CODE static inline void
product(const float *a, size_t lda, const float *b, float *c, size_t ldc,
        size_t rows, size_t depth, size_t columns)
{
    for (size_t r = 0, n; r < rows; r += n) {
        n = block_rows(rows, r);
        if (columns == PANEL)
            any_rows(a + r * lda, lda, 1, b, PANEL, c + r * ldc, ldc, depth,
                     false, n, 2);
        else
            any_rows(a + r * lda, lda, 1, b, WINO_LANES, c + r * ldc, ldc,
                     depth, false, n, 1);
    }
}

WINO_CODE static inline void
product_add(const float *a, size_t lda, const float *b, size_t ldb, float *c,
            size_t rows, size_t depth, size_t columns, bool first)
{
    for (size_t r = 0, n; r < rows; r += n) {
        n = block_rows(rows, r);
        if (columns == PANEL)
            any_rows(a + r, 1, lda, b, ldb, c + r * columns, columns, depth,
                     !first, n, 2);
        else
            any_rows(a + r, 1, lda, b, ldb, c + r * columns, columns, depth,
                     !first, n, 1);
    }
}

#endif
