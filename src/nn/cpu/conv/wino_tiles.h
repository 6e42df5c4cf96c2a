/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the transforms of wino_kernels.h to images and filters, for a few
 * channels at a time.  Private to the files of wino.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_TILES_H
#define EBSP_NN_CPU_CONV_WINO_TILES_H

#include "nn/cpu/conv/wino.h"
#include "nn/cpu/conv/wino_kernels.h"
#include "nn/cpu/sizes.h"

/* Floats between the 36 matrices: at distances of a power of two they would
 * share cache lines. */
#define WINO_GAP ((size_t)16)

/* Transformed data: 36 matrices that are `stride` floats apart.  Their rows,
 * which are tiles or input channels, are `row` floats apart. */
struct spots {
    float *at;
    size_t row, stride;
};

/* The tiles first .. first + n - 1, counted through all images. */
struct tiles {
    size_t first, n;
};

static inline struct spots
spots_new(float *at, size_t rows, size_t row)
{
    return (struct spots){at, row, rows * row + WINO_GAP};
}

static inline size_t
spots_floats(size_t rows, size_t row)
{
    return WINO_SPOTS * (rows * row + WINO_GAP);
}

/* The part of all matrices that begins at this row and column. */
static inline struct spots
spots_from(struct spots s, size_t row, size_t column)
{
    s.at += row * s.row + column;
    return s;
}

/* A pair is two groups of channels, or the last single one.  It fills whole
 * cache lines of the matrices.  A pair of the output is a panel of products. */
static inline size_t
count_pairs(const struct wino_image *m)
{
    return (m->groups + 1) / 2;
}

static inline size_t
pair_groups(const struct wino_image *m, size_t pair)
{
    return min_size(2, m->groups - 2 * pair);
}

/* Transformed tiles are cut into strips of channels, each with 36 matrices of
 * its own, so that a product reads memory that is contiguous.  The strips of
 * the input have SLICE channels, and those of the output a pair. */
struct strips {
    float *at;
    size_t tiles;
    size_t width, channels; /* of a full strip, and of all */
};

static inline struct strips
strips_of_input(const struct wino *w, float *at, size_t tiles)
{
    return (struct strips){at, tiles, SLICE, w->in.groups * w->lanes};
}

static inline struct strips
strips_of_output(const struct wino *w, float *at, size_t tiles)
{
    return (struct strips){at, tiles, 2 * w->lanes, w->out.groups * w->lanes};
}

static inline size_t
strips_floats(struct strips s)
{
    return s.channels / s.width * spots_floats(s.tiles, s.width) +
           spots_floats(s.tiles, s.channels % s.width);
}

/* The matrices from channel c to the end of its strip. */
static inline struct spots
strips_find(struct strips s, size_t c)
{
    /* The width is a power of two, and each small product comes here. */
    const size_t strip = c >> __builtin_ctzl(s.width), first = strip * s.width;

    return spots_new(s.at + strip * spots_floats(s.tiles, s.width) + c - first,
                     s.tiles, min_size(s.width, s.channels - first));
}

/* These transform a pair of the input, of a gradient with the layout m, and of
 * the output.  The spots have a row for each of the tiles. */
void wino_from_input(const struct wino *w, const float *x, size_t pair,
                     struct tiles t, struct spots to);
void wino_from_grad(const struct wino *w, const struct wino_image *m,
                    const float *grad, size_t pair, struct tiles t,
                    struct spots to);
void wino_to_output(const struct wino *w, const struct pixel_output *out,
                    size_t pair, struct tiles t, struct spots from);
/* Adds the overlapping tiles of wino_adjoint to a pair of its output. */
void wino_add_to_output(const struct wino *w, float *y, size_t pair,
                        struct tiles t, struct spots from);

/* These transform the filters from the input channels first .. first + n - 1 to
 * a panel.  The spots have a row for each of these channels. */
void wino_from_filters(const struct wino *w, const float *filters, size_t panel,
                       size_t first, size_t n, struct spots to);
void wino_to_filters(const struct wino *w, float *filters, size_t panel,
                     size_t first, size_t n, struct spots from);

/* Sums group g of the output's gradient into its part of `bias`. */
void wino_to_bias(const struct wino *w, const float *grad, size_t g,
                  float *bias);

#endif
