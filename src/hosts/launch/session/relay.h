/* SPDX-License-Identifier: Apache-2.0 */
/* One end's part in carrying a worker's standard streams and its tunnel over
 * the stream of a session.  sshd forwards nothing.
 *
 * The far end listens on the loopback of the host.  When the worker connects
 * there, the near end connects to the coordinator.  A worker has one connection
 * at a time, so an end stops reading while it cannot write, and it passes bytes
 * on as they arrive, as TCP does. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_RELAY_H
#define EBSP_HOSTS_LAUNCH_SESSION_RELAY_H

#include "base/rd.h"
#include "hosts/launch/session/frames.h"
#include "hosts/launch/session/stream.h"

enum relay_fd {
    RELAY_TEXT_IN, /* near: from the launcher; far: from the worker */
    RELAY_TEXT_OUT,
    RELAY_ERRORS_IN,  /* only far */
    RELAY_ERRORS_OUT, /* only near */
    RELAY_SOCKET,
    RELAY_LISTENER, /* only far */
    RELAY_OWN_FDS
};
#define RELAY_FDS (RELAY_OWN_FDS + STREAM_FDS)
/* The longest poll that leaves no heartbeat out. */
#define RELAY_TICK_MS 500

struct relay {
    struct stream *stream;
    int fd[RELAY_OWN_FDS]; /* -1: closed.  The ends set the first four. */
    bool is_far;
    bool is_spare; /* the worker has a direct way, too */
    uint16_t port; /* the far end listens on it, the near end connects to it */
    /* A connection is over when each end has sent its END. */
    bool is_sending, is_receiving;
    uint64_t n_dropped; /* bytes of text that the user has not been told of */

    size_t n_peeked;  /* bytes that are borrowed from the stream */
    struct rd unread; /* of those */
    struct relay_reader reader;
    struct relay_piece piece; /* waits to be delivered */
};

/* It has to be released after a failure, too. */
int relay_init(struct relay *r, struct err *err);
void relay_release(struct relay *r);
/* Takes over a descriptor. */
void relay_set_fd(struct relay *r, enum relay_fd which, int fd);
/* Opens the far end of the tunnel, and sets r->port. */
int relay_listen(struct relay *r, struct err *err);

/* Fills in what to poll for, and returns the longest time for that in ms. */
int relay_watch(const struct relay *r, struct pollfd p[RELAY_FDS], int64_t now);
/* Moves the bytes that can move after that poll; stream_send has to follow.
 * ERR_PROTO. */
int relay_move(struct relay *r, const struct pollfd p[RELAY_FDS], int64_t now,
               struct err *err);
/* Returns whether this end has nothing more to write into the stream. */
bool relay_is_drained(const struct relay *r);
/* Waits a moment until the coordinator has read all of the connection. */
void relay_await_close(struct relay *r);

#endif
