/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/conv/wino_tiles.h"

#include "nn/cpu/cache.h"
#include "nn/cpu/conv/wino_order.h"

#include <string.h>

/* A tile prefetches the pixels of the tile that is so many rows below it. */
#define ROWS_AHEAD 2
/* Exchanged filters are prefetched so many input channels ahead. */
#define FILTERS_AHEAD 8

/* ---- images ---- */

/* The offset of group g of image i, in floats. */
static size_t
group_at(const struct wino_image *m, size_t i, size_t g)
{
    size_t c = g * m->lanes;

    return i * m->floats +
           c / m->px.lanes * m->px.height * m->px.width * m->px.lanes +
           c % m->px.lanes;
}

/* Channels of group g that are in memory. */
static size_t
group_lanes(const struct wino_image *m, size_t g)
{
    size_t left = m->px.lanes - g * m->lanes % m->px.lanes;

    return min_size(left, m->lanes);
}

/* Goes through the tiles of one pair of groups. */
struct walk {
    size_t groups;
    struct wino_window window[2]; /* of each group */
    size_t at[2];                 /* offset of each group in the tile's image */
    size_t row, column;           /* of the tile */
};

/* Begins at tile t of a pair of `m`; `pad` as in struct wino, or NULL. */
static struct walk
walk_from(const struct wino *w, const struct wino_image *m, size_t t,
          size_t pair, const long *pad)
{
    const size_t tiles = w->tiles[0] * w->tiles[1];
    struct walk k = {.groups = pair_groups(m, pair),
                     .row = t % tiles / w->tiles[1],
                     .column = t % w->tiles[1]};

    for (size_t j = 0; j < k.groups; j++) {
        k.window[j] = (struct wino_window){
            .top = (long)k.row * w->edge - (pad ? pad[0] : 0),
            .left = (long)k.column * w->edge - (pad ? pad[1] : 0),
            .height = (long)m->px.height,
            .width = (long)m->px.width,
            .pixel = m->px.lanes,
            .n = group_lanes(m, 2 * pair + j)};
        k.at[j] = group_at(m, t / tiles, 2 * pair + j);
    }
    return k;
}

/* A tile has a little of several rows, in which a processor sees no stream to
 * read ahead.  So each tile prefetches its share of a later row of tiles, in
 * the order of memory. */
static inline __attribute__((always_inline)) void
walk_prefetch(const struct walk *k, const struct wino *w,
              const struct wino_image *m, const float *images)
{
    const size_t edge = (size_t)w->edge, pixel = m->px.lanes;
    const size_t step = pixel > CACHE_LINE ? pixel : CACHE_LINE;
    size_t row = k->row + ROWS_AHEAD, ahead = 0;

    for (; row >= w->tiles[0]; row -= w->tiles[0])
        ahead += m->floats;
    ahead += (row * m->px.width + k->column * edge) * edge * pixel;
    for (size_t j = 0; j < k->groups; j++)
        for (size_t i = 0; i < edge * edge * pixel; i += step)
            prefetch_for_transform(images, k->at[j] + ahead + i);
}

static inline void
walk_on(struct walk *k, const struct wino *w, const struct wino_image *m,
        const float *images)
{
    long down = 0, right = w->edge;

    walk_prefetch(k, w, m, images);
    if (++k->column == w->tiles[1]) {
        right -= (long)k->column * w->edge;
        k->column = 0;
        down = w->edge;
        if (++k->row == w->tiles[0]) {
            down -= (long)k->row * w->edge;
            k->row = 0;
            k->at[0] += m->floats;
            k->at[1] += m->floats;
        }
    }
    for (size_t j = 0; j < 2; j++) {
        k->window[j].top += down;
        k->window[j].left += right;
    }
}

/* The output channels of group g, without the padding of blocks. */
static size_t
count_outputs(const struct wino *w, size_t g)
{
    const size_t first = min_size(g * w->lanes, w->out.channels);

    return min_size(w->out.channels - first, w->lanes);
}

void
wino_from_input(const struct wino *w, const float *x, size_t pair,
                struct tiles t, struct spots to)
{
    struct walk k = walk_from(w, &w->in, t.first, pair, w->pad);

    for (size_t i = 0; i < t.n; i++, walk_on(&k, w, &w->in, x))
        for (size_t j = 0; j < k.groups; j++)
            w->kernels->from_input(&k.window[j], x + k.at[j],
                                   spots_from(to, i, j * w->lanes).at,
                                   to.stride);
}

void
wino_from_grad(const struct wino *w, const struct wino_image *m,
               const float *grad, size_t pair, struct tiles t, struct spots to)
{
    struct walk k = walk_from(w, m, t.first, pair, NULL);

    for (size_t i = 0; i < t.n; i++, walk_on(&k, w, m, grad))
        for (size_t j = 0; j < k.groups; j++)
            w->kernels->from_grad(&k.window[j], grad + k.at[j], w->edge,
                                  spots_from(to, i, j * w->lanes).at,
                                  to.stride);
}

void
wino_to_output(const struct wino *w, const struct pixel_output *out,
               size_t pair, struct tiles t, struct spots from)
{
    struct walk k = walk_from(w, &w->out, t.first, pair, NULL);
    struct pixel_output group = *out;
    float bias[2][WINO_MAX_LANES] = {{0}};

    for (size_t j = 0; out->bias && j < k.groups; j++)
        for (size_t i = 0; i < count_outputs(w, 2 * pair + j); i++)
            bias[j][i] = out->bias[(2 * pair + j) * w->lanes + i];
    for (size_t i = 0; i < t.n; i++, walk_on(&k, w, &w->out, out->y)) {
        for (size_t j = 0; j < k.groups; j++) {
            group.y = out->y + k.at[j];
            group.mask = out->mask ? out->mask + k.at[j] : NULL;
            group.bias = bias[j];
            w->kernels->to_output(&k.window[j], &group, w->edge,
                                  spots_from(from, i, j * w->lanes).at,
                                  from.stride);
        }
        if (out->mask)
            walk_prefetch(&k, w, &w->out, out->mask);
    }
}

void
wino_add_to_output(const struct wino *w, float *y, size_t pair, struct tiles t,
                   struct spots from)
{
    struct walk k = walk_from(w, &w->out, t.first, pair, w->pad);

    for (size_t i = 0; i < t.n; i++, walk_on(&k, w, &w->out, y))
        for (size_t j = 0; j < k.groups; j++)
            w->kernels->add_to_input(&k.window[j], y + k.at[j],
                                     spots_from(from, i, j * w->lanes).at,
                                     from.stride);
}

/* Sums the pixels of each image, then the images: errors of a long sum stay
 * small. */
void
wino_to_bias(const struct wino *w, const float *grad, size_t g, float *bias)
{
    const struct wino_image *m = &w->out;
    float sum[WINO_MAX_LANES] = {0};

    if (count_outputs(w, g) == 0)
        return;
    for (size_t i = 0; i < w->n; i++)
        w->kernels->add_pixels(grad + group_at(m, i, g), m->px.lanes,
                               group_lanes(m, g), m->px.height * m->px.width,
                               sum);
    memcpy(bias + g * w->lanes, sum, count_outputs(w, g) * sizeof sum[0]);
}

/* ---- filters ---- */

void
wino_from_filters(const struct wino *w, const float *filters, size_t panel,
                  size_t first, size_t n, struct spots to)
{
    const size_t area = (size_t)(w->taps * w->taps);
    /* The distances of the filters of neighbouring inputs and outputs. */
    const size_t input = w->is_exchanged ? w->out.channels * area : area;
    const size_t output = w->is_exchanged ? area : w->in.channels * area;
    /* As a convolution, the gradient of the input has rotated filters. */
    const bool is_flipped = w->is_exchanged && !wino_is_adjoint(w);

    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < pair_groups(&w->out, panel); j++) {
            const size_t g = 2 * panel + j, outputs = count_outputs(w, g);
            const size_t at = (first + i) * input + g * w->lanes * output;

            for (size_t k = 0; w->is_exchanged && k < outputs * area;
                 k += CACHE_LINE)
                prefetch(filters, at + FILTERS_AHEAD * input + k);
            w->kernels->from_filter(
                filters + (outputs ? at : 0), output, outputs, w->taps,
                is_flipped, to.at + i * to.row + j * w->lanes, to.stride);
        }
}

void
wino_to_filters(const struct wino *w, float *filters, size_t panel,
                size_t first, size_t n, struct spots from)
{
    const size_t area = (size_t)(w->taps * w->taps);
    const size_t output = w->in.channels * area;

    for (size_t j = 0; j < pair_groups(&w->out, panel); j++) {
        const size_t g = 2 * panel + j, outputs = count_outputs(w, g);

        for (size_t i = 0; outputs > 0 && i < n; i++)
            w->kernels->to_filter(
                filters + g * w->lanes * output + (first + i) * area, output,
                outputs, w->taps, from.at + i * from.row + j * w->lanes,
                from.stride);
    }
}
