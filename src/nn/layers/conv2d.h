/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_NN_LAYERS_CONV2D_H
#define EBSP_NN_LAYERS_CONV2D_H

#include "nn/layers/window.h"
#include "nn/plan.h"

struct conv_options {
    struct window window;
    int64_t channels, filters, groups;
    bool bias;
};

enum { SEG_WEIGHT, SEG_BIAS };

/* By oneDNN's direct algorithm, by its Winograd or ours, by igemm.h or stem.h.
 */
enum conv_method { BY_DIRECT, BY_WINOGRAD, BY_IGEMM, BY_STEM };

/* Operations that are no convolution count as BY_DIRECT. */
enum conv_method conv_get_method(const struct op *o);

/* ---- our own algorithms (conv2d_own.c) ---- */

struct conv_algorithm;

/* The one that is chosen for the current pass of the plan and fits these
 * layouts, or NULL. */
const struct conv_algorithm *conv_find_own(const struct plan *p,
                                           const struct layer *l,
                                           const struct dnn_layout *src,
                                           const struct dnn_layout *dst);
/* These append the current pass.  The input is the `src` of the layer's state,
 * and g is the gradient of the output, in the layout of the output.  Weights
 * (O, I, kh, kw), bias (O, or NULL) and their gradients are segments.  `slope`:
 * of the relu after the convolution, or NULL. */
int conv_own_forward(struct plan *p, const struct layer *l,
                     const struct conv_algorithm *a,
                     const struct tensor *weights, const struct tensor *bias,
                     const float *slope, struct err *err);
/* Adds the result to the gradient of the layer's input. */
int conv_own_data(struct plan *p, const struct layer *l,
                  const struct conv_algorithm *a, const struct tensor *g,
                  const struct tensor *weights, struct err *err);
int conv_own_weights(struct plan *p, const struct layer *l,
                     const struct conv_algorithm *a, const struct tensor *g,
                     const struct tensor *weights, const struct tensor *bias,
                     struct err *err);

#endif
