/* SPDX-License-Identifier: Apache-2.0 */
/* How long an unauthenticated peer may keep its place in a listener when more
 * connections come than there are places. */
#ifndef EBSP_NET_IO_ADMISSION_H
#define EBSP_NET_IO_ADMISSION_H

#include <stdint.h>
#include <uv.h>

struct listener_limits;

/* All zero: no queue so far. */
struct admission {
    int64_t grace_ms; /* shortest grace since the queue began */
    int64_t last_ns;  /* when the queue was last seen */
};

/* A number for the address of a peer.  A whole IPv6 network (/64) has one
 * number: it may be a single machine. */
uint64_t admission_source(const uv_tcp_t *conn);
/* Returns how many connections wait: one in libuv, the others in the kernel. */
uint32_t admission_waiting(const uv_tcp_t *listener);
/* Returns the grace when all places are taken and n_waiting connections
 * wait. */
int64_t admission_grace(struct admission *c, const struct listener_limits *lim,
                        uint32_t n_waiting);

#endif
