/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of a tunnel (launch/tunnel.h), in either direction.  A frame is its
 * kind in one byte, a length in two bytes (little-endian), and so many bytes.
 */
#ifndef EBSP_HOSTS_LAUNCH_TUNNEL_FRAMES_H
#define EBSP_HOSTS_LAUNCH_TUNNEL_FRAMES_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct rd;

#define TUNNEL_HEAD 3

enum tunnel_kind {
    TUNNEL_NONE, /* no frame has this kind */
    TUNNEL_TEXT, /* bytes of the worker's standard input or output */
    TUNNEL_DATA, /* bytes of its connection */
    TUNNEL_OPEN, /* the worker has connected; it has no bytes */
    TUNNEL_END   /* the last frame of a connection; it has no bytes */
};

/* All zero at the beginning of the stream. */
struct tunnel_reader {
    uint8_t head[TUNNEL_HEAD];
    size_t n_head; /* bytes of the head that have arrived */
    size_t left;   /* bytes of the frame that have not */
};

/* A frame, or as much of it as has arrived. */
struct tunnel_piece {
    enum tunnel_kind kind;
    const uint8_t *bytes;
    size_t n;
};

void tunnel_put_head(uint8_t to[TUNNEL_HEAD], enum tunnel_kind kind,
                     uint16_t n);
/* Takes the next piece from `in`, and borrows its bytes.  TUNNEL_NONE: all of
 * `in` is used up.  ERR_PROTO. */
int tunnel_read_piece(struct tunnel_reader *r, struct rd *in,
                      struct tunnel_piece *piece, struct err *err);

#endif
