/* SPDX-License-Identifier: Apache-2.0 */
/* A stream of bytes in both directions that outlasts its connections.
 *
 * Each side keeps what it has written until the other one has taken it, and
 * sends that again over the next connection.  A packet has these fields, in
 * little-endian order, and then n bytes:
 *
 *     u8 flags, u32 code, u32 n, u64 position of its first byte,
 *     u64 bytes that its sender has taken
 *
 * A side sends a packet at least every second.  It has room for all that the
 * other side may send, so it always reads, and a reader that has stopped holds
 * up neither these heartbeats nor an abort. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_STREAM_H
#define EBSP_HOSTS_LAUNCH_SESSION_STREAM_H

#include <poll.h>
#include <stddef.h>
#include <stdint.h>

struct err;
struct stream;

#define STREAM_WINDOW  ((size_t)4 << 20) /* twice the window of OpenSSH */
#define STREAM_HEAD    25
#define STREAM_PAYLOAD (32768 - STREAM_HEAD) /* fills one packet of ssh */
#define STREAM_FDS     2

struct stream *stream_new(struct err *err);
void stream_free(struct stream *s);

/* ---- connections ---- */

/* Takes over the descriptors, and closes those of the last connection. */
void stream_connect(struct stream *s, int in, int out, int64_t now);
void stream_disconnect(struct stream *s);
bool stream_is_connected(const struct stream *s);
/* Returns whether a packet has ever arrived. */
bool stream_has_heard(const struct stream *s);
/* Returns the time since the last packet, or since the connection began. */
int64_t stream_get_silence(const struct stream *s, int64_t now);
/* Returns for how long the connection has missed no heartbeat; -1: it misses
 * one now, or there is no connection. */
int64_t stream_get_uptime(const struct stream *s, int64_t now);

void stream_watch(const struct stream *s, struct pollfd p[STREAM_FDS]);
/* Neither blocks.  An error, or a packet that breaks the rules, closes the
 * connection. */
void stream_receive(struct stream *s, int64_t now);
void stream_send(struct stream *s, int64_t now);
/* The part of stream_receive behind the reading.  False: a packet is wrong. */
bool stream_accept(struct stream *s, const uint8_t *bytes, size_t n);

/* ---- bytes ---- */

/* A stream that is closed has none. */
size_t stream_get_room(const struct stream *s);
/* Returns whether written bytes wait for the connection to take them. */
bool stream_has_unsent(const struct stream *s);
void stream_write(struct stream *s, const void *bytes, size_t n);
/* Borrows some bytes that have arrived, until stream_take. */
size_t stream_peek(const struct stream *s, const uint8_t **bytes);
void stream_take(struct stream *s, size_t n);

/* Ends the bytes of this side.  The other side learns that, with the code, when
 * it has taken all of them. */
void stream_close(struct stream *s, uint32_t code);
bool stream_was_closed(const struct stream *s, uint32_t *code);
/* The other side learns this ahead of all bytes that wait. */
void stream_abort(struct stream *s);
bool stream_was_aborted(const struct stream *s);

#endif
