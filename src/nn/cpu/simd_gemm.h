/* SPDX-License-Identifier: Apache-2.0 */
/* The matrix product of simd.h, in the tiles of tile.h.
 *
 * A block of b is copied into panels of PANEL columns, which stream from the
 * second-level cache while ROWS rows of a stay in the first (after Goto and van
 * de Geijn, "Anatomy of high-performance matrix multiplication", 2008).  A
 * single row of a uses each number of b once, so it reads b in place.  The
 * rows of a block are too short for the processor to read ahead by itself. */
#ifndef EBSP_NN_CPU_SIMD_GEMM_H
#define EBSP_NN_CPU_SIMD_GEMM_H

#include "nn/cpu/cache.h"
#include "nn/cpu/simd.h"
#include "nn/cpu/sizes.h"
#include "nn/cpu/tile.h"

#include <assert.h>

/* The rows of a that are copied at a time. */
#define BAND (GEMM_BLOCK_A / GEMM_DEPTH / ROWS * ROWS)
/* The lines of b that a single row reads at a time. */
#define STREAMS 8
/* a is read in place if its columns are at most so many floats apart. */
#define NEAR 32
/* Tiles of more rows read a copy whose rows are a constant distance apart, as
 * struct tile asks. */
#define ROWS_IN_PLACE 6
#define ROW_OF_COPY   CACHE_ROW(GEMM_DEPTH)

typedef float quad __attribute__((vector_size(16)));

/* ---- copies ---- */

/* Transposes 4 x 4 numbers, whose rows are ld floats apart, into a panel. */
LANES_INLINE void
transpose(float *to, const float *from, size_t ld)
{
    quad x[4], y[4];

    LANES_UNROLL
    for (size_t i = 0; i < 4; i++)
        memcpy(&x[i], from + i * ld, sizeof x[i]);
    LANES_UNROLL
    for (size_t i = 0; i < 4; i += 2) {
        y[i] = __builtin_shufflevector(x[i], x[i + 1], 0, 4, 1, 5);
        y[i + 1] = __builtin_shufflevector(x[i], x[i + 1], 2, 6, 3, 7);
    }
    LANES_UNROLL
    for (size_t i = 0; i < 2; i++) {
        x[2 * i] = __builtin_shufflevector(y[i], y[i + 2], 0, 1, 4, 5);
        x[2 * i + 1] = __builtin_shufflevector(y[i], y[i + 2], 2, 3, 6, 7);
    }
    LANES_UNROLL
    for (size_t i = 0; i < 4; i++)
        memcpy(to + i * PANEL, &x[i], sizeof x[i]);
}

/* Copies the first `width` columns of b (depth, width) into one panel, from row
 * `first` on, number by number.  The panel's other columns become zero. */
LANES_INLINE void
copy_edge(float *to, struct matrix b, size_t first, size_t depth, size_t width)
{
    for (size_t k = first; k < depth; k++)
        for (size_t j = 0; j < PANEL; j++)
            to[k * PANEL + j] = j < width ? b.at[k * b.row + j * b.column] : 0;
}

/* Copies b (depth, width) into panels (depth, PANEL). */
LANES_CODE static inline void
copy_b(float *to, struct matrix b, size_t depth, size_t width)
{
    const size_t whole = width / PANEL * PANEL;

    for (size_t k = 0; b.column == 1 && k < depth; k += STREAMS)
        for (size_t j = 0; j < whole; j += PANEL)
            for (size_t i = k; i < min_size(k + STREAMS, depth); i++) {
                const float *from = b.at + i * b.row + j;
                float *row = to + j * depth + i * PANEL;

                prefetch(from, STREAMS * b.row);
                lanes_store(row, lanes_load(from));
                lanes_store(row + LANES, lanes_load(from + LANES));
            }
    for (size_t j = 0; b.column != 1 && j < whole; j += PANEL) {
        const struct matrix from = {b.at + j * b.column, 1, b.column};

        for (size_t i = 0; i < PANEL; i += 4)
            for (size_t k = 0; k + 4 <= depth; k += 4)
                transpose(to + j * depth + k * PANEL + i,
                          from.at + i * b.column + k, b.column);
        copy_edge(to + j * depth, from, depth / 4 * 4, depth, PANEL);
    }
    if (whole < width) {
        b.at += whole * b.column;
        copy_edge(to + whole * depth, b, 0, depth, width - whole);
    }
}

/* Copies a (rows, depth), whose columns are contiguous, into tiles (depth,
 * ROWS). */
LANES_CODE static inline void
copy_a(float *to, struct matrix a, size_t rows, size_t depth)
{
    const size_t whole = rows / ROWS * ROWS;

    for (size_t k = 0; k < depth; k++) {
        const float *from = a.at + k * a.column;

        for (size_t r = 0; r < rows + CACHE_LINE; r += CACHE_LINE)
            prefetch(from, STREAMS * a.column + r);
        for (size_t r = 0; r < whole; r += ROWS)
            memcpy(to + r * depth + k * ROWS, from + r, ROWS * sizeof *to);
        for (size_t r = whole; r < rows; r++)
            to[whole * depth + k * ROWS + r - whole] = from[r];
    }
}

/* Copies the rows of a tile, which are contiguous, and prefetches the next. */
LANES_INLINE void
copy_rows(float *to, const struct tile *t, size_t rows)
{
    for (size_t r = 0; r < rows; r++)
        for (size_t k = 0; k < t->depth; k += LANES) {
            prefetch_far(t->a, (r + rows) * t->row + k);
            lanes_store(to + r * ROW_OF_COPY + k,
                        lanes_get(t->a + r * t->row, k, t->depth));
        }
}

/* ---- several rows ---- */

/* A tile with fewer columns than a panel is computed in a copy. */
LANES_CODE static inline void
run_edge(const struct tile *edge, size_t rows, size_t width)
{
    float copy[ROWS][PANEL] = {{0}};
    struct tile t = *edge;

    for (size_t r = 0; t.start && r < rows; r++)
        memcpy(copy[r], t.start + r * t.ld_start, width * sizeof(float));
    t.start = t.c = copy[0];
    t.ld_start = t.ldc = t.ldb = PANEL;
    if (width > LANES)
        tile_run(t, rows, 2);
    else
        tile_run(t, rows, 1);
    for (size_t r = 0; r < rows; r++)
        memcpy(edge->c + r * edge->ldc, copy[r], width * sizeof(float));
}

/* Computes the tiles of up to ROWS rows, with all panels of t.b.  Each of them
 * prefetches `part` more floats of the next rows of a. */
LANES_INLINE void
run_tiles(struct tile t, size_t rows, size_t width, size_t part)
{
    size_t fetched = 0;

    for (size_t due = part; width >= PANEL; width -= PANEL, due += part) {
        for (size_t r = 0; r < rows; r++)
            prefetch(t.c, r * t.ldc + 2 * PANEL - 1);
        for (; fetched < due; fetched += CACHE_LINE)
            for (size_t r = rows; r < rows + ROWS; r++)
                prefetch(t.a, r * t.row + fetched);
        tile_run(t, rows, 2);
        t.b += t.depth * PANEL;
        t.c += PANEL;
        if (t.start)
            t.start += PANEL;
    }
    if (width > 0) {
        const struct tile edge = t;

        run_edge(&edge, rows, width);
    }
}

/* The tile at row i of a product whose b is in panels at `scratch`. */
LANES_INLINE struct tile
tile_at(const struct gemm *g, size_t i, const float *scratch)
{
    return (struct tile){.a = g->a.at + i * g->a.row,
                         .b = scratch,
                         .start = g->start ? g->start + i * g->ld_start : NULL,
                         .c = g->c + i * g->ldc,
                         .row = g->a.row,
                         .deep = g->a.column,
                         .ldb = PANEL,
                         .ldc = g->ldc,
                         .ld_start = g->ld_start,
                         .depth = g->k};
}

LANES_INLINE void
run_in_place(const struct gemm *g, const float *panels)
{
    const size_t part = g->a.row > 1 ? g->k * PANEL / g->n : 0;

    for (size_t i = 0, n; i < g->m; i += n) {
        struct tile t = tile_at(g, i, panels);

        if (ROWS > ROWS_IN_PLACE) {
            assert(t.row == 1); /* contiguous rows go to run_by_rows */
            t.row = 1;          /* a constant also under NDEBUG */
        }
        n = tile_rows(g->m, i);
        run_tiles(t, n, g->n, part);
    }
}

LANES_INLINE void
run_by_rows(const struct gemm *g, const float *panels, float *copy)
{
    for (size_t i = 0, n; i < g->m; i += n) {
        struct tile t = tile_at(g, i, panels);

        n = tile_rows(g->m, i);
        copy_rows(copy, &t, n);
        t.a = copy;
        t.row = ROW_OF_COPY;
        t.deep = 1;
        run_tiles(t, n, g->n, 0);
    }
}

LANES_INLINE void
run_by_bands(const struct gemm *g, const float *panels, float *band)
{
    for (size_t i = 0; i < g->m; i += ROWS) {
        struct tile t = tile_at(g, i, panels);

        if (i % BAND == 0)
            copy_a(band, (struct matrix){t.a, 1, g->a.column},
                   min_size(BAND, g->m - i), g->k);
        t.a = band + i % BAND * g->k;
        t.row = 1;
        t.deep = ROWS;
        run_tiles(t, min_size(ROWS, g->m - i), g->n, 0);
    }
}

/* A product whose b fits into one block.  */
LANES_CODE static inline void
run_block(const struct gemm *g, float *scratch)
{
    copy_b(scratch, g->b, g->k, g->n);
    if (g->a.column > NEAR)
        run_by_bands(g, scratch, scratch + GEMM_BLOCK_B);
    else if (ROWS > ROWS_IN_PLACE && g->a.column == 1)
        run_by_rows(g, scratch, scratch + GEMM_BLOCK_B);
    else
        run_in_place(g, scratch);
}

/* ---- a single row ---- */

/* c[j] += a . (column j of b), for `count` contiguous columns. */
LANES_INLINE void
add_dots(const struct gemm *g, size_t j, size_t count)
{
    const float *b = g->b.at + j * g->b.column;
    lanes sum[STREAMS] = {{0}};

    for (size_t k = 0; k < g->k; k += LANES) {
        const lanes x = lanes_get(g->a.at, k, g->k);

        LANES_UNROLL
        for (size_t i = 0; i < count; i++)
            sum[i] =
                lanes_fma(x, lanes_get(b + i * g->b.column, k, g->k), sum[i]);
    }
    LANES_UNROLL
    for (size_t i = 0; i < count; i++)
        g->c[j + i] += lanes_total(sum[i]);
}

/* c += a[k] * (row k of b), for `count` contiguous rows. */
LANES_INLINE void
add_rows(const struct gemm *g, size_t k, size_t count)
{
    const float *b = g->b.at + k * g->b.row;
    lanes x[STREAMS];

    LANES_UNROLL
    for (size_t i = 0; i < count; i++)
        x[i] = lanes_all(g->a.at[k + i]);
    for (size_t j = 0; j < g->n; j += LANES) {
        lanes sum = lanes_get(g->c, j, g->n);

        LANES_UNROLL
        for (size_t i = 0; i < count; i++)
            sum = lanes_fma(x[i], lanes_get(b + i * g->b.row, j, g->n), sum);
        lanes_put(g->c, j, g->n, sum);
    }
}

LANES_CODE static inline void
run_row(struct gemm g)
{
    size_t i = 0;

    for (size_t j = 0; j < g.n; j++)
        g.c[j] = g.start ? g.start[j] : 0;
    if (g.b.column == 1) {
        for (; i + STREAMS <= g.k; i += STREAMS)
            add_rows(&g, i, STREAMS);
        for (; i < g.k; i++)
            add_rows(&g, i, 1);
    } else {
        for (; i + STREAMS <= g.n; i += STREAMS)
            add_dots(&g, i, STREAMS);
        for (; i < g.n; i++)
            add_dots(&g, i, 1);
    }
}

/* ---- all ---- */

LANES_CODE static inline void
gemm(const struct gemm *g, float *scratch)
{
    const size_t depth = even_part(g->k, GEMM_DEPTH, 4);
    const size_t width = even_part(g->n, GEMM_BLOCK_B / depth, PANEL);

    if (g->m == 1 && g->a.column == 1) {
        run_row(*g);
        return;
    }
    for (size_t j = 0; j < g->n; j += width)
        for (size_t k = 0; k < g->k; k += depth) {
            struct gemm block = *g;

            block.n = min_size(width, g->n - j);
            block.k = min_size(depth, g->k - k);
            block.a.at += k * g->a.column;
            block.b.at += k * g->b.row + j * g->b.column;
            block.c += j;
            if (k > 0) {
                block.start = block.c;
                block.ld_start = block.ldc;
            } else if (g->start) {
                block.start += j;
            }
            run_block(&block, scratch);
        }
}

#endif
