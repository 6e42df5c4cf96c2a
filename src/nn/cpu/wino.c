/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/wino.h"

#include "nn/cpu/par.h"
#include "nn/cpu/wino_kernels.h"

#include <string.h>

/* Tiles of a block.  Transformed, it should stay in a near cache with its
 * products; but each block reads all filters, so more channels get more tiles.
 */
#define MIN_BLOCK ((size_t)24)
#define MAX_BLOCK ((size_t)48)
/* All threads synchronize twice for each chunk, so a chunk is larger than a
 * block. */
#define CHUNK_FLOATS ((size_t)192 * 1024)
#define MIN_CHUNK    ((size_t)96)
#define MAX_CHUNK    ((size_t)512)
/* Floats between the 36 matrices: at distances of a power of two they would
 * share cache lines. */
#define GAP  ((size_t)16)
#define LINE ((size_t)16) /* floats of a cache line */
/* A larger image would leave the cache before its turn. */
#define MAX_PREFETCH_FLOATS ((size_t)64 * 1024)

static size_t
min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t
clamp(size_t v, size_t low, size_t high)
{
    return v < low ? low : min_size(v, high);
}

/* Fewer channels would leave registers empty. */
#define MIN_CHANNELS 8

bool
wino_has_kernels(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
#else
    return false;
#endif
}

/* The kernels with the widest registers that the processor has and the channels
 * of both images fill: blocks of 8 are too short for 16 lanes.  With gcc 12's
 * address sanitizer, stack frames are aligned for 8 lanes only when it detects
 * uses after a return. */
static const struct wino_kernels *
find_kernels(const struct wino_image *a, const struct wino_image *b)
{
#if defined(__x86_64__) && !defined(__SANITIZE_ADDRESS__)
    if (__builtin_cpu_supports("avx512f") && a->px.lanes != 8 &&
        b->px.lanes != 8)
        return &wino_avx512;
#else
    (void)a;
    (void)b;
#endif
    return &wino_avx2;
}

bool
wino_fits(const struct dnn_layout *src, const struct dnn_layout *dst,
          const int64_t *kernel, const int64_t *stride, const int64_t *dilation,
          int64_t groups)
{
    struct dnn_pixels px;

    return wino_has_kernels() && kernel[0] == kernel[1] &&
           (kernel[0] == 3 || kernel[0] == 5) && stride[0] == 1 &&
           stride[1] == 1 && dilation[0] == 1 && dilation[1] == 1 &&
           groups == 1 && src->dim[1] >= MIN_CHANNELS &&
           dst->dim[1] >= MIN_CHANNELS && dnn_get_pixels(src, &px) &&
           dnn_get_pixels(dst, &px);
}

static void
set_image(struct wino_image *m, const struct dnn_layout *layout)
{
    (void)dnn_get_pixels(layout, &m->px);
    m->channels = (size_t)layout->dim[1];
    m->padded = (size_t)layout->padded[1];
    m->floats = m->px.units / (size_t)layout->dim[0] * m->px.height *
                m->px.width * m->px.lanes;
}

static void
set_lanes(struct wino_image *m, size_t lanes)
{
    m->lanes = lanes;
    m->groups = (m->padded + lanes - 1) / lanes;
}

/* Computes the members that follow from the others. */
static void
divide(struct wino *w)
{
    size_t edge = (size_t)w->edge, per_tile;

    w->tiles[0] = (w->out.px.height + edge - 1) / edge;
    w->tiles[1] = (w->out.px.width + edge - 1) / edge;
    w->n_tiles = w->n * w->tiles[0] * w->tiles[1];
    per_tile = WINO_SPOTS * w->lanes * (w->in.groups + w->out.groups);
    w->block = min_size(
        clamp((w->in.channels + w->out.channels) / 4, MIN_BLOCK, MAX_BLOCK),
        w->n_tiles);
    w->chunk = min_size(clamp(CHUNK_FLOATS / per_tile, MIN_CHUNK, MAX_CHUNK),
                        w->n_tiles);
    w->filter_floats =
        WINO_SPOTS * (w->in.channels * w->out.groups * w->lanes + GAP);
}

void
wino_init(struct wino *w, const struct dnn_layout *src,
          const struct dnn_layout *dst, int taps, const int64_t *pad,
          int threads)
{
    memset(w, 0, sizeof *w);
    w->n = (size_t)src->dim[0];
    set_image(&w->in, src);
    set_image(&w->out, dst);
    w->kernels = find_kernels(&w->in, &w->out);
    w->lanes = w->kernels->lanes;
    set_lanes(&w->in, w->lanes);
    set_lanes(&w->out, w->lanes);
    w->taps = taps;
    w->edge = WINO_EDGE + 1 - taps;
    w->pad[0] = (long)pad[0];
    w->pad[1] = (long)pad[1];
    w->threads = threads;
    divide(w);
}

void
wino_init_data(struct wino *d, const struct wino *w)
{
    *d = *w;
    d->in = w->out;
    d->out = w->in;
    d->pad[0] = w->taps - 1 - w->pad[0];
    d->pad[1] = w->taps - 1 - w->pad[1];
    divide(d);
}

/* ---- places ---- */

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

/* Goes through the tiles of one group of channels.  A tile has a little of
 * several rows, in which a processor sees no stream to read ahead.  So each
 * tile prefetches its share of the next image, in the order of memory. */
struct walk {
    struct wino_window window;
    size_t row, column; /* of the tile */
    /* in floats */
    size_t at;           /* offset of the group in the tile's image */
    size_t ahead, share; /* offset and length of what the tile prefetches */
};

/* Begins at tile t of group g of `m`; `pad` as in struct wino, or NULL. */
static struct walk
walk_from(const struct wino *w, const struct wino_image *m, size_t t, size_t g,
          const long *pad)
{
    size_t tiles = w->tiles[0] * w->tiles[1], image = t / tiles;
    size_t row = t % tiles / w->tiles[1], column = t % w->tiles[1];
    size_t share =
        m->floats > MAX_PREFETCH_FLOATS ? 0 : m->floats / m->groups / tiles;

    return (struct walk){
        .window = {.top = (long)row * w->edge - (pad ? pad[0] : 0),
                   .left = (long)column * w->edge - (pad ? pad[1] : 0),
                   .height = (long)m->px.height,
                   .width = (long)m->px.width,
                   .pixel = m->px.lanes,
                   .n = group_lanes(m, g)},
        .row = row,
        .column = column,
        .at = group_at(m, image, g),
        .ahead = (image + 1) * m->floats + (g * tiles + t % tiles) * share,
        .share = share};
}

static inline void
walk_on(struct walk *k, const struct wino *w, const struct wino_image *m,
        const float *images)
{
    size_t end = min_size(k->ahead + k->share, w->n * m->floats);

    for (size_t i = k->ahead; i < end; i += LINE)
        __builtin_prefetch(images + i, 0, 2);
    k->ahead += k->share;
    k->window.left += w->edge;
    if (++k->column < w->tiles[1])
        return;
    k->window.left -= (long)k->column * w->edge;
    k->column = 0;
    k->window.top += w->edge;
    if (++k->row < w->tiles[0])
        return;
    k->window.top -= (long)k->row * w->edge;
    k->row = 0;
    k->at += m->floats;
    k->ahead += m->floats - w->tiles[0] * w->tiles[1] * k->share;
}

static size_t
panel_columns(const struct wino_image *m, size_t panel)
{
    return min_size(2 * m->lanes, m->groups * m->lanes - panel * 2 * m->lanes);
}

static size_t
n_panels(const struct wino_image *m)
{
    return (m->groups + 1) / 2;
}

static size_t
filter_stride(const struct wino *w)
{
    return w->in.channels * w->out.groups * w->lanes + GAP;
}

/* The distance of the 36 matrices, in floats: `tiles` rows with the channels of
 * m. */
static size_t
spot_stride(const struct wino_image *m, size_t tiles)
{
    return tiles * m->groups * m->lanes + GAP;
}

/* ---- filters ---- */

struct filter_job {
    const struct wino *w;
    const float *from;
    float *plain;
    bool exchanged;
    float *to;
};

/* The offset of the transformed filters from input channel c to output group g.
 * A panel has (input channels, columns), where columns are the outputs of up to
 * two groups. */
#define PANEL_PLACE(w, c, g)                                                   \
    ((g) / 2 * 2 * (w)->lanes * (w)->in.channels +                             \
     (c)*panel_columns(&(w)->out, (g) / 2) + (g) % 2 * (w)->lanes)

static void
filter_groups(void *ctx, size_t begin, size_t end)
{
    const struct filter_job *j = ctx;
    const struct wino *w = j->w;
    const size_t area = (size_t)(w->taps * w->taps), c_in = w->in.channels;

    for (size_t g = begin; g < end; g++)
        for (size_t c = 0; c < c_in; c++) {
            size_t first = g * w->lanes, k_out = w->out.channels;
            size_t n = first < k_out ? min_size(k_out - first, w->lanes) : 0;
            size_t at = j->exchanged ? (c * k_out + first) * area
                                     : (first * c_in + c) * area;

            w->kernels->from_filter(
                j->from + at, (j->exchanged ? 1 : c_in) * area, n, w->taps,
                j->exchanged, j->to + PANEL_PLACE(w, c, g), filter_stride(w));
        }
}

void
wino_filters(const struct wino *w, const float *filter, bool exchanged,
             float *to)
{
    struct filter_job j = {
        .w = w, .from = filter, .exchanged = exchanged, .to = to};

    par_for(w->out.groups, 1, filter_groups, &j);
}

static void
plain_groups(void *ctx, size_t begin, size_t end)
{
    const struct filter_job *j = ctx;
    const struct wino *w = j->w;
    const size_t area = (size_t)(w->taps * w->taps), c_in = w->in.channels;

    for (size_t g = begin; g < end; g++)
        for (size_t c = 0; c < c_in; c++) {
            size_t first = g * w->lanes, k_out = w->out.channels;

            if (first >= k_out)
                break;
            w->kernels->to_filter(
                j->plain + (first * c_in + c) * area, c_in * area,
                min_size(k_out - first, w->lanes), w->taps,
                j->from + PANEL_PLACE(w, c, g), filter_stride(w));
        }
}

/* ---- the convolution ---- */

struct run_job {
    const struct wino *w;
    const float *x, *filters, *bias, *slope;
    float *y, *scratch;
};

static size_t
block_floats(const struct wino *w)
{
    return WINO_SPOTS *
           (spot_stride(&w->in, w->block) + spot_stride(&w->out, w->block));
}

size_t
wino_run_floats(const struct wino *w)
{
    return (size_t)w->threads * block_floats(w);
}

static void
transform_input(const struct wino *w, const float *x, size_t first, size_t n,
                float *to, size_t stride)
{
    size_t row = w->in.groups * w->lanes;

    for (size_t g = 0; g < w->in.groups; g++) {
        struct walk k = walk_from(w, &w->in, first, g, w->pad);

        for (size_t t = 0; t < n; t++, walk_on(&k, w, &w->in, x))
            w->kernels->from_input(&k.window, x + k.at,
                                   to + t * row + g * w->lanes, stride);
    }
}

static void
multiply(const struct wino *w, const float *v, size_t n, const float *filters,
         float *m)
{
    size_t in_row = w->in.groups * w->lanes;
    size_t out_row = w->out.groups * w->lanes;

    for (size_t spot = 0; spot < WINO_SPOTS; spot++)
        for (size_t p = 0; p < n_panels(&w->out); p++)
            w->kernels->product(
                v + spot * spot_stride(&w->in, w->block), in_row,
                filters + spot * filter_stride(w) +
                    p * 2 * w->lanes * w->in.channels,
                m + spot * spot_stride(&w->out, w->block) + p * 2 * w->lanes,
                out_row, n, w->in.channels, panel_columns(&w->out, p));
}

static void
transform_output(const struct run_job *j, size_t first, size_t n,
                 const float *m, size_t stride)
{
    const struct wino *w = j->w;
    size_t row = w->out.groups * w->lanes;

    for (size_t g = 0; g < w->out.groups; g++) {
        size_t c = g * w->lanes;
        struct walk k = walk_from(w, &w->out, first, g, NULL);
        float bias[WINO_MAX_LANES] = {0};

        if (j->bias && c < w->out.channels)
            memcpy(bias, j->bias + c,
                   min_size(w->out.channels - c, w->lanes) * sizeof bias[0]);
        for (size_t t = 0; t < n; t++, walk_on(&k, w, &w->out, j->y))
            w->kernels->to_output(&k.window, j->y + k.at, w->edge,
                                  m + t * row + c, stride, bias, j->slope);
    }
}

/* Thread t computes its share of the blocks in its part of the scratch
 * memory. */
static void
run_shares(void *ctx, size_t begin, size_t end)
{
    const struct run_job *j = ctx;
    const struct wino *w = j->w;
    size_t threads = (size_t)w->threads;
    size_t n_blocks = (w->n_tiles + w->block - 1) / w->block;

    for (size_t t = begin; t < end; t++) {
        float *v = j->scratch + t * block_floats(w);
        float *m = v + WINO_SPOTS * spot_stride(&w->in, w->block);

        for (size_t b = n_blocks * t / threads;
             b < n_blocks * (t + 1) / threads; b++) {
            size_t first = b * w->block;
            size_t n = min_size(w->block, w->n_tiles - first);

            transform_input(w, j->x, first, n, v,
                            spot_stride(&w->in, w->block));
            multiply(w, v, n, j->filters, m);
            transform_output(j, first, n, m, spot_stride(&w->out, w->block));
        }
    }
}

void
wino_run(const struct wino *w, const float *x, const float *filters,
         const float *bias, const float *slope, float *y, float *scratch)
{
    struct run_job j = {.w = w,
                        .x = x,
                        .filters = filters,
                        .bias = bias,
                        .slope = slope,
                        .y = y,
                        .scratch = scratch};

    par_for((size_t)w->threads, 1, run_shares, &j);
}

/* ---- gradients ---- */

/* Processes one chunk of tiles at a time: all threads transform it, then each
 * multiplies some of the matrices and adds them to the one common sum.  So the
 * order of the sum does not depend on the number of threads, and neither does
 * the memory. */
struct grad_job {
    const struct wino *w;
    const float *x, *g;
    float *v, *u; /* transformed input and gradient */
    float *sum;   /* in panels, like filters */
    float *bias;  /* gradient */
    size_t first, n;
};

size_t
wino_grad_floats(const struct wino *w)
{
    return WINO_SPOTS * (spot_stride(&w->in, w->chunk) +
                         spot_stride(&w->out, w->chunk)) +
           w->filter_floats;
}

static void
transform_both(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino *w = j->w;
    size_t row = w->out.groups * w->lanes;

    transform_input(w, j->x, j->first + begin, end - begin,
                    j->v + begin * w->in.groups * w->lanes,
                    spot_stride(&w->in, w->chunk));
    for (size_t g = 0; g < w->out.groups; g++) {
        struct walk k = walk_from(w, &w->out, j->first + begin, g, NULL);

        for (size_t t = begin; t < end; t++, walk_on(&k, w, &w->out, j->g))
            w->kernels->from_grad(&k.window, j->g + k.at, w->edge,
                                  j->u + t * row + g * w->lanes,
                                  spot_stride(&w->out, w->chunk));
    }
}

static void
multiply_spots(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino *w = j->w;

    for (size_t spot = begin; spot < end; spot++)
        for (size_t p = 0; p < n_panels(&w->out); p++)
            w->kernels->product_add(
                j->v + spot * spot_stride(&w->in, w->chunk),
                w->in.groups * w->lanes,
                j->u + spot * spot_stride(&w->out, w->chunk) + p * 2 * w->lanes,
                w->out.groups * w->lanes,
                j->sum + spot * filter_stride(w) +
                    p * 2 * w->lanes * w->in.channels,
                w->in.channels, j->n, panel_columns(&w->out, p), j->first == 0);
}

/* Sums the pixels of each image, then the images: errors of a long sum stay
 * small. */
static void
bias_groups(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino_image *m = &j->w->out;

    for (size_t g = begin; g < end; g++) {
        float sum[WINO_MAX_LANES] = {0};

        if (g * m->lanes >= m->channels)
            break;
        for (size_t i = 0; i < j->w->n; i++)
            j->w->kernels->add_pixels(j->g + group_at(m, i, g), m->px.lanes,
                                      group_lanes(m, g),
                                      m->px.height * m->px.width, sum);
        memcpy(j->bias + g * m->lanes, sum,
               min_size(m->channels - g * m->lanes, m->lanes) * sizeof sum[0]);
    }
}

void
wino_filter_grad(const struct wino *w, const float *x, const float *g,
                 float *to_filter, float *to_bias, float *scratch)
{
    struct grad_job j = {.w = w, .x = x, .g = g, .bias = to_bias};
    struct filter_job f = {.w = w, .plain = to_filter};

    j.v = scratch;
    j.u = j.v + WINO_SPOTS * spot_stride(&w->in, w->chunk);
    j.sum = j.u + WINO_SPOTS * spot_stride(&w->out, w->chunk);
    for (; j.first < w->n_tiles; j.first += w->chunk) {
        j.n = min_size(w->chunk, w->n_tiles - j.first);
        par_for(j.n, 8, transform_both, &j);
        par_for(WINO_SPOTS, 1, multiply_spots, &j);
    }
    f.from = j.sum;
    par_for(w->out.groups, 1, plain_groups, &f);
    if (to_bias)
        par_for(w->out.groups, 1, bias_groups, &j);
}
