/* SPDX-License-Identifier: Apache-2.0 */
/* Cuts the flat vector of parameters into contiguous ranges of nearly equal
 * size, one per parameter server. */
#ifndef EBSP_NN_RANGE_H
#define EBSP_NN_RANGE_H

#include "nn/segment.h"

#include <stdint.h>

struct err;

struct range {
    size_t first, count; /* floats, multiples of SEGMENT_ALIGN */
};

/* Range k of n; n is at most range_most.  Sizes differ by at most SEGMENT_ALIGN
 * floats: a tensor is cut where a range ends. */
struct range range_get(size_t n_floats, uint32_t k, uint32_t n);
/* Like range_get, but a tensor is cut only at a multiple of RANGE_BLOCK from
 * its beginning, unless the ranges are too short for that.  So a codec with
 * blocks of this size gives the same numbers for the ranges as for the whole
 * vector. */
#define RANGE_BLOCK 256
struct range range_get_blocks(const struct segtab *t, uint32_t k, uint32_t n);
/* The largest number of ranges without an empty one. */
size_t range_most(size_t n_floats);

/* Makes the table of one range: its segments, and its parts of those that are
 * cut.  Offsets count from the beginning of the range. */
int range_cut(const struct segtab *t, const struct range *r,
              struct segtab *part, struct err *err);
/* The index in t of the first segment that range_cut takes. */
size_t range_find_segment(const struct segtab *t, const struct range *r);
void range_release(struct segtab *part);

#endif
