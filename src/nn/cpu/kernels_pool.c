/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/kernels_pool.h"

#include "base/vec.h"

#include <string.h>

/* Eight lanes at a time, in the vector types of gcc and clang; on machines with
 * narrower registers they become several.  A comparison gives -1 where it is
 * true. */
typedef float vfloat __attribute__((vector_size(4 * POOL_LANES)));
typedef int32_t vint __attribute__((vector_size(4 * POOL_LANES)));

#define INLINE static inline __attribute__((always_inline))

/* n lanes; nearly always POOL_LANES. */
INLINE void
load(void *v, const void *p, size_t n)
{
    if (n == POOL_LANES)
        memcpy(v, p, sizeof(vfloat));
    else
        memcpy(v, p, n * 4);
}

INLINE void
store(void *p, const void *v, size_t n)
{
    if (n == POOL_LANES)
        memcpy(p, v, sizeof(vfloat));
    else
        memcpy(p, v, n * 4);
}

/* The pixels of a window; `first` is the number of its top left one. */
struct patch {
    size_t first, height, width;
};

INLINE struct patch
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

INLINE void
max_lanes(struct patch p, const struct pool_rows *r, const float *x, size_t n,
          bool rectified, float *y, int32_t *from)
{
    vfloat best = {0}, v = {0};
    vint at = {0};

    x += p.first * r->lanes;
    load(&best, x, n);
#pragma GCC unroll 3
    for (size_t h = 0; h < p.height; h++)
#pragma GCC unroll 3
        for (size_t w = h == 0; w < p.width; w++) {
            const size_t pixel = h * r->in_width + w;
            vint take;

            load(&v, x + pixel * r->lanes, n);
            take = (v > best) | (v != v); /* NaN; NOLINT(misc-redundant-*) */
            best = (vfloat)((take & (vint)v) | (~take & (vint)best));
            at = (take & (int32_t)pixel) | (~take & at);
        }
    store(y, &best, n);
    if (from) {
        if (rectified)
            at |= (best <= 0.0f);
        store(from, &at, n);
    }
}

/* When n does not divide the lanes, the last group overlaps the previous one
 * and computes some lanes again. */
INLINE size_t
group(size_t lanes, size_t c, size_t n)
{
    return c + n <= lanes ? c : lanes - n;
}

INLINE void
max_row(const struct pool_rows *r, size_t n, const float *x,
        struct pool_span rows, bool rectified, float *y, int32_t *from)
{
    for (size_t c = 0; c < r->lanes; c += n)
        for (size_t ow = 0; ow < r->out_width; ow++) {
            const struct patch p = patch_of(r, rows, ow);
            size_t lane = group(r->lanes, c, n), at = ow * r->lanes + lane;

            WITH_PATCH(max_lanes, p, r, x + lane, n, rectified, y + at,
                       from ? from + at : NULL);
        }
}

INLINE void
halve_row(struct pool_rows r, const float *x, bool rectified, float *y,
          int32_t *from)
{
    for (size_t c = 0; c < r.lanes; c += POOL_LANES)
        for (size_t ow = 0; ow < r.out_width; ow++) {
            size_t lane = group(r.lanes, c, POOL_LANES),
                   at = ow * r.lanes + lane;

            max_lanes((struct patch){2 * ow, 2, 2}, &r, x + lane, POOL_LANES,
                      rectified, y + at, from ? from + at : NULL);
        }
}

/* Several calls, so that the usual sizes are constants in the inner loop. */
VEC_CLONES void
kernel_maxpool(const struct pool_rows *restrict r, const float *x,
               struct pool_span rows, bool rectified, float *y, int32_t *from)
{
    if (r->is_halving)
        halve_row(*r, x + rows.first * r->in_width * r->lanes, rectified, y,
                  from);
    else if (r->lanes >= POOL_LANES)
        max_row(r, POOL_LANES, x, rows, rectified, y, from);
    else
        max_row(r, r->lanes, x, rows, rectified, y, from);
}

/* `skip` is -1 in lanes that the previous group has added. */
INLINE void
grad_lanes(struct patch p, const struct pool_rows *r, const float *g,
           const int32_t *from, const vint *skip, size_t n, float *dx)
{
    vfloat sum = {0}, v = {0};
    vint at = {0};

    load(&v, g, n);
    load(&at, from, n);
    at |= *skip;
    dx += p.first * r->lanes;
#pragma GCC unroll 3
    for (size_t h = 0; h < p.height; h++)
#pragma GCC unroll 3
        for (size_t w = 0; w < p.width; w++) {
            size_t pixel = h * r->in_width + w;

            load(&sum, dx + pixel * r->lanes, n);
            sum += (vfloat)((at == (int32_t)pixel) & (vint)v);
            store(dx + pixel * r->lanes, &sum, n);
        }
}

INLINE void
grad_row(const struct pool_rows *r, size_t n, const float *g,
         const int32_t *from, struct pool_span rows, float *dx)
{
    const vint number = {0, 1, 2, 3, 4, 5, 6, 7};

    for (size_t c = 0; c < r->lanes; c += n)
        for (size_t ow = 0; ow < r->out_width; ow++) {
            const struct patch p = patch_of(r, rows, ow);
            size_t lane = group(r->lanes, c, n), at = ow * r->lanes + lane;
            vint skip = number < (int32_t)(c - lane);

            WITH_PATCH(grad_lanes, p, r, g + at, from + at, &skip, n,
                       dx + lane);
        }
}

INLINE void
double_row(struct pool_rows r, const float *g, const int32_t *from, float *dx)
{
    for (size_t c = 0; c < r.lanes; c += POOL_LANES)
        for (size_t ow = 0; ow < r.out_width; ow++) {
            const size_t lane = group(r.lanes, c, POOL_LANES);
            vint bits, at;

            load(&bits, g + ow * r.lanes + lane, POOL_LANES);
            load(&at, from + ow * r.lanes + lane, POOL_LANES);
#pragma GCC unroll 4
            for (size_t i = 0; i < 4; i++) {
                const size_t pixel = i / 2 * r.in_width + i % 2;
                const vint own = (at == (int32_t)pixel) & bits;

                store(dx + (2 * ow + pixel) * r.lanes + lane, &own, POOL_LANES);
            }
        }
}

VEC_CLONES void
kernel_maxpool_grad(const struct pool_rows *restrict r, const float *g,
                    const int32_t *from, struct pool_span rows, float *dx)
{
    if (r->is_halving)
        double_row(*r, g, from, dx + rows.first * r->in_width * r->lanes);
    else if (r->lanes >= POOL_LANES)
        grad_row(r, POOL_LANES, g, from, rows, dx);
    else
        grad_row(r, r->lanes, g, from, rows, dx);
}
