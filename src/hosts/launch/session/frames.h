/* SPDX-License-Identifier: Apache-2.0 */
/* What a relay (relay.h) writes into the stream, in either direction.  A frame
 * is its kind in one byte, a length in two bytes (little-endian), and so many
 * bytes. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_FRAMES_H
#define EBSP_HOSTS_LAUNCH_SESSION_FRAMES_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct rd;

#define RELAY_HEAD 3

enum relay_kind {
    RELAY_NONE,  /* no frame has this kind */
    RELAY_TEXT,  /* bytes of the worker's standard input or output */
    RELAY_DATA,  /* bytes of its connection */
    RELAY_OPEN,  /* the worker has connected; it has no bytes */
    RELAY_END,   /* the last frame of a connection; it has no bytes */
    RELAY_ERRORS /* bytes of the worker's standard error */
};

/* All zero at the beginning of the stream. */
struct relay_reader {
    uint8_t head[RELAY_HEAD];
    size_t n_head; /* bytes of the head that have arrived */
    size_t left;   /* bytes of the frame that have not */
};

/* A frame, or as much of it as has arrived. */
struct relay_piece {
    enum relay_kind kind;
    const uint8_t *bytes;
    size_t n;
};

void relay_put_head(uint8_t to[RELAY_HEAD], enum relay_kind kind, uint16_t n);
/* Takes the next piece from `in`, and borrows its bytes.  RELAY_NONE: all of
 * `in` is used up.  ERR_PROTO. */
int relay_read_piece(struct relay_reader *r, struct rd *in,
                     struct relay_piece *piece, struct err *err);

#endif
