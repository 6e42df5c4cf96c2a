/* SPDX-License-Identifier: Apache-2.0 */
/* An order in which the work of wino.h is done.  Transformed, the filters or
 * the images exceed the caches; an order keeps one of them whole, and passes
 * the other through the caches in parts.  All orders give the same bits, except
 * where a gradient is summed in parts (wino_by_tiles.c). Private to the files
 * of wino.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_ORDER_H
#define EBSP_NN_CPU_CONV_WINO_ORDER_H

#include "nn/cpu/conv/wino.h"

/* So many tiles stay in the caches while wino_by_filters works on them. */
#define FEW_TILES ((size_t)128)

/* The functions of wino.h with these names, without the bias's gradient. */
struct wino_order {
    size_t (*run_floats)(const struct wino *w);
    size_t (*grad_floats)(const struct wino *w);
    void (*run)(const struct wino *w, const float *x, const float *filters,
                const struct pixel_output *out, float *scratch);
    void (*filter_grad)(const struct wino *w, const float *x, const float *g,
                        float *to_filters, float *scratch);
};

extern const struct wino_order wino_by_tiles, wino_by_filters;
/* It computes only the gradient of the input, with the tiles and the padding of
 * the forward pass, whose transforms it takes backwards.  Its bits are others.
 */
extern const struct wino_order wino_adjoint;

static inline bool
wino_is_adjoint(const struct wino *w)
{
    return w->run_order == &wino_adjoint;
}

#endif
