/* SPDX-License-Identifier: Apache-2.0 */
/* The loops of simd.h for the convolutions of igemm.h and stem.h, in the tiles
 * of tile.h. */
#ifndef EBSP_NN_CPU_SIMD_PIXELS_H
#define EBSP_NN_CPU_SIMD_PIXELS_H

#include "nn/cpu/cache.h"
#include "nn/cpu/simd.h"
#include "nn/cpu/sizes.h"
#include "nn/cpu/store_pixel.h"
#include "nn/cpu/tile.h"

/* ---- copies ---- */

LANES_CODE static inline void
copy_pixels(float *to, size_t ld, const struct panel *from)
{
    const struct panel p = *from;

    for (size_t i = 0; i < p.n; i++, to += ld) {
        lanes first = {0}, second = {0};

        if (p.pixel[i] != NO_PIXEL) {
            first = lanes_load(p.at + p.pixel[i]);
            second = lanes_load(p.at + p.second + p.pixel[i]);
        }
        lanes_store(to, first);
        lanes_store(to + LANES, second);
    }
}

LANES_CODE static inline void
gather_panel(float *to, struct matrix b, size_t depth)
{
    for (size_t j = 0; j < PANEL; j += LANES)
        for (size_t k = 0; k < depth; k++)
            lanes_store(
                to + k * PANEL + j,
                lanes_gather(b.at + k * b.row + j * b.column, b.column, LANES));
}

/* Prefetches the pixels of a panel from `first` up to `end`. */
LANES_INLINE void
fetch_pixels(const struct panel *p, size_t first, size_t end)
{
    for (size_t i = first; i < min_size(end, p->n); i++)
        if (p->pixel[i] != NO_PIXEL) {
            prefetch_far(p->at, p->pixel[i]);
            prefetch_far(p->at, p->second + p->pixel[i]);
        }
}

/* ---- products whose rows are pixels ---- */

/* `rows` is a constant after inlining. */
LANES_INLINE void
pixel_tile(const struct pixel_product *p, size_t first, size_t rows)
{
    const struct pixel_output out = p->out;
    const uint32_t *pixel = p->pixel + first;
    const size_t second = p->second;
    lanes sum[ROWS][2];

    tile_multiply((struct tile){.a = p->a + first * PIXEL_ROW,
                                .b = p->b,
                                .start = out.bias,
                                .row = PIXEL_ROW,
                                .deep = 1,
                                .ldb = PANEL,
                                .depth = p->depth},
                  rows, 2, sum);
    LANES_UNROLL
    for (size_t r = 0; r < rows; r++) {
        const size_t at = pixel[r];

        store_pixel(&out, at, LANES, sum[r][0]);
        store_pixel(&out, at + second, LANES, sum[r][1]);
    }
}

LANES_CODE static inline void
multiply_pixels(const struct pixel_product *p)
{
    const struct panel y = {p->out.y, p->second, p->pixel, p->n};
    const struct panel mask = {p->out.mask, p->second, p->pixel, p->n};
    /* Each tile fetches a part of the next panel of b. */
    const size_t part = p->depth * PANEL * ROWS / p->n;
    size_t fetched = 0;

    for (size_t r = 0, due = part, n; r < p->n; r += n, due += part) {
        n = tile_rows(p->n, r);
        fetch_pixels(&y, r, r + n);
        if (mask.at)
            fetch_pixels(&mask, r, r + n);
        for (size_t i = 0; i < p->n_ahead; i++)
            fetch_pixels(&p->ahead[i], r, r + n);
        for (; fetched < due; fetched += CACHE_LINE)
            prefetch_far(p->b, p->ld_b + fetched);
        TILE_SWITCH(n, pixel_tile, p, r)
    }
}

/* ---- products that sum over pixels ---- */

/* `rows` is a constant after inlining. */
LANES_INLINE void
panel_tile(const struct panel_product *p, size_t first, size_t rows)
{
    const struct pixel_output out = {.y = p->c + first * p->ldc,
                                     .is_added = p->is_added};
    const size_t ldc = p->ldc;
    lanes sum[ROWS][2];

    LANES_UNROLL
    for (size_t r = 0; r < rows; r++) {
        prefetch(out.y, r * ldc);
        prefetch(out.y, r * ldc + PANEL - 1);
    }
    tile_multiply((struct tile){.a = p->a + first,
                                .b = p->b,
                                .row = 1,
                                .deep = PANEL,
                                .ldb = PANEL,
                                .depth = p->depth},
                  rows, 2, sum);
    LANES_UNROLL
    for (size_t r = 0; r < rows; r++) {
        store_pixel(&out, r * ldc, LANES, sum[r][0]);
        store_pixel(&out, r * ldc + LANES, LANES, sum[r][1]);
    }
}

LANES_CODE static inline void
multiply_panels(const struct panel_product *p)
{
    LANES_UNROLL
    for (size_t i = 0; i < TILES_PER_PANEL; i++) {
        const size_t first = PANEL * i / TILES_PER_PANEL;

        fetch_pixels(&p->ahead, p->ahead.n * i / TILES_PER_PANEL,
                     p->ahead.n * (i + 1) / TILES_PER_PANEL);
        panel_tile(p, first, PANEL * (i + 1) / TILES_PER_PANEL - first);
    }
}

/* `wide` and `rows` are constants after inlining. */
LANES_INLINE void
band_tile(struct band_product p, size_t first, size_t wide, size_t rows)
{
    lanes sum[ROWS][2] = {{{0}}};

    for (size_t y = 0, at = 0; y < p.height; y++) {
        const float *a = p.a + y * p.a_down + first;

        for (size_t x = 0; x < p.width; x++, at += p.b_right)
            tile_add_term(a + x * p.a_right, 1, lanes_load(p.b[0] + at),
                          lanes_load(p.b[wide - 1] + at), rows, wide, sum);
    }
    LANES_UNROLL
    for (size_t i = 0; i < rows * wide; i++) {
        float *c = p.c + (first + i / wide) * p.ldc + i % wide * LANES;
        const lanes old = lanes_load(c);

        lanes_store(c, lanes_pick(lanes_first(p.skipped), old,
                                  old + sum[i / wide][i % wide]));
    }
}

LANES_CODE static inline void
multiply_band(const struct band_product *p)
{
    for (size_t r = 0, n; r < p->rows; r += n) {
        n = tile_rows(p->rows, r);
        if (p->wide == 2) {
            TILE_SWITCH(n, band_tile, *p, r, 2)
        } else {
            TILE_SWITCH(n, band_tile, *p, r, 1)
        }
    }
}

#endif
