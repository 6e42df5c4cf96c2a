/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_NN_LAYERS_DENSE_H
#define EBSP_NN_LAYERS_DENSE_H

#include "nn/plan.h"

struct dense_options {
    int64_t units;
    bool bias;
    bool transposed; /* the weights are (inputs, units) */
    size_t owner;    /* index of the layer whose first segment they are */
};

/* Reads the options of a dense layer that has so many inputs, and adds its
 * segments. */
int dense_read(const struct layer_reader *r, struct layer *l, int64_t inputs,
               struct err *err);

/* ---- at each position of a sequence (dense_sequence.c) ---- */

int dense_sequence_forward(struct plan *p, const struct layer *l,
                           struct err *err);
int dense_sequence_backward(struct plan *p, const struct layer *l,
                            struct err *err);

/* The last layer leaves its products to the loss, which calls these for one
 * stretch of positions after the other: rows first .. first + n - 1 of the
 * input.  The layer's output has only the rows of one stretch. */
#define DENSE_STRETCH ((size_t)256) /* most rows */
int dense_stretch_forward(struct plan *p, const struct layer *l, size_t first,
                          size_t n, struct err *err);
/* The output must have been replaced by its gradient. */
int dense_stretch_backward(struct plan *p, const struct layer *l, size_t first,
                           size_t n, struct err *err);

/* ---- with padded rows (dense_padded.c) ---- */

/* The gradients of y = W x + b, if rows need padding (plan_choose_padded_*).
 * For n samples, k inputs and m units, src (n, k), dst (n, m), weights (m, k)
 * and their gradients are plain float32 matrices. */

/* weights = dst' src; bias (m; may be NULL) = sum of the rows of dst */
int dense_padded_weights(struct plan *p, const struct layer *l,
                         const struct tensor *src, const struct tensor *dst,
                         const struct tensor *weights,
                         const struct tensor *bias, struct err *err);
/* src = dst weights */
int dense_padded_data(struct plan *p, const struct layer *l,
                      const struct tensor *dst, const struct tensor *weights,
                      const struct tensor *src, struct err *err);

#endif
