/* SPDX-License-Identifier: Apache-2.0 */
/* BLOB moves the state of a program in lockstep (io/blob/blob.h).  The receiver
 * asks for each piece, and so it alone decides how fast they come.
 *
 *   coordinator                      the lead's agent
 *              <------------------  COLLECT names a blob
 *   NEED ------------------------>                      unless it can map that
 *              <------------------  PIECE               and so on
 *   RESULT ---------------------->                      perhaps with KEEP
 *              <------------------  KEPT, ORPHANED
 *   DONE ------------------------>                      ends KEEP
 *
 *   coordinator                      an agent that gets the state
 *   OFFER ----------------------->
 *              <------------------  NEED                unless it can map that
 *   PIECE ----------------------->                      and so on
 *              <------------------  HAVE
 *   RESULT, DROP ---------------->
 */
#ifndef EBSP_NET_WIRE_MSG_BLOB_H
#define EBSP_NET_WIRE_MSG_BLOB_H

#include "net/wire/msg.h"

#define WIRE_MAX_BLOB       ((uint64_t)1 << 42)
#define WIRE_MAX_BLOB_PIECE ((uint64_t)256 << 10)
/* The number of a blob of zeros that every agent has, to measure its link. */
#define WIRE_BLOB_OF_ZEROS 0

struct in;

struct msg_blob_place {
    uint64_t id;
    uint64_t n_bytes; /* a multiple of 4; 0: there is no blob */
    uint32_t pid, fd; /* pid 0: it is not on the receiver's machine */
};

enum msg_blob_verb {
    BLOB_NEED,
    BLOB_PIECE,
    BLOB_KEPT,     /* is said over each new connection */
    BLOB_ORPHANED, /* the same, and the agent's program has ended */
    BLOB_DONE,
    BLOB_OFFER,
    BLOB_HAVE,
    BLOB_DROP
};

struct msg_blob {
    uint32_t verb;
    struct msg_blob_place blob; /* only OFFER and HAVE have more than `id` */
    uint64_t first, count;      /* bytes of NEED and PIECE */
    uint32_t serial;            /* of an OFFER, which HAVE repeats */
};

void msg_put_blob_place(struct buf *b, const struct msg_blob_place *m);
struct msg_blob_place msg_read_blob_place(struct in *in);
void msg_put_blob(struct buf *b, const struct msg_blob *m);
/* ERR_PROTO. */
int msg_get_blob(struct msg_blob *m, const void *p, size_t n, struct err *err);

#endif
