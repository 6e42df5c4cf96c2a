/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a process that the coordinator has started, a worker or a
 * parameter server, on its own event loop: it connects to the coordinator,
 * sends heartbeats, notices when the coordinator is silent, connects again, and
 * ends with a reason.  It ends at once when its stdin does: then the process
 * that has started it is gone. */
#ifndef EBSP_NET_IO_UPLINK_H
#define EBSP_NET_IO_UPLINK_H

#include "base/err.h"
#include "net/io/conn.h"
#include "net/io/loop.h"

struct join;

struct uplink_handlers {
    /* For the connection; its on_closed calls uplink_on_closed. */
    const struct conn_handlers *frames;
    /* The connection is made; it is lost.  Both may be NULL. */
    void (*on_connected)(void *ctx);
    void (*on_lost)(void *ctx);
    /* Every second.  Returns how long the coordinator may be silent. */
    int64_t (*on_beat)(void *ctx, int64_t now_ns);
    /* The process does not try to connect any more, and the coordinator has not
     * refused it.  True: it will call uplink_end itself.  May be NULL. */
    bool (*on_give_up)(void *ctx, const struct err *why);
    /* The process ends: closes everything else that is on the loop. */
    void (*on_end)(void *ctx);
    /* Connects again when the connection is lost; else that ends the
     * process. */
    bool returns;
};

struct uplink {
    const struct uplink_handlers *h;
    void *ctx;
    const struct join *join;
    uv_loop_t loop;
    struct conn *conn; /* authenticated; NULL: not connected */
    /* Silence before this does not count: this process did not run, and what
     * has come meanwhile is not read yet. */
    int64_t excused_ns;
    bool ending;
    struct err err; /* why the process ends */

    uv_timer_t beat, retry;
    uv_poll_t orphan; /* stdin */
    int64_t beat_ns;
    bool joined;  /* it has been connected */
    bool refused; /* the coordinator has sent ERROR */
    bool has_given_up;
    uint64_t retry_ms;
    int64_t tried_ns; /* when the last try to connect began */
    int64_t lost_ns;  /* when the connection was lost; 0: it works */
};

/* Starts to connect.  `join` is borrowed.  After -1 there is nothing to
 * release. */
int uplink_open(struct uplink *u, const struct join *join,
                const struct uplink_handlers *h, void *ctx, struct err *err);
/* Runs the loop until the process has ended; -1: with an error. */
int uplink_run(struct uplink *u, struct err *err);
/* After that: waits until all handles are closed. */
void uplink_release(struct uplink *u);

/* Ends the process: at once without a connection, else when what is queued is
 * sent.  why: NULL or the reason; the first one counts. */
void uplink_end(struct uplink *u, const struct err *why);
/* Like uplink_end, but also sends the reason to the coordinator. */
void uplink_fail(struct uplink *u, const struct err *why);

/* Stops waiting for the coordinator, as if the time for that were over. */
void uplink_give_up(struct uplink *u, const struct err *why);

/* The coordinator treats this connection as a good one: if it is lost, the time
 * for connecting again starts anew. */
void uplink_settle(struct uplink *u);
/* Handles ERROR: the coordinator does without this process.  Always -1, for
 * on_frame. */
int uplink_on_error(struct uplink *u, const void *body, size_t n,
                    struct err *err);
void uplink_on_closed(struct uplink *u, const struct err *why);

#endif
