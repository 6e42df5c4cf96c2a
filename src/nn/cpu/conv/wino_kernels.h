/* SPDX-License-Identifier: Apache-2.0 */
/* The inner loops of our Winograd convolutions (wino.h), for processors with
 * AVX2 and FMA or with AVX-512; 8 or 16 channels at a time.
 *
 * All transforms use six points: 0, 1, -1, 2, -2 and infinity.  A filter of r
 * taps and m = 7 - r outputs needs six products instead of r * m (Winograd
 * 1980; Lavin, Gray, "Fast algorithms for convolutional neural networks", 2016,
 * section 4.1).  The transform of the input depends only on the points, so 3
 * taps with 4 outputs, 5 taps with 2, and the gradients of both (4 or 2 taps
 * with 3 or 5 outputs) share it.
 *
 * Transformed data are 36 matrices (positions of the 6 x 6 points), `stride`
 * floats apart. */
#ifndef EBSP_NN_CPU_CONV_WINO_KERNELS_H
#define EBSP_NN_CPU_CONV_WINO_KERNELS_H

#include <stddef.h>

struct pixel_output;

#define WINO_EDGE      6  /* points along an axis */
#define WINO_SPOTS     36 /* matrices */
#define WINO_MAX_LANES 16
#define SLICE          ((size_t)64) /* most input channels of a product */

/* A square of an image that may reach beyond it: pixels outside are zero and
 * are not written.  `top` and `left` are the position of the square.  `height`
 * and `width` are those of the image.  `at` points to pixel (0, 0) of the
 * image, whose pixels are `pixel` floats apart; `n` of the `lanes` channels
 * exist. */
struct wino_window {
    long top, left, height, width;
    size_t pixel, n;
};

struct wino_kernels {
    size_t lanes; /* channels processed together */
    /* Transforms 6 x 6 pixels of the input. */
    void (*from_input)(const struct wino_window *w, const float *at, float *to,
                       size_t stride);
    /* Transforms edge x edge pixels (2 or 4) of the output's gradient as if
     * they were a filter, for the gradient of the filter. */
    void (*from_grad)(const struct wino_window *w, const float *at, int edge,
                      float *to, size_t stride);
    /* Writes edge x edge outputs (2 or 4).  The images of `out` begin like
     * `at`, and its bias has `lanes` floats. */
    void (*to_output)(const struct wino_window *w,
                      const struct pixel_output *out, int edge,
                      const float *from, size_t stride);
    /* The transpose of from_input: adds to 6 x 6 pixels.  It also divides by
     * the factors of from_grad, since from_filter has applied them, too. */
    void (*add_to_input)(const struct wino_window *w, float *at,
                         const float *from, size_t stride);
    /* Transforms n filters (up to `lanes`) of taps x taps (3 or 5), `apart`
     * floats from each other.  `flip`: rotated by 180 degrees, for the gradient
     * of the input. */
    void (*from_filter)(const float *at, size_t apart, size_t n, int taps,
                        bool flip, float *to, size_t stride);
    void (*to_filter)(float *at, size_t apart, size_t n, int taps,
                      const float *from, size_t stride);
    /* c (rows, columns) += a (rows, depth) * b (depth, columns).  Rows of a are
     * `lda` floats apart, those of c `ldc`.  b is a panel: columns is `lanes`
     * or twice that.  `first` sets c instead of adding. */
    void (*product)(const float *a, size_t lda, const float *b, float *c,
                    size_t ldc, size_t rows, size_t depth, size_t columns,
                    bool first);
    /* c (rows, columns) += a' * b with a (depth, rows) and b (depth, columns),
     * whose rows are lda and ldb floats apart; c is a panel.  `first` sets c
     * instead of adding. */
    void (*product_add)(const float *a, size_t lda, const float *b, size_t ldb,
                        float *c, size_t rows, size_t depth, size_t columns,
                        bool first);
    /* Adds n_pixels pixels to `sum` (`lanes` floats); n of the channels
     * exist. */
    void (*add_pixels)(const float *at, size_t pixel, size_t n, size_t n_pixels,
                       float *sum);
};

extern const struct wino_kernels wino_avx2, wino_avx512;

#endif
