/* SPDX-License-Identifier: Apache-2.0 */
/* The gradients of the filters and the bias of a convolution with very few
 * input channels, which is usually the first layer of a network (its stem).
 * Such channels fill no register, so neither wino.h nor igemm.h serves it.
 *
 * The input has a layout without blocks, and the rest is as in wino.h.  The
 * bits do not depend on the number of threads.  Private to nn/. */
#ifndef EBSP_NN_CPU_CONV_STEM_H
#define EBSP_NN_CPU_CONV_STEM_H

#include "nn/cpu/dnn.h"
#include "nn/cpu/simd.h"

/* A band is a few rows of one output image.  The bands are divided into parts,
 * each with a sum of its own. */
struct stem {
    const struct simd *simd;
    const struct dnn_layout *src, *dst;
    const struct window *window;
    struct dnn_pixels out;
    size_t band_rows, bands; /* of an image */
    size_t n_parts, threads;
};

/* Can these loops compute the convolution, if it has no groups? */
bool stem_fits(const struct simd *simd, const struct dnn_layout *src,
               const struct dnn_layout *dst, const struct window *w);
/* For a convolution that stem_fits.  It keeps the pointers. */
void stem_init(struct stem *c, const struct simd *simd,
               const struct dnn_layout *src, const struct dnn_layout *dst,
               const struct window *w, int threads);

/* Scratch memory of stem_filter_grad, in floats. */
size_t stem_grad_floats(const struct stem *c);
/* Computes what wino_filter_grad does. */
void stem_filter_grad(const struct stem *c, const float *x, const float *g,
                      float *to_filters, float *to_bias, float *scratch);

#endif
