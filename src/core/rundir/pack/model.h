/* SPDX-License-Identifier: Apache-2.0 */
/* Predicts each line of events from those before it, and codes only where it
 * differs.  Any text comes back, but only events become small.  Every change
 * to a prediction makes a new format of blocks.
 *
 * A line is a shape and its numbers.  The shape is the line with a 0 for each
 * number, as in {"t":0,"event":"add","rank":0}.  The functions encode or decode
 * as those of coder.h do. */
#ifndef EBSP_CORE_RUNDIR_PACK_MODEL_H
#define EBSP_CORE_RUNDIR_PACK_MODEL_H

#include "core/rundir/pack/number.h"

#include <stddef.h>

struct coder;
struct pack_model;

/* Free it with mem_free.  NULL: memory has run out. */
struct pack_model *pack_model_new(struct coder *coder);
/* Codes which of the caller's shapes the next line has. */
uint8_t pack_model_code_shape(struct pack_model *m, uint8_t index);
/* Tells that shape, which must last until the line's last number. */
void pack_model_begin_line(struct pack_model *m, const char *shape, size_t n);
/* Codes the number for the next 0 of the shape. */
struct pack_number pack_model_code_number(struct pack_model *m,
                                          struct pack_number x);

#endif
