/* SPDX-License-Identifier: Apache-2.0 */
/* The order for many tiles: all filters are transformed at once, and the tiles
 * pass by them in blocks. */
#include "base/vec.h"
#include "nn/cpu/conv/wino_order.h"
#include "nn/cpu/conv/wino_tiles.h"
#include "nn/cpu/par.h"

#include <string.h>

/* Tiles of a block.  Transformed, it should stay in a near cache with its
 * products; but each block reads all filters, so more channels get more tiles.
 */
#define MIN_BLOCK ((size_t)24)
#define MAX_BLOCK ((size_t)48)
/* Threads that share a chunk synchronize twice for it, so a chunk is larger
 * than a block. */
#define CHUNK_FLOATS ((size_t)192 * 1024)
#define MIN_CHUNK    ((size_t)96)
#define MAX_CHUNK    ((size_t)512)
/* The gradient of at most so many filters is summed in so many parts. */
#define FEW_FILTERS ((size_t)64 * 64)
#define PARTS       ((size_t)4)

static size_t
clamp(size_t v, size_t low, size_t high)
{
    return v < low ? low : min_size(v, high);
}

/* The floats of a transformed tile in one of the 36 matrices. */
static size_t
row_of(const struct wino_image *m)
{
    return m->groups * m->lanes;
}

/* ---- filters ---- */

static size_t
filter_floats(const struct wino *w)
{
    return spots_floats(w->in.channels, row_of(&w->out));
}

/* Each matrix of the transformed filters has one panel after the other. */
static struct spots
find_panel(const struct wino *w, float *filters, size_t panel)
{
    struct spots s = spots_new(filters, w->in.channels, row_of(&w->out));

    s.at += panel * 2 * w->lanes * w->in.channels;
    s.row = pair_groups(&w->out, panel) * w->lanes;
    return s;
}

/* ---- the convolution ---- */

struct run_job {
    const struct wino *w;
    const float *x, *filters;
    const struct pixel_output *out;
    float *transformed; /* filters */
    float *blocks;      /* one for each thread */
};

static size_t
block_tiles(const struct wino *w)
{
    return min_size(
        clamp((w->in.channels + w->out.channels) / 4, MIN_BLOCK, MAX_BLOCK),
        w->n_tiles);
}

static size_t
both_floats(const struct wino *w, size_t tiles)
{
    return strips_floats(strips_of_input(w, NULL, tiles)) +
           strips_floats(strips_of_output(w, NULL, tiles));
}

static size_t
run_floats(const struct wino *w)
{
    return filter_floats(w) +
           (size_t)w->threads * both_floats(w, block_tiles(w));
}

static void
transform_filters(void *ctx, size_t begin, size_t end)
{
    const struct run_job *j = ctx;

    for (size_t p = begin; p < end; p++)
        wino_from_filters(j->w, j->filters, p, 0, j->w->in.channels,
                          find_panel(j->w, j->transformed, p));
}

static void
multiply_block(const struct run_job *j, struct tiles t, struct strips v,
               struct strips m)
{
    const struct wino *w = j->w;

    for (size_t s = 0; s < WINO_SPOTS; s++)
        for (size_t p = 0; p < count_pairs(&w->out); p++) {
            const struct spots u = find_panel(w, j->transformed, p);
            const struct spots to = strips_find(m, p * 2 * w->lanes);

            for (size_t c = 0; c < w->in.channels; c += SLICE) {
                const struct spots a = strips_find(v, c);

                w->kernels->product(
                    a.at + s * a.stride, a.row, u.at + s * u.stride + c * u.row,
                    to.at + s * to.stride, to.row, t.n,
                    min_size(SLICE, w->in.channels - c), u.row, c == 0);
            }
        }
}

/* Transforms a block of tiles into v, multiplies it into m, and transforms that
 * into the output. */
static void
run_block(const struct run_job *j, struct tiles t, struct strips v,
          struct strips m)
{
    const struct wino *w = j->w;

    for (size_t p = 0; p < count_pairs(&w->in); p++) {
        const struct spots to = strips_find(v, p * 2 * w->lanes);

        if (wino_is_adjoint(w))
            wino_from_grad(w, &w->in, j->x, p, t, to);
        else
            wino_from_input(w, j->x, p, t, to);
    }
    multiply_block(j, t, v, m);
    for (size_t p = 0; p < count_pairs(&w->out); p++) {
        const struct spots from = strips_find(m, p * 2 * w->lanes);

        if (wino_is_adjoint(w))
            wino_add_to_output(w, j->out->y, p, t, from);
        else
            wino_to_output(w, j->out, p, t, from);
    }
}

/* In the adjoint order the tiles of an image overlap and are added up, so each
 * thread takes whole images. */
static void
run_share(void *ctx, size_t thread, size_t threads)
{
    const struct run_job *j = ctx;
    const struct wino *w = j->w;
    const size_t block = block_tiles(w), image = w->tiles[0] * w->tiles[1];
    const struct strips v =
        strips_of_input(w, j->blocks + thread * both_floats(w, block), block);
    const struct strips m = strips_of_output(w, v.at + strips_floats(v), block);
    struct tiles t;
    size_t left = par_share(w->n_tiles, wino_is_adjoint(w) ? image : block,
                            thread, threads, &t.first);

    if (wino_is_adjoint(w))
        memset(j->out->y + t.first / image * w->out.floats, 0,
               left / image * w->out.floats * sizeof(float));
    for (; left > 0; left -= t.n, t.first += t.n) {
        t.n = min_size(block, left);
        run_block(j, t, v, m);
    }
}

static void
run(const struct wino *w, const float *x, const float *filters,
    const struct pixel_output *out, float *scratch)
{
    struct run_job j = {w,   x,       filters,
                        out, scratch, scratch + filter_floats(w)};

    par_for(count_pairs(&w->out), 1, transform_filters, &j);
    par_each(run_share, &j);
}

/* ---- the gradient of the filters ---- */

/* The tiles are divided into parts, each with a sum of its own, and a part is
 * transformed and multiplied chunk by chunk.  The parts depend only on the
 * shape, so the bits do not depend on the number of threads.
 *
 * Where the parts divide evenly, each thread takes some of them.  Otherwise all
 * threads work on every chunk, and each reads what the others have transformed.
 * With few filters that takes longer than the products. */
struct grad_job {
    const struct wino *w;
    const float *x, *g;
    float *to_filters;
    float *sum;         /* in panels, like transformed filters */
    struct strips v, u; /* transformed input and gradient */
    struct tiles chunk;
    bool is_first; /* chunk of its part */
};

static size_t
count_parts(const struct wino *w)
{
    return w->in.channels * w->out.channels <= FEW_FILTERS &&
                   w->n_tiles >= PARTS * MIN_CHUNK
               ? PARTS
               : 1;
}

/* The threads that take parts of their own, or 1 if all work together. */
static size_t
count_takers(const struct wino *w)
{
    return count_parts(w) % (size_t)w->threads == 0 ? (size_t)w->threads : 1;
}

static size_t
chunk_tiles(const struct wino *w)
{
    const size_t per_tile = WINO_SPOTS * (row_of(&w->in) + row_of(&w->out));

    return min_size(clamp(CHUNK_FLOATS / per_tile, MIN_CHUNK, MAX_CHUNK),
                    w->n_tiles);
}

static size_t
grad_floats(const struct wino *w)
{
    return count_parts(w) * filter_floats(w) +
           count_takers(w) * both_floats(w, chunk_tiles(w));
}

static void
transform_both(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino *w = j->w;
    const struct tiles t = {j->chunk.first + begin, end - begin};

    for (size_t p = 0; p < count_pairs(&w->in); p++)
        wino_from_input(
            w, j->x, p, t,
            spots_from(strips_find(j->v, p * 2 * w->lanes), begin, 0));
    for (size_t p = 0; p < count_pairs(&w->out); p++)
        wino_from_grad(
            w, &w->out, j->g, p, t,
            spots_from(strips_find(j->u, p * 2 * w->lanes), begin, 0));
}

static void
multiply_spots(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino *w = j->w;

    for (size_t s = begin; s < end; s++)
        for (size_t c = 0; c < w->in.channels; c += SLICE) {
            const struct spots v = strips_find(j->v, c);

            for (size_t p = 0; p < count_pairs(&w->out); p++) {
                const struct spots u = strips_find(j->u, p * 2 * w->lanes);
                const struct spots sum =
                    spots_from(find_panel(w, j->sum, p), c, 0);

                w->kernels->product_add(v.at + s * v.stride, v.row,
                                        u.at + s * u.stride, u.row,
                                        sum.at + s * sum.stride,
                                        min_size(SLICE, w->in.channels - c),
                                        j->chunk.n, sum.row, j->is_first);
            }
        }
}

static void
store_panels(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;

    for (size_t p = begin; p < end; p++)
        wino_to_filters(j->w, j->to_filters, p, 0, j->w->in.channels,
                        find_panel(j->w, j->sum, p));
}

/* Sums a part, with the scratch memory of a taker. */
static void
sum_part(struct grad_job j, size_t part, size_t taker)
{
    const struct wino *w = j.w;
    const size_t parts = count_parts(w), chunk = chunk_tiles(w);
    const size_t begin = w->n_tiles * part / parts;
    const size_t end = w->n_tiles * (part + 1) / parts;
    float *own =
        j.sum + parts * filter_floats(w) + taker * both_floats(w, chunk);

    j.sum += part * filter_floats(w);
    j.v = strips_of_input(w, own, chunk);
    j.u = strips_of_output(w, own + strips_floats(j.v), chunk);
    for (size_t first = begin; first < end; first += chunk) {
        j.chunk = (struct tiles){first, min_size(chunk, end - first)};
        j.is_first = first == begin;
        if (count_takers(w) > 1) {
            transform_both(&j, 0, j.chunk.n);
            multiply_spots(&j, 0, WINO_SPOTS);
        } else {
            par_for(j.chunk.n, 8, transform_both, &j);
            par_for(WINO_SPOTS, 1, multiply_spots, &j);
        }
    }
}

static void
take_parts(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const size_t each = count_parts(j->w) / count_takers(j->w);

    for (size_t part = begin * each; part < end * each; part++)
        sum_part(*j, part, begin);
}

/* Adds the sums of the other parts to that of the first. */
static void
add_parts(void *ctx, size_t begin, size_t end)
{
    const struct grad_job *j = ctx;
    const struct wino *w = j->w;
    const size_t stride = find_panel(w, j->sum, 0).stride;

    for (size_t s = begin; s < end; s++)
        for (size_t part = 1; part < count_parts(w); part++)
            vec_add(j->sum + s * stride,
                    j->sum + s * stride + part * filter_floats(w),
                    w->in.channels * row_of(&w->out));
}

static void
filter_grad(const struct wino *w, const float *x, const float *g,
            float *to_filters, float *scratch)
{
    struct grad_job j = {
        .w = w, .x = x, .g = g, .to_filters = to_filters, .sum = scratch};

    if (count_takers(w) > 1)
        par_for(count_takers(w), 1, take_parts, &j);
    else
        take_parts(&j, 0, 1);
    if (count_parts(w) > 1)
        par_for(WINO_SPOTS, 1, add_parts, &j);
    par_for(count_pairs(&w->out), 1, store_panels, &j);
}

const struct wino_order wino_by_tiles = {run_floats, grad_floats, run,
                                         filter_grad};
const struct wino_order wino_adjoint = {run_floats, NULL, run, NULL};
