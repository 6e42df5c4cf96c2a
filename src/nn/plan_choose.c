/* SPDX-License-Identifier: Apache-2.0 */
/* All choices between ways to compute the same result are in this file;
 * measuring on the machine (tune.h) can replace them. */
#include "nn/layers/types.h"
#include "nn/plan.h"

#include <string.h>

/* Blocked channels (nChw8c, nChw16c: oneDNN's choice for `any`) are a few
 * percent faster than nhwc where channels fill the blocks.  Where they do not,
 * padding costs more: LeNet's convolutions (20 and 50 channels) take 40 %
 * longer.  The whole network has one layout, chosen for most of its work,
 * because reordering between layers costs more. */
enum dnn_order
plan_choose_images(const struct graph *g)
{
    const int64_t lanes = dnn_lanes();
    double fits = 0.0, pads = 0.0;

    if (g->ways.images != IMAGES_RULE)
        return g->ways.images == IMAGES_NHWC ? DNN_NHWC : DNN_ANY;
    for (size_t i = 0; i < g->n; i++) {
        const struct layer *l = &g->layer[i];

        if (l->type != &layer_conv2d)
            continue;
        if (l->out.dim[0] % lanes == 0)
            fits += l->flop;
        else
            pads += l->flop;
    }
    return pads > fits ? DNN_NHWC : DNN_ANY;
}

enum way
plan_choose_way(enum way asked)
{
    return asked == WAY_WINOGRAD && !dnn_has_winograd() ? WAY_OWN : asked;
}

enum way
plan_choose_conv(const struct plan *p, const struct layer *l, enum pass pass)
{
    const struct ways *w = &p->graph->ways;

    return w->layer ? plan_choose_way((enum way)w->layer[l->index].pass[pass])
                    : WAY_DIRECT;
}

/* Image or weights must be reordered to fit the other, three times a step: take
 * the smaller one. */
bool
plan_choose_dense_image(const struct plan *p, int64_t units)
{
    return units < (int64_t)p->n;
}

/* Plain weights for rows: they need no reordering, and oneDNN's matrix product
 * is faster with them than with its own choice, the transpose (a quarter of a
 * perceptron's step). */
enum dnn_order
plan_choose_dense_weights(bool image)
{
    return image ? DNN_ANY : DNN_PLAIN;
}

/* Matrix products are twice as slow when rows lie a multiple of 2 KiB apart;
 * layers/dense_padded.c explains why. */
bool
plan_choose_padding(int64_t n)
{
    return n % 512 == 0;
}

/* The product reads both factors down their columns.  A copy pays off if each
 * number is used often. */
bool
plan_choose_padded_weights(int64_t inputs, int64_t units)
{
    return (plan_choose_padding(inputs) || plan_choose_padding(units)) &&
           inputs >= 64 && units >= 64;
}

bool
plan_choose_padded_data(const struct plan *p, int64_t inputs, int64_t units)
{
    return plan_choose_padding(inputs) && units >= 64 && p->n >= 32;
}
