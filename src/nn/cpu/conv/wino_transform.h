/* SPDX-License-Identifier: Apache-2.0 */
/* The transforms of wino_kernels.h, in the registers of lanes.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_TRANSFORM_H
#define EBSP_NN_CPU_CONV_WINO_TRANSFORM_H

#include "nn/cpu/conv/wino_kernels.h"
#include "nn/cpu/lanes.h"
#include "nn/cpu/store_pixel.h"

/* Transforms along one axis, with the matrices of the paper written out.  `s`
 * and `t` are the distances of elements, so that rows and columns use the same
 * code. */

/* B' d. */
LANES_INLINE void
axis_input(const lanes *d, size_t s, lanes *o, size_t t)
{
    const lanes two = lanes_all(2), four = lanes_all(4);
    lanes a = lanes_fma(-four, d[2 * s], d[4 * s]);
    lanes b = lanes_fma(-four, d[s], d[3 * s]);
    lanes c = d[4 * s] - d[2 * s], e = d[3 * s] - d[s];

    o[0] = lanes_fma(four, d[0] - d[2 * s], c);
    o[t] = a + b;
    o[2 * t] = a - b;
    o[3 * t] = lanes_fma(two, e, c);
    o[4 * t] = lanes_fma(-two, e, c);
    o[5 * t] = lanes_fma(-four, e, d[5 * s] - d[3 * s]);
}

/* B m, with each element of m divided by the factor that axis_taps gives it. */
LANES_INLINE void
axis_adjoint(const lanes *m, size_t s, lanes *o, size_t t)
{
    const lanes first = 4 * m[0], last = m[5 * s];
    const lanes sum = -6 * (m[s] + m[2 * s]), diff = -6 * (m[s] - m[2 * s]);
    const lanes sum2 = 24 * (m[3 * s] + m[4 * s]);
    const lanes diff2 = 48 * (m[3 * s] - m[4 * s]);

    o[0] = 4 * first;
    o[t] = 4 * (last - diff) - diff2;
    o[2 * t] = -5 * first - 4 * sum - sum2;
    o[3 * t] = diff + diff2 - 5 * last;
    o[4 * t] = first + sum + sum2;
    o[5 * t] = last;
}

/* G g for n taps: the polynomial of the taps at the points. */
LANES_INLINE void
axis_taps(const lanes *g, size_t s, int n, lanes *o, size_t t)
{
    const lanes sixth = lanes_all(-1.0f / 6), last = lanes_all(1.0f / 24);
    const lanes zero = {0};
    lanes g2 = n > 2 ? g[2 * s] : zero, g3 = n > 3 ? g[3 * s] : zero;
    lanes g4 = n > 4 ? g[4 * s] : zero;
    lanes even = g[0] + g2, odd = g[s];
    lanes even2 = lanes_fma(lanes_all(4), g2, g[0]), odd2 = g[s] + g[s];

    if (n > 3) {
        odd += g3;
        odd2 = lanes_fma(lanes_all(8), g3, odd2);
    }
    if (n > 4) {
        even += g4;
        even2 = lanes_fma(lanes_all(16), g4, even2);
    }
    o[0] = lanes_all(0.25f) * g[0];
    o[t] = sixth * (even + odd);
    o[2 * t] = sixth * (even - odd);
    o[3 * t] = last * (even2 + odd2);
    o[4 * t] = last * (even2 - odd2);
    o[5 * t] = g[(size_t)(n - 1) * s];
}

/* A' m for n outputs. */
LANES_INLINE void
axis_output(const lanes *m, size_t s, int n, lanes *o, size_t t)
{
    lanes sum = m[s] + m[2 * s], diff = m[s] - m[2 * s];
    lanes sum2 = m[3 * s] + m[4 * s], diff2 = m[3 * s] - m[4 * s];

    o[0] = m[0] + sum + sum2;
    o[t] = lanes_fma(lanes_all(2), diff2, diff);
    if (n > 2)
        o[2 * t] = lanes_fma(lanes_all(4), sum2, sum);
    if (n > 3)
        o[3 * t] = lanes_fma(lanes_all(8), diff2, diff);
    if (n > 4)
        o[4 * t] = lanes_fma(lanes_all(16), sum2, sum);
    o[(size_t)(n - 1) * t] += m[5 * s];
}

/* ---- along both axes ---- */

/* Are all n x n pixels inside the image, with all lanes? */
LANES_INLINE bool
is_inside(const struct wino_window *w, long n)
{
    return w->n == LANES && w->top >= 0 && w->left >= 0 &&
           w->top + n <= w->height && w->left + n <= w->width;
}

/* The distance of rows of pixels, in floats. */
LANES_INLINE size_t
row_floats(const struct wino_window *w)
{
    return (size_t)w->width * w->pixel;
}

/* Pixel (y, x) of a window at an edge; zero outside the image. */
LANES_INLINE lanes
load_pixel(const struct wino_window *w, const float *at, long y, long x)
{
    const size_t row = (size_t)(w->top + y), column = (size_t)(w->left + x);

    if (column >= (size_t)w->width || row >= (size_t)w->height)
        return (lanes){0};
    return lanes_load_some(at + row * row_floats(w) + column * w->pixel,
                           lanes_first(w->n));
}

/* Transforms the columns of a window at an edge.  A row outside of the image is
 * read from row 0 with an empty mask, which spares each pixel its own test. */
LANES_INLINE void
from_edge_columns(const struct wino_window *w, const float *at, lanes *e)
{
    const float *row[WINO_EDGE];
    lane_mask mask[WINO_EDGE];

    LANES_UNROLL
    for (long y = 0; y < WINO_EDGE; y++) {
        const bool exists = (size_t)(w->top + y) < (size_t)w->height;

        row[y] = exists ? at + (size_t)(w->top + y) * row_floats(w) : at;
        mask[y] = exists ? lanes_first(w->n) : (lane_mask){0};
    }
    LANES_UNROLL
    for (long x = 0; x < WINO_EDGE; x++) {
        const size_t column = (size_t)(w->left + x);
        lanes d[WINO_EDGE] = {{0}};

        if (column < (size_t)w->width) {
            LANES_UNROLL
            for (size_t y = 0; y < WINO_EDGE; y++)
                d[y] = lanes_load_some(row[y] + column * w->pixel, mask[y]);
        }
        axis_input(d, 1, e + x, WINO_EDGE);
    }
}

LANES_CODE static inline void
from_input(const struct wino_window *window, const float *at, float *to,
           size_t stride)
{
    const struct wino_window copy = *window, *w = &copy;
    lanes e[WINO_SPOTS], o[WINO_EDGE];

    if (is_inside(w, WINO_EDGE)) {
        const float *p = at + (size_t)(w->top * w->width + w->left) * w->pixel;

        LANES_UNROLL
        for (size_t x = 0; x < WINO_EDGE; x++, p += w->pixel) {
            LANES_UNROLL
            for (size_t y = 0; y < WINO_EDGE; y++)
                o[y] = lanes_load(p + y * row_floats(w));
            axis_input(o, 1, e + x, WINO_EDGE);
        }
    } else {
        from_edge_columns(w, at, e);
    }
    LANES_UNROLL
    for (size_t y = 0; y < WINO_EDGE; y++, to += WINO_EDGE * stride) {
        axis_input(e + y * WINO_EDGE, 1, o, 1);
        LANES_UNROLL
        for (size_t x = 0; x < WINO_EDGE; x++)
            lanes_store(to + x * stride, o[x]);
    }
}

/* Transforms n x n taps in d, row by row; n is a constant after inlining. */
LANES_INLINE void
spread_taps(const lanes *d, int n, float *to, size_t stride)
{
    lanes e[WINO_EDGE * 5], o[WINO_EDGE];

    LANES_UNROLL
    for (int x = 0; x < n; x++)
        axis_taps(d + x, (size_t)n, n, e + x, (size_t)n);
    LANES_UNROLL
    for (size_t y = 0; y < WINO_EDGE; y++) {
        axis_taps(e + y * (size_t)n, 1, n, o, 1);
        LANES_UNROLL
        for (size_t x = 0; x < WINO_EDGE; x++)
            lanes_store(to + (y * WINO_EDGE + x) * stride, o[x]);
    }
}

LANES_INLINE void
from_grad_of(const struct wino_window *w, const float *at, int n, float *to,
             size_t stride)
{
    lanes d[16];

    if (is_inside(w, n)) {
        const float *p = at + (size_t)(w->top * w->width + w->left) * w->pixel;

        LANES_UNROLL
        for (int i = 0; i < n * n; i++)
            d[i] = lanes_load(p + (size_t)(i / n) * row_floats(w) +
                              (size_t)(i % n) * w->pixel);
    } else {
        LANES_UNROLL
        for (int i = 0; i < n * n; i++)
            d[i] = load_pixel(w, at, i / n, i % n);
    }
    spread_taps(d, n, to, stride);
}

LANES_CODE static inline void
from_grad(const struct wino_window *w, const float *at, int edge, float *to,
          size_t stride)
{
    if (edge == 4)
        from_grad_of(w, at, 4, to, stride);
    else
        from_grad_of(w, at, 2, to, stride);
}

/* Transforms each column into n outputs; e gets n rows.  If this loop were
 * unrolled, gcc would load all 36 registers first, and spill them. */
LANES_INLINE void
gather_columns(const float *from, size_t stride, int n, lanes *e)
{
    LANES_NO_UNROLL
    for (size_t x = 0; x < WINO_EDGE; x++, from += stride) {
        lanes m[WINO_EDGE];

        LANES_UNROLL
        for (size_t y = 0; y < WINO_EDGE; y++)
            m[y] = lanes_load(from + y * WINO_EDGE * stride);
        axis_output(m, 1, n, e + x, WINO_EDGE);
    }
}

/* n, and whether the tile is inside, are constants after inlining. */
LANES_INLINE void
store_rows(struct wino_window w, struct pixel_output out, int n, bool inside,
           const lanes *e)
{
    const lanes bias = lanes_load(out.bias);
    const size_t n_lanes = inside ? LANES : w.n;
    const long rows = inside || w.top + n <= w.height ? n : w.height - w.top;
    size_t at = (size_t)(w.top * w.width + w.left) * w.pixel;

    LANES_NO_UNROLL
    for (long y = 0; y < rows; y++) {
        lanes o[4];

        axis_output(e + y * WINO_EDGE, 1, n, o, 1);
        LANES_UNROLL
        for (long x = 0; x < n; x++)
            if (inside || w.left + x < w.width)
                store_pixel(&out, at + (size_t)x * w.pixel, n_lanes,
                            o[x] + bias);
        at += row_floats(&w);
    }
}

LANES_INLINE void
output_tile(const struct wino_window *w, const struct pixel_output *out, int n,
            const float *from, size_t stride)
{
    lanes e[4 * WINO_EDGE];

    gather_columns(from, stride, n, e);
    if (is_inside(w, n))
        store_rows(*w, *out, n, true, e);
    else
        store_rows(*w, *out, n, false, e);
}

LANES_CODE static inline void
to_output(const struct wino_window *w, const struct pixel_output *out, int edge,
          const float *from, size_t stride)
{
    if (edge == 4)
        output_tile(w, out, 4, from, stride);
    else
        output_tile(w, out, 2, from, stride);
}

LANES_INLINE void
add_pixel(const struct wino_window *w, float *at, long y, long x, lanes v)
{
    const size_t row = (size_t)(w->top + y), column = (size_t)(w->left + x);
    const lane_mask mask = lanes_first(w->n);

    if (column >= (size_t)w->width || row >= (size_t)w->height)
        return;
    at += row * row_floats(w) + column * w->pixel;
    if (w->n == LANES)
        lanes_store(at, lanes_load(at) + v);
    else
        lanes_store_some(at, mask, lanes_load_some(at, mask) + v);
}

LANES_CODE static inline void
add_to_input(const struct wino_window *window, float *at, const float *from,
             size_t stride)
{
    const struct wino_window w = *window;
    lanes m[WINO_EDGE], e[WINO_SPOTS];

    for (size_t x = 0; x < WINO_EDGE; x++) {
        LANES_UNROLL
        for (size_t y = 0; y < WINO_EDGE; y++)
            m[y] = lanes_load(from + (y * WINO_EDGE + x) * stride);
        axis_adjoint(m, 1, e + x, WINO_EDGE);
    }
    for (long y = 0; y < WINO_EDGE; y++) {
        axis_adjoint(e + y * WINO_EDGE, 1, m, 1);
        LANES_UNROLL
        for (long x = 0; x < WINO_EDGE; x++)
            add_pixel(&w, at, y, x, m[x]);
    }
}

/* ---- filters ---- */

LANES_INLINE void
from_filter_of(const float *at, size_t apart, size_t n, int taps, bool flip,
               float *to, size_t stride)
{
    const int area = taps * taps;
    lanes d[25];

    LANES_UNROLL
    for (int i = 0; i < area; i++) {
        const float *p = at + (flip ? area - 1 - i : i);

        d[i] = lanes_gather(p, apart, n);
    }
    spread_taps(d, taps, to, stride);
}

LANES_CODE static inline void
from_filter(const float *at, size_t apart, size_t n, int taps, bool flip,
            float *to, size_t stride)
{
    if (taps == 3 && n == LANES)
        from_filter_of(at, apart, LANES, 3, flip, to, stride);
    else if (taps == 3)
        from_filter_of(at, apart, n, 3, flip, to, stride);
    else
        from_filter_of(at, apart, n, 5, flip, to, stride);
}

LANES_INLINE void
to_filter_of(float *at, size_t apart, size_t n, int taps, const float *from,
             size_t stride)
{
    lanes e[5 * WINO_EDGE], o[25];

    gather_columns(from, stride, taps, e);
    LANES_UNROLL
    for (long y = 0; y < taps; y++)
        axis_output(e + y * WINO_EDGE, 1, taps, o + y * taps, 1);
    for (size_t j = 0; j < n; j++)
        LANES_UNROLL
    for (int i = 0; i < taps * taps; i++)
        at[j * apart + (size_t)i] = o[i][j];
}

LANES_CODE static inline void
to_filter(float *at, size_t apart, size_t n, int taps, const float *from,
          size_t stride)
{
    if (taps == 3)
        to_filter_of(at, apart, n, 3, from, stride);
    else
        to_filter_of(at, apart, n, 5, from, stride);
}

LANES_CODE static inline void
add_pixels(const float *at, size_t pixel, size_t n, size_t n_pixels, float *sum)
{
    const lane_mask mask = lanes_first(n);
    lanes s = {0};

    for (size_t i = 0; i < n_pixels; i++)
        s += lanes_load_some(at + i * pixel, mask);
    lanes_store(sum, s + lanes_load(sum));
}

#endif
