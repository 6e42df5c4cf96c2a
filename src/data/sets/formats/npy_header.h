/* SPDX-License-Identifier: Apache-2.0 */
/* The header of NumPy's files (.npy, and the members of .npz), versions 1 to 3:
 * the type, order and shape of the array that follows. */
#ifndef EBSP_DATA_SETS_FORMATS_NPY_HEADER_H
#define EBSP_DATA_SETS_FORMATS_NPY_HEADER_H

#include "data/sets/numtype.h"

#include <stdint.h>

struct err;
struct input;

#define NPY_MAX_DIMS 32

struct npy_header {
    /* The type of the numbers. Strings have the kind 'S' (bytes) or 'U'
     * (characters of 4 bytes). */
    struct numtype type;
    uint32_t n_chars; /* of a string */
    bool is_fortran;  /* the first index runs fastest */
    int n_dims;       /* 0: one number */
    int64_t dim[NPY_MAX_DIMS];
    uint64_t n_items;
    uint32_t item_bytes;
    bool as_floats; /* set by a caller that wants floats from bytes, too */
};

/* Leaves the input at the first item.  ERR_CONFIG also for types that are no
 * numbers and for more items than the file can have. */
int npy_header_read(struct npy_header *h, struct input *in, struct err *err);

#endif
