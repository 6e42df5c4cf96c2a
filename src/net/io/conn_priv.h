/* SPDX-License-Identifier: Apache-2.0 */
/* What other files of this folder use of a conn beyond conn.h: most of it is
 * its state before the peer is authenticated. */
#ifndef EBSP_NET_IO_CONN_PRIV_H
#define EBSP_NET_IO_CONN_PRIV_H

#include "net/io/conn.h"
#include "net/io/tls.h"

/* Creates a conn without a connected socket, with the limits of an
 * unauthenticated peer: bodies of WIRE_MAX_HELLO bytes, no bulk, no reason when
 * it is refused.  From here on only conn_close frees it. */
struct conn *conn_new(uv_loop_t *loop, struct err *err);
/* The socket to connect, or to accept into. */
uv_tcp_t *conn_get_tcp(struct conn *c);
/* Sets conn_get_peer before the socket is connected. */
void conn_set_peer(struct conn *c, const struct sockaddr_storage *a);
/* Before conn_start: uses TLS. */
int conn_set_tls(struct conn *c, struct tls_ctx *ctx, struct err *err);
struct tls *conn_get_tls(struct conn *c); /* NULL: plain */
/* Returns whether the TLS handshake is over or not needed. */
bool conn_has_greeted(const struct conn *c);
/* The socket is connected: sets its options and starts reading. */
int conn_start(struct conn *c, struct err *err);
/* Calls conn_fail with ERR_SYS "`what` within N s" after `ms`; what NULL:
 * never.  N is limit_ms in seconds: `ms` may be what is left of it.  `what` is
 * borrowed. */
void conn_set_deadline(struct conn *c, int64_t ms, int64_t limit_ms,
                       const char *what);
/* Has the deadline passed? */
bool conn_is_overdue(const struct conn *c);
/* The peer is authenticated: full limits, and later errors are sent to it. */
void conn_set_trusted(struct conn *c);
/* Closes with a reason, unless it is closing. */
void conn_fail(struct conn *c, const struct err *why);
/* Returns whether the caller has set its handlers, or the conn is closing. */
bool conn_is_taken(const struct conn *c);

/* ---- for tests ----------------------------------------------------------- */

/* Limits of conn_close(flush): without progress, and for the peer to close. */
void conn_set_patience(struct conn *c, int64_t stall_ms, int64_t linger_ms);

#define IO_GRACE_MS 1000 /* the usual grace_ms */

struct listener_limits {
    int64_t auth_ms; /* from accept to a valid HELLO */
    /* Replaces auth_ms while all places are taken and other connections wait.
     * The limit is shorter still when many wait. */
    int64_t grace_ms;
    uint32_t max_pending; /* places */
};
void listener_set_limits(struct listener *l, const struct listener_limits *to);

#endif
