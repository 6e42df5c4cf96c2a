/* SPDX-License-Identifier: Apache-2.0 */
/* Copies a float32 array from one layout to another, with any blocks.
 *
 * The position of an element is a sum with one term per index, so one table per
 * dimension suffices. */
#ifndef EBSP_NN_CPU_REORDER_H
#define EBSP_NN_CPU_REORDER_H

#include "nn/cpu/dnn.h"

struct reorder {
    /* Extents of the target, with and without the padding of blocks. */
    size_t padded[DNN_DIMS], dim[DNN_DIMS];
    /* Offset of index 0, 1, ... of each dimension, in floats. */
    const size_t *from[DNN_DIMS], *to[DNN_DIMS];
    int order[DNN_DIMS]; /* order of the loops, the innermost last */
    size_t table[];
};

/* Size of a struct reorder for this target, in bytes. */
size_t reorder_bytes(const struct dnn_layout *to);
void reorder_init(struct reorder *r, const struct dnn_layout *from,
                  const struct dnn_layout *to);
/* Writes zeros into the padding of the target's blocks. */
void reorder_run(const struct reorder *r, const float *from, float *to);

#endif
