/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a vector over a connection in pieces (wire/pieces.h), as MSG_PIECE
 * frames.  Only a few are queued at a time: each is hashed just before it is
 * sent, while it is in the cache, other frames need not wait for the whole
 * vector, and a peer that reads slowly costs no memory. */
#ifndef EBSP_NET_IO_DELIVER_H
#define EBSP_NET_IO_DELIVER_H

#include "net/wire/pieces.h"

#include <stdint.h>

struct conn;
struct delivery;
struct err;

struct delivery_handlers {
    /* Returns the wire_hash of a piece that the caller already knows; may be
     * NULL. */
    uint64_t (*get_sum)(void *ctx, const struct piece *x);
    /* All pieces are queued: frames sent from now on follow them.  May be
     * NULL. */
    void (*on_given)(void *ctx);
    /* The vector is not used afterwards, and the delivery is freed. */
    void (*on_over)(void *ctx);
};

/* Sends n floats at v, borrowed until on_over.  iteration: of the order that
 * they belong to.  Call delivery_stop when the connection is lost before
 * on_over. */
struct delivery *delivery_new(struct conn *c, uint64_t iteration,
                              const float *v, size_t n, bool from_end,
                              const struct delivery_handlers *h, void *ctx,
                              struct err *err);
/* Makes a new delivery send these bytes, which encode its floats and are
 * borrowed like them, as one piece once all floats are ready. */
void delivery_pack(struct delivery *d, const void *bytes, size_t n_bytes);
/* The first `ready` floats (in the order of pieces.h) can be sent.  Both
 * handlers may be called from in here.  A failed send closes the connection. */
void delivery_ready(struct delivery *d, size_t ready);
/* Sends no further piece; on_over now or when the queued ones are sent. */
void delivery_stop(struct delivery *d);
/* The peer has replied, so everything is sent, even if the connection has not
 * reported it yet: calls on_over now. */
void delivery_end(struct delivery *d);
/* Returns how long, up to `now_ns`, pieces were waiting to be sent. */
int64_t delivery_get_busy_ns(const struct delivery *d, int64_t now_ns);

#endif
