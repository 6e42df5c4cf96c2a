/* SPDX-License-Identifier: Apache-2.0 */
/* Receiving a vector in MSG_PIECE frames (wire/pieces.h).  `id` is the
 * iteration field of its pieces; a piece of another vector is ERR_PROTO. */
#ifndef EBSP_NET_WIRE_VECTOR_IN_H
#define EBSP_NET_WIRE_VECTOR_IN_H

#include "net/wire/pieces.h"

struct err;
struct frame_head;

/* The frame's body has arrived: sets *bulk to the place of its floats in v, the
 * whole vector.  ERR_PROTO unless it is the next piece. */
int vector_in_place(const struct pieces *coming, uint64_t id,
                    const struct frame_head *h, const void *body, float *v,
                    void **bulk, struct err *err);
/* Like vector_in_place for a vector that comes encoded, as one piece of at most
 * `most` bytes.  The caller chooses their place. */
int vector_in_check_packed(const struct pieces *coming, uint64_t id,
                           const struct frame_head *h, const void *body,
                           size_t most, struct err *err);
/* The whole frame has arrived: counts its floats. */
int vector_in_add(struct pieces *coming, uint64_t id,
                  const struct frame_head *h, const void *body,
                  struct err *err);
/* ERR_PROTO when a frame of a type without bulk has one. */
int vector_in_refuse(const struct frame_head *h, struct err *err);

#endif
