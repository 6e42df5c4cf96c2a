/* SPDX-License-Identifier: Apache-2.0 */
/* Arithmetic for cutting loops into blocks.  Private to nn/. */
#ifndef EBSP_NN_CPU_SIZES_H
#define EBSP_NN_CPU_SIZES_H

#include <stddef.h>

static inline size_t
min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* The size, a multiple of `unit`, that divides n into equal parts of at most
 * `most`. */
static inline size_t
even_part(size_t n, size_t most, size_t unit)
{
    size_t units = (n + unit - 1) / unit;
    size_t parts = (units + most / unit - 1) / (most / unit);

    return (units + parts - 1) / parts * unit;
}

#endif
