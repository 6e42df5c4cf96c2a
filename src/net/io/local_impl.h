/* SPDX-License-Identifier: Apache-2.0 */
/* The inside of io/local.h, shared by local.c, local_peer.c and local_ask.c. */
#ifndef EBSP_NET_IO_LOCAL_IMPL_H
#define EBSP_NET_IO_LOCAL_IMPL_H

#include "net/io/local.h"

#include <sys/un.h>

enum local_state {
    LOCAL_FREE,    /* no peer */
    LOCAL_READING, /* waits for a request of the peer */
    LOCAL_ASKED,   /* waits for the answer of this process */
    LOCAL_WRITING, /* the peer is taking the answer */
    LOCAL_LEAVING, /* the same, closed afterwards */
    LOCAL_CLOSED   /* handles are closing */
};

struct local_peer {
    struct local_server *server;
    uv_pipe_t pipe;
    uv_timer_t timer; /* runs while the peer has to act */
    bool due;         /* the timer has fired once */
    int n_handles;    /* not yet closed */
    enum local_state state;
    bool known; /* on_request was called */
    uid_t uid;
    pid_t pid;
    char *in; /* LOCAL_MAX_LINE bytes and a newline */
    size_t n_in;
};

struct local_server {
    uv_pipe_t pipe;
    bool bound, closing, is_closed;
    bool waiting; /* libuv holds a connection that has no place */
    char *path;
    dev_t dev; /* of the socket that was made at `path` */
    ino_t ino;
    /* One more than LOCAL_MAX_PEERS: the last one is refused with an answer.
     * All memory is allocated at the start, so accepting cannot fail for lack
     * of it. */
    struct local_peer peer[LOCAL_MAX_PEERS + 1];
    char *in;    /* buffers of all peers */
    int n_peers; /* not LOCAL_FREE */
    int64_t idle_ms;
    const struct local_handlers *handlers;
    void *ctx;
};

/* local_peer.c: accepts the connection that libuv holds. */
void local_accept(struct local_server *s);
/* The local_server closes: an answer that is being written has linger_ms
 * left. */
void local_peer_leave(struct local_peer *p, int64_t linger_ms);

/* local.c: frees the local_server after its last peer. */
void local_free_if_closed(struct local_server *s);

/* local_ask.c: makes the address of a socket at any path.  *dir is a descriptor
 * that must stay open while the address is used, or -1. */
int local_address(struct sockaddr_un *to, int *dir, const char *path,
                  struct err *err);

#endif
