/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a text into the shapes of its lines (model.h) and the code for all the
 * rest.  A shape is stored when it first comes. */
#ifndef EBSP_CORE_RUNDIR_PACK_LINES_H
#define EBSP_CORE_RUNDIR_PACK_LINES_H

#include "core/rundir/pack/number.h"

#include <stddef.h>

struct buf;
struct err;
struct rd;

/* Fills the empty `shapes`, with at most n bytes, and appends to `code`. */
int pack_encode_lines(const char *text, size_t n, struct buf *shapes,
                      struct buf *code, struct err *err);
/* Takes hostile bytes.  1: they have filled `to`; 0: they are damaged; -1:
 * memory has run out. */
int pack_decode_lines(const char *shapes, size_t n, struct rd *code,
                      struct pack_text to, struct err *err);

#endif
