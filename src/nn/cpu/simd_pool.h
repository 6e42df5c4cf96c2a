/* SPDX-License-Identifier: Apache-2.0 */
/* The loops of simd.h for the maximum over windows.  They compute n channels at
 * a time: LANES, which is a constant after inlining, or all of fewer. */
#ifndef EBSP_NN_CPU_SIMD_POOL_H
#define EBSP_NN_CPU_SIMD_POOL_H

#include "nn/cpu/cache.h"
#include "nn/cpu/lanes.h"
#include "nn/cpu/simd.h"

/* Prefetches reach so many rows of the input ahead, and so many floats of the
 * output. */
#define INPUT_AHEAD  ((size_t)4)
#define OUTPUT_AHEAD (32 * CACHE_LINE)

/* The pixels of a window; `first` is the number of its top left one. */
struct patch {
    size_t first, height, width;
};

LANES_INLINE struct patch
patch_of(const struct pool_rows *r, struct pool_span rows, size_t ow)
{
    const struct pool_span cols = r->covers[ow];

    return (struct patch){rows.first * r->in_width + cols.first,
                          rows.last - rows.first, cols.last - cols.first};
}

/* Calls f(patch, ...).  The usual sizes are constants there, so that the loops
 * over them are unrolled. */
#define WITH_PATCH(f, p, ...)                                                  \
    ((p).height == 2 && (p).width == 2                                         \
         ? f((struct patch){(p).first, 2, 2}, __VA_ARGS__)                     \
     : (p).height == 3 && (p).width == 3                                       \
         ? f((struct patch){(p).first, 3, 3}, __VA_ARGS__)                     \
         : f(p, __VA_ARGS__))

/* The first channel of the group for channel c.  When n does not divide the
 * channels, the last group overlaps the previous one. */
LANES_INLINE size_t
group_of(const struct pool_rows *r, size_t c, size_t n)
{
    return c + n <= r->channels ? c : r->channels - n;
}

/* A Xeon reads too little ahead for these loops.  Registers that are shorter
 * than a cache line would fetch it several times, so they do not prefetch. */
LANES_INLINE void
fetch_line(const float *p, size_t offset)
{
    if (LANES == CACHE_LINE)
        prefetch_far(p, offset);
}

/* Window ow prefetches its part of two later rows of the input, which is four
 * pixels at a stride of 2. */
LANES_INLINE void
fetch_input(const struct pool_rows *r, const float *x, size_t row, size_t ow)
{
    LANES_UNROLL
    for (size_t i = 0; i < 4; i++)
        fetch_line(x, ((row + INPUT_AHEAD) * r->in_width + 4 * ow + i) *
                          r->channels);
}

/* ---- the maximum ---- */

/* Each lane has the greatest value of some pixels, and the distance of that
 * pixel from the corner of the window. */
struct maximum {
    lanes value, at;
};

LANES_INLINE struct maximum
max_of_pixel(const float *corner, size_t channels, size_t pixel, size_t n)
{
    return (struct maximum){lanes_get(corner + pixel * channels, 0, n),
                            (lanes)((lane_mask){0} + (int32_t)pixel)};
}

/* The earlier pixel wins a tie, and NaN wins over all pixels before it. */
LANES_INLINE struct maximum
max_of_two(struct maximum earlier, struct maximum later)
{
    const lanes v = later.value;
    /* NOLINTNEXTLINE(misc-redundant-expression) */
    const lane_mask take = (v > earlier.value) | (v != v);

    return (struct maximum){lanes_pick(take, v, earlier.value),
                            lanes_pick(take, later.at, earlier.at)};
}

/* Compares `width` pixels that lie side by side. */
LANES_INLINE struct maximum
max_of_run(const float *corner, size_t channels, size_t first, size_t width,
           size_t n)
{
    struct maximum best = max_of_pixel(corner, channels, first, n);

#pragma GCC unroll 3
    for (size_t w = 1; w < width; w++)
        best = max_of_two(best, max_of_pixel(corner, channels, first + w, n));
    return best;
}

/* Each row of the window gets its own maximum first, because in one long chain
 * every comparison would wait for the one before. */
LANES_INLINE void
max_lanes(struct patch p, const struct pool_rows *r, const float *x, size_t n,
          float *y, float *from)
{
    const float *corner = x + p.first * r->channels;
    struct maximum best = max_of_run(corner, r->channels, 0, p.width, n);

#pragma GCC unroll 3
    for (size_t h = 1; h < p.height; h++)
        best = max_of_two(
            best, max_of_run(corner, r->channels, h * r->in_width, p.width, n));
    lanes_put(y, 0, n, best.value);
    if (from)
        lanes_put(from, 0, n,
                  r->is_rectified
                      ? (lanes)((lane_mask)best.at | (best.value <= 0.0f))
                      : best.at);
}

/* is_halving is that of r, and a constant after inlining. */
LANES_INLINE void
max_row(struct pool_rows r, bool is_halving, size_t n, const float *x,
        struct pool_span rows, float *y, float *from)
{
    const size_t top = rows.first * r.in_width;

    for (size_t c = 0; c < r.channels; c += n)
        for (size_t ow = 0; ow < r.out_width; ow++) {
            const struct patch p = is_halving
                                       ? (struct patch){top + 2 * ow, 2, 2}
                                       : patch_of(&r, rows, ow);
            const size_t first = group_of(&r, c, n);
            const size_t at = ow * r.channels + first;

            fetch_input(&r, x + first, rows.first, ow);
            fetch_line(y, at + OUTPUT_AHEAD);
            if (from)
                fetch_line(from, at + OUTPUT_AHEAD);
            WITH_PATCH(max_lanes, p, &r, x + first, n, y + at,
                       from ? from + at : NULL);
        }
}

LANES_CODE static inline void
maxpool(const struct pool_rows *r, const float *x, struct pool_span rows,
        float *y, float *from)
{
    if (r->channels < LANES)
        max_row(*r, false, r->channels, x, rows, y, from);
    else if (r->is_halving)
        max_row(*r, true, LANES, x, rows, y, from);
    else
        max_row(*r, false, LANES, x, rows, y, from);
}

/* ---- its gradient ---- */

/* Returns g in the lanes whose maximum this pixel had, and 0 in the others. */
LANES_INLINE lanes
grad_of_pixel(lanes g, lane_mask from, size_t pixel)
{
    return (lanes)((from == (int32_t)pixel) & (lane_mask)g);
}

LANES_INLINE void
add_to_patch(struct patch p, const struct pool_rows *r, lanes g, lane_mask from,
             size_t n, float *dx)
{
#pragma GCC unroll 3
    for (size_t h = 0; h < p.height; h++)
#pragma GCC unroll 3
        for (size_t w = 0; w < p.width; w++) {
            const size_t pixel = h * r->in_width + w;
            float *to = dx + (p.first + pixel) * r->channels;

            lanes_put(to, 0, n,
                      lanes_get(to, 0, n) + grad_of_pixel(g, from, pixel));
        }
}

LANES_INLINE void
add_row(struct pool_rows r, size_t n, const float *g, const float *from,
        struct pool_span rows, float *dx)
{
    for (size_t c = 0; c < r.channels; c += n) {
        const size_t first = group_of(&r, c, n);
        /* The previous group has added these lanes already. */
        const lane_mask overlap = lanes_first(c - first);

        for (size_t ow = 0; ow < r.out_width; ow++) {
            const struct patch p = patch_of(&r, rows, ow);
            const size_t at = ow * r.channels + first;

            fetch_input(&r, dx + first, rows.first, ow);
            WITH_PATCH(add_to_patch, p, &r, lanes_get(g + at, 0, n),
                       (lane_mask)lanes_get(from + at, 0, n) | overlap, n,
                       dx + first);
        }
    }
}

LANES_INLINE void
double_row(struct pool_rows r, size_t n, const float *g, const float *from,
           float *dx)
{
    for (size_t c = 0; c < r.channels; c += n)
        for (size_t ow = 0; ow < r.out_width; ow++) {
            const size_t first = group_of(&r, c, n);
            const size_t at = ow * r.channels + first;
            const lanes v = lanes_get(g + at, 0, n);
            const lane_mask winner = (lane_mask)lanes_get(from + at, 0, n);

            fetch_input(&r, dx + first, 0, ow);
            LANES_UNROLL
            for (size_t i = 0; i < 4; i++) {
                const size_t pixel = i / 2 * r.in_width + i % 2;

                lanes_put(dx + (2 * ow + pixel) * r.channels + first, 0, n,
                          grad_of_pixel(v, winner, pixel));
            }
        }
}

LANES_INLINE void
grad_row(const struct pool_rows *r, size_t n, const float *g, const float *from,
         struct pool_span rows, float *dx)
{
    if (r->is_halving)
        double_row(*r, n, g, from, dx + rows.first * r->in_width * r->channels);
    else
        add_row(*r, n, g, from, rows, dx);
}

LANES_CODE static inline void
maxpool_grad(const struct pool_rows *r, const float *g, const float *from,
             struct pool_span rows, float *dx)
{
    if (r->channels < LANES)
        grad_row(r, r->channels, g, from, rows, dx);
    else
        grad_row(r, LANES, g, from, rows, dx);
}

#endif
