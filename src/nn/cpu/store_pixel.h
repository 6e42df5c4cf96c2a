/* SPDX-License-Identifier: Apache-2.0 */
/* The last step of our convolutions, in the registers of lanes.h. */
#ifndef EBSP_NN_CPU_STORE_PIXEL_H
#define EBSP_NN_CPU_STORE_PIXEL_H

#include "nn/cpu/lanes.h"
#include "nn/cpu/simd.h"

/* Writes n channels to o->y + at, by the rules of struct pixel_output.  v has
 * the bias already. */
LANES_INLINE void
store_pixel(const struct pixel_output *o, size_t at, size_t n, lanes v)
{
    const lanes zero = {0};

    if (o->is_added)
        v += lanes_get(o->y + at, 0, n);
    if (o->slope)
        v = lanes_pick(o->mask ? lanes_get(o->mask + at, 0, n) <= zero
                               : v < zero,
                       lanes_all(*o->slope) * v, v);
    lanes_put(o->y + at, 0, n, v);
}

#endif
