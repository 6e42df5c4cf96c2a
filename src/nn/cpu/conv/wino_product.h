/* SPDX-License-Identifier: Apache-2.0 */
/* The products of wino_kernels.h, in the tiles of tile.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_PRODUCT_H
#define EBSP_NN_CPU_CONV_WINO_PRODUCT_H

#include "nn/cpu/conv/wino_kernels.h"
#include "nn/cpu/tile.h"

LANES_INLINE void
product_tiles(struct tile t, size_t lda, size_t rows, size_t wide)
{
    t.row = lda;
    t.ldb = wide * LANES;
    for (size_t r = 0, n; r < rows; r += n) {
        struct tile part = t;

        n = tile_rows(rows, r);
        part.a += r * lda;
        part.c += r * t.ldc;
        part.start = t.start ? part.c : NULL;
        tile_run(part, n, wide);
    }
}

/* The rows of the usual layers have a constant length, as struct tile asks. */
LANES_CODE static inline void
product(const float *a, size_t lda, const float *b, float *c, size_t ldc,
        size_t rows, size_t depth, size_t columns, bool first)
{
    const struct tile t = {.a = a,
                           .b = b,
                           .start = first ? NULL : c,
                           .c = c,
                           .deep = 1,
                           .ldc = ldc,
                           .ld_start = ldc,
                           .depth = depth};

    if (columns == PANEL && lda == SLICE)
        product_tiles(t, SLICE, rows, 2);
    else if (columns == PANEL && lda == PANEL)
        product_tiles(t, PANEL, rows, 2);
    else if (columns == PANEL)
        product_tiles(t, lda, rows, 2);
    else if (lda == LANES)
        product_tiles(t, LANES, rows, 1);
    else
        product_tiles(t, lda, rows, 1);
}

LANES_CODE static inline void
product_add(const float *a, size_t lda, const float *b, size_t ldb, float *c,
            size_t rows, size_t depth, size_t columns, bool first)
{
    struct tile t = {.b = b,
                     .row = 1,
                     .deep = lda,
                     .ldb = ldb,
                     .ldc = columns,
                     .ld_start = columns,
                     .depth = depth};

    for (size_t r = 0, n; r < rows; r += n) {
        n = tile_rows(rows, r);
        t.a = a + r;
        t.c = c + r * columns;
        t.start = first ? NULL : t.c;
        if (columns == PANEL)
            tile_run(t, n, 2);
        else
            tile_run(t, n, 1);
    }
}

#endif
