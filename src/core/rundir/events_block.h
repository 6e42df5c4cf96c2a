/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses a piece of the event stream without loss.
 *
 * Deflate alone does badly on the digits of times, between which the same keys
 * come again and again.  So the numbers are taken out of the text, and each is
 * coded against a prediction (pack/model.h). */
#ifndef EBSP_CORE_RUNDIR_EVENTS_BLOCK_H
#define EBSP_CORE_RUNDIR_EVENTS_BLOCK_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

/* Most bytes of text in a block. */
#define EVENTS_BLOCK_TEXT ((size_t)8 << 20)
/* Most bytes of what it has deflated, and of the whole block. */
#define EVENTS_BLOCK_MAX  (4 * EVENTS_BLOCK_TEXT)
#define EVENTS_BLOCK_HEAD 12

struct events_block_sizes {
    uint32_t text;
    uint32_t inflated; /* what its stream of zlib holds */
    uint32_t stored;   /* behind the head */
    bool is_coded;     /* else it has the first format */
};

/* Appends the block for 1 to EVENTS_BLOCK_TEXT bytes, which may be any. */
int events_block_encode(const char *text, size_t n, struct buf *to,
                        struct err *err);
/* These two take hostile bytes.  ERR_CONFIG: the block is damaged. */
int events_block_read_head(const uint8_t head[EVENTS_BLOCK_HEAD],
                           struct events_block_sizes *sizes, struct err *err);
/* Appends the text of the sizes->stored bytes behind the head. */
int events_block_decode(const struct events_block_sizes *sizes,
                        const void *stored, struct buf *to, struct err *err);

#endif
