/* SPDX-License-Identifier: Apache-2.0 */
/* Requests to a running job, through the Unix socket "ctl" in its run
 * directory: see ebsp-ctl(1).
 *
 * A request is a line of JSON, {"do": "remove-worker", "rank": 2}; its answer
 * is {"ok": true, ...} or {"ok": false, "code": exit status, "error": text}. */
#ifndef EBSP_LIVE_COORDINATOR_CONTROL_CONTROL_H
#define EBSP_LIVE_COORDINATOR_CONTROL_CONTROL_H

#include "base/json.h"
#include "net/io/local.h"
#include "net/io/loop.h"

#include <stddef.h>
#include <stdint.h>

struct buf;
struct control;
struct err;
struct log;
struct coordinator;

#define CONTROL_SOCKET     "ctl" /* in the run directory */
#define CONTROL_HOST_CAP   256
#define CONTROL_MAX_SLOTS  256
#define CONTROL_MAX_EXPIRY 1e9   /* seconds */
#define CONTROL_MAX_WAIT   86400 /* seconds */

enum control_verb {
    CONTROL_STATUS,
    CONTROL_CHECKPOINT,
    CONTROL_STOP,
    CONTROL_ADD_WORKER,
    CONTROL_REMOVE_WORKER,
    CONTROL_CUT,
    CONTROL_SEVER,
    CONTROL_INVITE,
    CONTROL_REVOKE,
    CONTROL_SLOW,
    CONTROL_PACE,
    CONTROL_NET
};

struct control_request {
    enum control_verb verb;
    /* checkpoint, stop: answer when it is done, after this many seconds at the
     * latest; 0: at once. */
    double wait_s;
    char host[CONTROL_HOST_CAP]; /* add-worker */
    uint32_t slots;              /* add-worker: number of workers */
    uint32_t rank;               /* remove-worker, cut, sever */
    char *text;       /* slow, pace, net: what to emulate; revoke: a name */
    double expires_s; /* invite: after so many seconds; 0: never */
    uint32_t uses;    /* invite: for so many joiners; 0: any number */
};

/* The sockets of the clients that wait for the end of the run. */
struct control_waiters {
    int fd[LOCAL_MAX_PEERS];
    size_t n;
};

/* Parses any bytes.  ERR_PROTO with the reason when they are not a request,
 * ERR_USAGE for an impossible host name. */
int control_read(struct control_request *to, const char *line, size_t n,
                 struct err *err);
void control_request_release(struct control_request *q);

/* Opens the socket.  run: the run directory, whose lock the caller holds.  The
 * coordinator and the log are borrowed. */
struct control *control_new(uv_loop_t *loop, struct coordinator *co,
                            const char *run, struct log *log, struct err *err);
/* Removes the socket and frees itself on the loop, which must keep running for
 * that.  NULL is fine. */
struct control_waiters control_close(struct control *c);
/* Answers these clients and closes their sockets.  They may resume the run at
 * once, so the caller must have released its directory and its ports. */
void control_report_end(const struct control_waiters *waiters, int exit_status);

/* ---- for control.c ------------------------------------------------------- */

/* The joiners of the run; NULL: it takes none. */
struct joiners *control_get_joiners(const struct coordinator *co);
/* The answer to "status".  run: full path. */
int control_status(const struct coordinator *co, const char *run,
                   double uptime_s, struct buf *to, struct err *err);
/* Full path of the newest checkpoint, or JSON null; NULL: out of memory. */
json_t *control_checkpoint(const struct coordinator *co, const char *run);

#endif
