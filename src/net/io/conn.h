/* SPDX-License-Identifier: Apache-2.0 */
/* Framed, authenticated connections on a libuv loop, plain or in TLS.
 *
 * Use a conn only on the thread of its loop.  Callbacks come from the loop.  A
 * conn may be closed in any of them; it is freed later, after on_closed.
 *
 * The process must ignore SIGPIPE.  Handlers are borrowed, usually static. */
#ifndef EBSP_NET_IO_CONN_H
#define EBSP_NET_IO_CONN_H

#include "net/wire/msg.h"

#include <uv.h>

struct buf;
struct conn;
struct err;
struct link_spec;

#define IO_KEY_BYTES     32
#define IO_AUTH_LIMIT_MS 5000
#define IO_MAX_PENDING   64 /* connections not yet authenticated */

/* How frames travel.  All false: plain, on the loopback only. */
struct io_security {
    bool tls; /* TLS 1.3 with the run key as PSK: on any network */
    /* Plain frames on any network.  Others on the path can read and change
     * them, so the caller warns. */
    bool insecure;
};

struct conn_handlers {
    /* A frame's body has arrived, its sum is right and its type is known.  If
     * the frame has a bulk, set *bulk to memory for bulk_len bytes that stays
     * valid until on_frame or on_closed (left NULL: the bulk is refused), or
     * return -1 to refuse (err filled; the conn closes). */
    int (*on_body)(void *ctx, struct conn *c, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err);
    /* The frame is complete, its bulk is intact. -1 closes the conn. */
    int (*on_frame)(void *ctx, struct conn *c, const struct frame_head *h,
                    const void *body, void *bulk, struct err *err);
    /* The last call for this conn.  why->code is ERR_OK when conn_close was
     * called or the peer closed between frames.  In TLS a peer announces that
     * it closes; without that the connection is lost (ERR_SYS). */
    void (*on_closed)(void *ctx, struct conn *c, const struct err *why);
};

/* When the first byte of the frame being delivered arrived, and when the last
 * byte of the connection did (clock_now_ns). */
int64_t conn_get_frame_start(const struct conn *c);
int64_t conn_get_last_heard(const struct conn *c);
/* Bytes on the connection: with TLS a little more than those of frames. */
uint64_t conn_get_received(const struct conn *c);
/* Bytes count once the kernel has taken them.  A quick peer can answer
 * many frames before the loop reports the end of their writes. */
uint64_t conn_get_sent(const struct conn *c);
/* Bytes not yet written: of frames, or of TLS records once encrypted. */
size_t conn_get_queued(const struct conn *c);
const char *conn_get_peer(const struct conn *c); /* "127.0.0.1:4711" */
/* The local address without a port, "192.0.2.7"; "" when unknown. */
#define CONN_CAP_HOST 64
void conn_get_own_host(const struct conn *c, char to[CONN_CAP_HOST]);

/* Replaces the handlers and their context; the limits of bodies and bulks,
 * which are FRAME_MAX_BODY and FRAME_MAX_BULK at first. */
void conn_set_handlers(struct conn *c, const struct conn_handlers *h,
                       void *ctx);
void conn_set_limits(struct conn *c, uint32_t max_body, uint64_t max_bulk);

/* Emulates a link on top of the real one, in both directions (io/link.h).  seed
 * decides which segments are lost.  May be called again; the order of bytes
 * stays. */
int conn_set_link(struct conn *c, const struct link_spec *spec, uint64_t seed,
                  struct err *err);
bool conn_has_link(const struct conn *c);

/* Queues a frame.  The body is copied; the bulk is borrowed until `done`
 * (status 0, or -1: not sent), which may be NULL when there is no bulk.  `done`
 * is called exactly once, later, from the loop, and before on_closed; never
 * when conn_send itself fails. */
typedef void conn_sent_fn(void *ctx, int status);
int conn_send(struct conn *c, uint16_t type, const void *body, size_t body_len,
              const void *bulk, size_t bulk_len, conn_sent_fn *done, void *ctx,
              struct err *err);
/* Queues a frame that has only a type. */
int conn_send_type(struct conn *c, uint16_t type);
/* Queues a frame without bulk. Fails like conn_send, and also if the body is
 * incomplete. */
int conn_send_body(struct conn *c, uint16_t type, const struct buf *body,
                   struct err *err);
/* Like conn_send_body, but a failure closes the connection, and on_closed
 * follows. */
void conn_send_or_close(struct conn *c, uint16_t type, const struct buf *body);
/* Sends ERROR: why this side gives up. */
void conn_send_error(struct conn *c, const struct err *why);
/* Sends BEAT, unless something is queued: that serves as a heartbeat, too. */
void conn_beat(struct conn *c);
/* Returns whether bulks have a checksum on this connection.  In TLS they have
 * none, because every record is authenticated. */
bool conn_has_sums(const struct conn *c);
/* Like conn_send, but takes the bulk's wire_hash, so that a bulk for many peers
 * is hashed only once.  bulk_sum is 0 unless conn_has_sums. */
int conn_send_summed(struct conn *c, uint16_t type, const void *body,
                     size_t body_len, const void *bulk, size_t bulk_len,
                     uint64_t bulk_sum, conn_sent_fn *done, void *ctx,
                     struct err *err);
/* Returns whether it was closed or has failed: on_closed follows with the
 * reason. */
bool conn_is_closing(const struct conn *c);
/* Stops on_body and on_frame, drops what is queued and closes.  With flush what
 * is queued is sent first, as long as the peer takes something every 5 s, and
 * the peer then has 1 s to close its side. */
void conn_close(struct conn *c, bool flush);

/* ---- the coordinator's side: listen and authenticate --------------------- */

struct listener;
struct listener_handlers {
    /* A peer has proved that it knows the key and has been sent WELCOME.  Set
     * the conn's handlers in here, or return -1 (err filled: sent to the peer
     * as ERROR, the listener closes the conn). */
    int (*on_peer)(void *ctx, struct conn *c, const struct msg_hello *hello,
                   struct err *err);
    /* A peer has failed to authenticate: for the log.  May be NULL. */
    void (*on_refused)(void *ctx, const char *peer, const struct err *why);
    /* In TLS a peer may have a key that is good for one rank and life only.
     * That of a worker is derived from the listener's (auth_derive_own).  For
     * higher ranks this returns whether there is one.  May be NULL. */
    bool (*find_key)(void *ctx, uint32_t rank, uint32_t life,
                     uint8_t key[IO_KEY_BYTES]);
};
/* host is a numeric address or "localhost"; port 0: any; key is copied.  An
 * address that is not loopback (also "0.0.0.0") is ERR_CONFIG unless `how`
 * allows it. */
struct listener *listener_new(uv_loop_t *loop, const char *host, uint16_t port,
                              const uint8_t key[IO_KEY_BYTES],
                              struct io_security how,
                              const struct listener_handlers *h, void *ctx,
                              struct err *err);
uint16_t listener_get_port(const struct listener *l);
/* Returns the address to listen on so that peers find this machine at `host`:
 * `host` itself, or `own` ("": unknown) when a NAT translates addresses and
 * `host` is no address of this machine. */
const char *listener_choose_host(const char *host, const char *own);
/* Calls no handler afterwards; frees itself on the loop. */
void listener_close(struct listener *l);

/* ---- the worker's side: connect and authenticate ------------------------- */

/* TCP asks a silent address ever more seldom.  With this `answer_ms`, a caller
 * that tries on notices soon when the network is back. */
#define CONN_ANSWER_AGAIN_MS 5000

struct conn_request {
    const char *host; /* address or name of the coordinator */
    uint16_t port;
    struct io_security how;
    const uint8_t *key; /* IO_KEY_BYTES */
    bool is_own_key;    /* it is good for this rank and life only; needs TLS */
    uint32_t rank, life;
    int64_t timeout_ms; /* for everything until on_ready */
    int64_t
        answer_ms; /* of that, the most for the answer of an address; or 0 */
    /* Once connected: for the rest, however much of timeout_ms is left.  0: it
     * is what is left. */
    int64_t welcome_ms;
};

/* Connects, proves the key, checks the coordinator's proof; then calls on_ready
 * with err OK, or without a conn and with the failure.  The request is copied.
 * If a host has several addresses, the first one that answers is used.  Set
 * handlers in on_ready.  When the coordinator refuses a worker after its proof
 * (on_peer), on_ready is called first and an ERROR frame follows. */
typedef void connect_fn(void *ctx, struct conn *c, const struct err *why);
int conn_connect(uv_loop_t *loop, const struct conn_request *to,
                 connect_fn *on_ready, void *ctx, struct err *err);

#endif
