/* SPDX-License-Identifier: Apache-2.0 */
/* The products of wino_kernels.h, in the tiles of tile.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_PRODUCT_H
#define EBSP_NN_CPU_CONV_WINO_PRODUCT_H

#include "nn/cpu/tile.h"

LANES_CODE static inline void
product(const float *a, size_t lda, const float *b, float *c, size_t ldc,
        size_t rows, size_t depth, size_t columns, bool first)
{
    struct tile t = {.b = b,
                     .row = lda,
                     .deep = 1,
                     .ldc = ldc,
                     .ld_start = ldc,
                     .depth = depth};

    for (size_t r = 0, n; r < rows; r += n) {
        n = tile_rows(rows, r);
        t.a = a + r * lda;
        t.c = c + r * ldc;
        t.start = first ? NULL : t.c;
        if (columns == PANEL) {
            t.ldb = PANEL;
            tile_run(t, n, 2);
        } else {
            t.ldb = LANES;
            tile_run(t, n, 1);
        }
    }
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
