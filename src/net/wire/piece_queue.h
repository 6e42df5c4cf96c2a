/* SPDX-License-Identifier: Apache-2.0 */
/* Chosen parts of a vector that wait to be sent, and how they are cut into
 * pieces.  The sender (io/ranges.c) uses it, and so does sum/packed.c, which
 * compresses the same pieces before they are sent. */
#ifndef EBSP_NET_WIRE_PIECE_QUEUE_H
#define EBSP_NET_WIRE_PIECE_QUEUE_H

#include "net/wire/pieces.h"

/* A struct of zeros is empty. */
struct piece_queue {
    struct piece *part; /* [cap]; those from `next` to `n` wait */
    size_t next, n, cap;
};

void piece_queue_release(struct piece_queue *q);
/* Appends floats.  They are joined with the last part that waits if they adjoin
 * it.  It fails only if there is no memory. */
int piece_queue_add(struct piece_queue *q, size_t first, size_t count,
                    struct err *err);
/* Removes and returns the first part, or its first PIECE_MAX floats.  The queue
 * must not be empty. */
struct piece piece_queue_take(struct piece_queue *q);

static inline bool
piece_queue_is_empty(const struct piece_queue *q)
{
    return q->next == q->n;
}

#endif
