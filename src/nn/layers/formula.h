/* SPDX-License-Identifier: Apache-2.0 */
/* The activations that ebsp computes without oneDNN. */
#ifndef EBSP_NN_LAYERS_FORMULA_H
#define EBSP_NN_LAYERS_FORMULA_H

#include <stddef.h>

/* Both work on n elements, and may do so in place. */
struct formula {
    void (*value)(float *y, const float *x, size_t n);
    /* g is the gradient of y. */
    void (*gradient)(float *dx, const float *g, const float *x, size_t n);
};

extern const struct formula formula_gelu10, formula_relu2, formula_relu6,
    formula_hardswish, formula_laplace, formula_sqrtsoftplus;

#endif
