/* SPDX-License-Identifier: Apache-2.0 */
/* Sends chosen parts of a vector over a connection, in any order, as MSG_RANGE
 * frames.  As in deliver.h only a few frames are queued at a time. */
#ifndef EBSP_NET_IO_RANGES_H
#define EBSP_NET_IO_RANGES_H

#include "net/wire/msg_lockstep.h"
#include "net/wire/pieces.h"

struct conn;
struct ranges;

/* The most bytes of a frame's bulk.  A codec may need more than the floats. */
#define RANGES_MAX_BULK (4 * PIECE_MAX * sizeof(float))

struct ranges_handlers {
    /* Optional.  Writes the bulk of a range into RANGES_MAX_BULK bytes, may
     * mark the range as packed, and returns the bytes.  If it returns 0 the
     * floats are sent from the vector, and must not change until the peer
     * answers. */
    size_t (*pack)(void *ctx, struct msg_range *m, void *to);
    /* Follows ranges_flush: frames that are sent from now on come later than
     * all ranges. */
    void (*on_queued)(void *ctx);
};

/* Borrows the vector, which may be NULL if `pack` writes every bulk.  NULL: out
 * of memory. */
struct ranges *ranges_new(struct conn *c, const float *v,
                          const struct ranges_handlers *h, void *ctx);
/* Adds floats to those that wait.  A failure closes the connection. */
void ranges_add(struct ranges *r, size_t first, size_t count);
/* Starts to send those that wait. */
void ranges_send(struct ranges *r);
/* Like ranges_send, and then calls on_queued, perhaps from in here. */
void ranges_flush(struct ranges *r);
/* Sends nothing more and calls no handler; the memory is freed when the
 * connection has given it back.  NULL is fine. */
void ranges_close(struct ranges *r);

#endif
