/* SPDX-License-Identifier: Apache-2.0 */
/* Convolution by Winograd's minimal filtering, which oneDNN has only in release
 * 2 and with AVX-512: 3x3 filters in tiles of 4x4 outputs, 5x5 in tiles of 2x2;
 * stride 1, no dilation, no groups.  It needs a quarter (3x3) or 36 % (5x5) of
 * the multiplications of the direct algorithm.
 *
 * Images are (N, C, H, W), float32, in a layout whose neighbouring channels are
 * neighbours in memory (dnn_get_pixels).  Filters are (O, I, k, k), float32, in
 * plain order.  The bits do not depend on the number of threads.
 *
 * Rounding: the transforms add and subtract numbers with factors up to 10 along
 * each axis, so errors are two to seven times those of a direct sum;
 * docs/performance.md says how the tests bound them. */
#ifndef EBSP_NN_CPU_CONV_WINO_H
#define EBSP_NN_CPU_CONV_WINO_H

#include "nn/cpu/dnn.h"
#include "nn/cpu/simd.h"

struct wino_kernels;
struct wino_order;

struct wino {
    const struct wino_kernels *kernels;
    const struct wino_order *run_order, *grad_order;
    size_t lanes; /* channels per vector register */
    size_t n;     /* images */
    struct wino_image {
        struct dnn_pixels px;
        size_t channels; /* without the padding of blocks */
        size_t padded;   /* with padding */
        size_t lanes;    /* channels per group */
        size_t groups;
        size_t floats; /* of one image */
    } in, out;
    int taps;        /* 3 or 5: height and width of the filters */
    int edge;        /* 4 or 2: outputs of a tile along each axis */
    long pad[2];     /* rows above and columns left of the input */
    size_t tiles[2]; /* of an image: rows, columns */
    size_t n_tiles;  /* of all images */
    int threads;
    bool is_exchanged; /* by wino_init_data: the filters are (I, O, k, k) */
};

/* Does this processor have the instructions? */
bool wino_has_kernels(void);
/* Can this machine compute this convolution by Winograd? */
bool wino_fits(const struct dnn_layout *src, const struct dnn_layout *dst,
               const int64_t *kernel, const int64_t *stride,
               const int64_t *dilation, int64_t groups);
/* For a convolution that wino_fits; `pad` as in struct wino. */
void wino_init(struct wino *w, const struct dnn_layout *src,
               const struct dnn_layout *dst, int taps, const int64_t *pad,
               int threads);
/* Makes d the convolution that computes the gradient of w's input: its input is
 * the gradient of w's output, and its filters are w's, with the first two
 * dimensions exchanged. */
void wino_init_data(struct wino *d, const struct wino *w);

/* Scratch memory of wino_run and of wino_filter_grad, in floats. */
size_t wino_run_floats(const struct wino *w);
size_t wino_grad_floats(const struct wino *w);

/* May the output of wino_run be added to, and have a mask? */
bool wino_can_add(const struct wino *w);

/* Convolves x (N, I, H, W) with the filters (O, I, k, k).  After wino_init_data
 * these are the filters of the forward pass, as they are.  The output is
 * (N, O, H', W'). */
void wino_run(const struct wino *w, const float *x, const float *filters,
              const struct pixel_output *out, float *scratch);
/* Computes the gradients of the filters (O, I, k, k) and, if not NULL, of the
 * bias (O) from the input x and the gradient g of the output. */
void wino_filter_grad(const struct wino *w, const float *x, const float *g,
                      float *to_filters, float *to_bias, float *scratch);

#endif
