/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the pixels of a block of positions.  Private to the files of
 * igemm.h. */
#ifndef EBSP_NN_CPU_CONV_IGEMM_PIXELS_H
#define EBSP_NN_CPU_CONV_IGEMM_PIXELS_H

#include "nn/cpu/conv/igemm.h"
#include "nn/cpu/sizes.h"

/* The positions first .. first + n - 1 of a phase, counted through all images,
 * and the offsets of their pixels as in struct panel. */
struct pixel_block {
    size_t first, n;
    uint32_t out[PIXEL_DEPTH];
    uint32_t in[IGEMM_MAX_TAPS][PIXEL_DEPTH]; /* for each tap of the phase */
};

/* A division of the range from `first` to `end` into parts of equal length. */
struct parts {
    size_t first, end, length;
};

/* The parts are as few as `most` allows, and their length is a multiple of
 * `unit`, as `most` must be. */
static inline struct parts
parts_of(size_t first, size_t n, size_t most, size_t unit)
{
    return (struct parts){first, first + n,
                          n > 0 ? even_part(n, most, unit) : most};
}

/* The length of the part that begins at i; 0 behind the last one. */
static inline size_t
part_at(struct parts p, size_t i)
{
    return i < p.end ? min_size(p.length, p.end - i) : 0;
}

static inline size_t
count_positions(const struct igemm *c, const struct igemm_phase *phase)
{
    return c->n * phase->size[0] * phase->size[1];
}

void igemm_find_pixels(const struct igemm *c, const struct igemm_phase *phase,
                       size_t first, size_t n, struct pixel_block *b);

/* The offset of a channel in an image, in floats. */
static inline size_t
channel_at(const struct igemm_image *m, size_t channel)
{
    return channel / m->px.lanes * m->px.height * m->px.width * m->px.lanes +
           channel % m->px.lanes;
}

/* Panel i of the channels of the images at `at`, with n of their pixels. */
static inline struct panel
find_panel(const struct igemm *c, const struct igemm_image *m, const float *at,
           size_t i, const uint32_t *pixel, size_t n)
{
    return (struct panel){at + channel_at(m, i * c->simd->panel),
                          channel_at(m, c->simd->panel / 2), pixel, n};
}

/* A term is a panel of the input channels for one tap of the phase. */
static inline struct panel
find_term(const struct igemm *c, const float *x, const struct pixel_block *b,
          size_t term)
{
    const size_t panels = c->in.channels / c->simd->panel;

    return find_panel(c, &c->in, x, term % panels, b->in[term / panels], b->n);
}

#endif
