/* SPDX-License-Identifier: Apache-2.0 */
/* The two ends of a blob's way over a connection (wire/msg_blob.h).  A failure
 * to send closes the connection. */
#ifndef EBSP_NET_IO_BLOB_FLOW_H
#define EBSP_NET_IO_BLOB_FLOW_H

#include "net/io/blob/blob.h"
#include "net/io/blob/pace.h"
#include "net/io/conn.h"

/* The bytes of a frame BLOB without its bulk. */
#define BLOB_FRAME_BYTES (FRAME_HEAD_BYTES + 48)

void blob_send(struct conn *c, const struct msg_blob *m);
/* Does the work of conn_handlers.on_body.  A piece lands in *landing, which is
 * allocated once, because its blob may be dropped in the middle of the frame.
 */
int blob_place(const struct frame_head *h, const void *body, char **landing,
               void **bulk, struct err *err);

struct blob_in {
    struct blob *blob; /* NULL for WIRE_BLOB_OF_ZEROS */
    uint64_t n_bytes;
    struct blob_pace pace;
};

/* Takes over the reference. */
void blob_in_begin(struct blob_in *in, struct blob *b);
void blob_in_ask(struct blob_in *in, struct conn *c, bool is_urgent);
/* Returns whether this PIECE is the next that was asked for.  Others are left
 * over from a transfer that was given up. */
bool blob_in_expects(const struct blob_in *in, const struct msg_blob *m);
int blob_in_take(struct blob_in *in, const struct msg_blob *m,
                 const void *bytes, struct err *err);

/* The bytes that were asked for, and are not sent yet. */
struct blob_out {
    uint64_t next, end;
};

/* Takes a NEED.  In both functions a blob of NULL is WIRE_BLOB_OF_ZEROS. */
int blob_out_take(struct blob_out *out, const struct blob *b,
                  const struct msg_blob *m, struct err *err);
/* Sends as far as the blob is filled.  Returns the bytes of these frames. */
uint64_t blob_out_send(struct blob_out *out, struct blob *b, struct conn *c);

#endif
