/* SPDX-License-Identifier: Apache-2.0 */
/* A direct convolution as an implicit matrix product (GEMM).  The matrix that
 * has the input pixels of each output pixel never exists as a whole: blocks of
 * it are gathered into the cache, and the next block is prefetched during the
 * products of this one.  It serves the shapes that wino.h does not: 1x1 filters
 * and stride 2.
 *
 * Images and filters are as in wino.h.  The bits do not depend on the number of
 * threads.  Private to nn/. */
#ifndef EBSP_NN_CPU_CONV_IGEMM_H
#define EBSP_NN_CPU_CONV_IGEMM_H

#include "nn/cpu/dnn.h"
#include "nn/cpu/simd.h"

#define IGEMM_MAX_TAPS   16 /* height times width of a filter */
#define IGEMM_MAX_STRIDE 2

/* Pairs are [0] along the height and [1] along the width. */
struct igemm {
    const struct simd *simd;
    size_t n; /* images */
    struct igemm_image {
        struct dnn_pixels px;
        size_t channels;
        long step[2]; /* in pixels, between neighbouring positions */
    } in, out;
    /* A phase is a grid of positions in the output that use the same taps.  The
     * gradient of the input has one for each remainder of the stride, the other
     * passes have one. */
    struct igemm_phase {
        long origin[2]; /* the output pixel of the first position */
        size_t size[2];
        size_t first_tap, n_taps;
    } phase[IGEMM_MAX_STRIDE * IGEMM_MAX_STRIDE];
    struct igemm_tap {
        long origin[2]; /* the input pixel of the first position */
        size_t number;  /* in a filter */
    } tap[IGEMM_MAX_TAPS];
    size_t n_phases, n_taps;
    size_t threads;
    bool is_exchanged; /* by igemm_init_data: the filters are (I, O, kh, kw) */
};

/* Can these loops compute the convolution, if it has no groups?  The channels
 * of both images must fill whole panels. */
bool igemm_fits(const struct simd *simd, const struct dnn_layout *src,
                const struct dnn_layout *dst, const struct window *w);
/* For a convolution that igemm_fits. */
void igemm_init(struct igemm *c, const struct simd *simd,
                const struct dnn_layout *src, const struct dnn_layout *dst,
                const struct window *w, int threads);
/* Turns c into the convolution that computes the gradient of its input from
 * that of its output. */
void igemm_init_data(struct igemm *c);

/* Scratch memory of igemm_run and of igemm_filter_grad, in floats. */
size_t igemm_run_floats(const struct igemm *c);
size_t igemm_grad_floats(const struct igemm *c);

/* These compute what wino_run and wino_filter_grad do. */
void igemm_run(const struct igemm *c, const float *x, const float *filters,
               const struct pixel_output *out, float *scratch);
void igemm_filter_grad(const struct igemm *c, const float *x, const float *g,
                       float *to_filters, float *to_bias, float *scratch);

#endif
