/* SPDX-License-Identifier: Apache-2.0 */
/* Maximum over windows of one image x (height, in_width, lanes), float32:
 * `lanes` channels that are neighbours in memory.  Private to nn/. */
#ifndef EBSP_NN_CPU_KERNELS_POOL_H
#define EBSP_NN_CPU_KERNELS_POOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define POOL_LANES 8 /* that are computed at a time */

/* [first, last) */
struct pool_span {
    uint32_t first, last;
};

struct pool_rows {
    size_t in_width, out_width, lanes;
    const struct pool_span *covers; /* input columns of each output column */
    /* Windows of 2 x 2 cover each pixel once, and the lanes are at least
     * POOL_LANES. */
    bool is_halving;
};

/* Computes one output row y (out_width, lanes): the maximum over the input rows
 * `rows` and the columns that each window covers; NaN wins.  `from` (out_width,
 * lanes; may be NULL) gets the number of the maximum's pixel, counted from the
 * window's corner; the first of equal ones.  With `rectified` it gets -1 where
 * the maximum is not positive, because the relu before the pooling passes no
 * gradient there. */
void kernel_maxpool(const struct pool_rows *r, const float *x,
                    struct pool_span rows, bool rectified, float *y,
                    int32_t *from);

/* Adds each gradient of one output row, g (out_width, lanes), to the pixel of
 * dx (height, in_width, lanes) that had the maximum.  With is_halving it
 * overwrites the two rows instead, so they need not be zero. */
void kernel_maxpool_grad(const struct pool_rows *r, const float *g,
                         const int32_t *from, struct pool_span rows, float *dx);

#endif
