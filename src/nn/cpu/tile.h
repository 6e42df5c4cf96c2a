/* SPDX-License-Identifier: Apache-2.0 */
/* The innermost loop of our matrix products: a tile of the result, which stays
 * in the registers of lanes.h while it is summed. */
#ifndef EBSP_NN_CPU_TILE_H
#define EBSP_NN_CPU_TILE_H

#include "nn/cpu/lanes.h"

/* Rows per tile, each with two registers of columns.  With AVX2, 12 sums, two
 * registers of b and one of a fit into 16 registers; AVX-512 has 32. */
#if LANES == 16
#    define ROWS 14
#else
#    define ROWS 6
#endif
#define PANEL           (2 * LANES)                 /* columns */
#define TILES_PER_PANEL ((PANEL + ROWS - 1) / ROWS) /* if it is a square */

/* c = start + a b.  Element (r, k) of a is a[r * row + k * deep]; the rows of
 * b, c and start are ldb, ldc and ld_start floats apart.  `row` should be a
 * constant after inlining: otherwise each row needs a register for its address,
 * and x86 has too few for the tiles of AVX-512. */
struct tile {
    const float *a, *b;
    const float *start; /* NULL: zeros; it may be c */
    float *c;
    size_t row, deep, ldb, ldc, ld_start, depth;
};

/* The number of rows of the tile at row `at` of n.  The last three tiles are
 * even: 16 rows are 6 + 5 + 5, not 6 + 6 + 4.  The divisors are constants,
 * because a division can take half as long as a small tile. */
static inline size_t
tile_rows(size_t n, size_t at)
{
    const size_t left = n - at;

    if (left > 2 * ROWS)
        return left > 3 * ROWS ? ROWS : (left + 2) / 3;
    return left > ROWS ? (left + 1) / 2 : left;
}

/* Adds the product of a column of a and a row of b.  rows and wide (registers
 * per row, 1 or 2) are constants after inlining. */
LANES_INLINE void
tile_add_term(const float *a, size_t row, lanes b0, lanes b1, size_t rows,
              size_t wide, lanes sum[ROWS][2])
{
    LANES_UNROLL
    for (size_t r = 0; r < rows; r++) {
        lanes x = lanes_all(a[r * row]);

        sum[r][0] = lanes_fma(x, b0, sum[r][0]);
        if (wide == 2)
            sum[r][1] = lanes_fma(x, b1, sum[r][1]);
    }
}

/* Computes a tile into `sum`, not into t.c. */
LANES_INLINE void
tile_multiply(struct tile t, size_t rows, size_t wide, lanes sum[ROWS][2])
{
    LANES_UNROLL
    for (size_t r = 0; r < rows; r++)
        LANES_UNROLL
    for (size_t j = 0; j < wide; j++)
        sum[r][j] = t.start ? lanes_load(t.start + r * t.ld_start + j * LANES)
                            : (lanes){0};
    LANES_UNROLL_FOUR
    for (size_t k = 0; k < t.depth; k++)
        tile_add_term(t.a + k * t.deep, t.row, lanes_load(t.b + k * t.ldb),
                      lanes_load(t.b + k * t.ldb + (wide - 1) * LANES), rows,
                      wide, sum);
}

LANES_INLINE void
tile_sum(struct tile t, size_t wide, size_t rows)
{
    lanes sum[ROWS][2];

    tile_multiply(t, rows, wide, sum);
    LANES_UNROLL
    for (size_t r = 0; r < rows; r++)
        LANES_UNROLL
    for (size_t j = 0; j < wide; j++)
        lanes_store(t.c + r * t.ldc + j * LANES, sum[r][j]);
}

/* Calls f(..., n) with n, from 1 to ROWS, as a constant. */
/* clang-format off */
#define TILE_SWITCH(n, f, ...) \
    switch (n) { \
    case 1: f(__VA_ARGS__, 1); break; \
    case 2: f(__VA_ARGS__, 2); break; \
    case 3: f(__VA_ARGS__, 3); break; \
    case 4: f(__VA_ARGS__, 4); break; \
    case 5: f(__VA_ARGS__, 5); break; \
    case 6: f(__VA_ARGS__, 6); break; \
    TILE_MORE_CASES(f, __VA_ARGS__) \
    default: break; \
    }
#if ROWS == 14
#    define TILE_MORE_CASES(f, ...) \
    case 7: f(__VA_ARGS__, 7); break; \
    case 8: f(__VA_ARGS__, 8); break; \
    case 9: f(__VA_ARGS__, 9); break; \
    case 10: f(__VA_ARGS__, 10); break; \
    case 11: f(__VA_ARGS__, 11); break; \
    case 12: f(__VA_ARGS__, 12); break; \
    case 13: f(__VA_ARGS__, 13); break; \
    case 14: f(__VA_ARGS__, 14); break;
#else
#    define TILE_MORE_CASES(f, ...)
#endif
/* clang-format on */

/* Computes a tile of up to ROWS rows. */
LANES_INLINE void
tile_run(struct tile t, size_t rows, size_t wide)
{
    TILE_SWITCH(rows, tile_sum, t, wide)
}

#endif
