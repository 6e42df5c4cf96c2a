/* SPDX-License-Identifier: Apache-2.0 */
/* The median of a few times. */
#ifndef EBSP_COMMON_MEDIAN_H
#define EBSP_COMMON_MEDIAN_H

#include <stdint.h>

/* Sorts n numbers and returns their median, or 0 for none.  Of two middle ones
 * it takes the smaller, because a disturbance only makes a time longer. */
static inline double
median_find(double *v, uint64_t n)
{
    for (uint64_t i = 1; i < n; i++) {
        double x = v[i];
        uint64_t k = i;

        for (; k > 0 && v[k - 1] > x; k--)
            v[k] = v[k - 1];
        v[k] = x;
    }
    return n > 0 ? v[(n - 1) / 2] : 0;
}

#endif
