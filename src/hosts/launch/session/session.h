/* SPDX-License-Identifier: Apache-2.0 */
/* A session joins a launcher to a worker on another host, and outlasts the ssh
 * connections that carry it.
 *
 *   launcher <-> near end <-> ssh <=====> sshd <-> far end <-> worker
 *
 * Each end is a process.  The near end runs ssh, and runs it again when that
 * dies or falls silent.  The far end is the worker's parent.  Between them lies
 * one stream that loses no byte (stream.h).  It carries the worker's standard
 * input and output, and the tunnel for its connection (relay.h).
 *
 * A session begins as any worker does, with greeting and join.  The worker then
 * forks the far end, which prints the line "ebsp-session NAME PORT ADDRESS".
 * The stream follows that line.  A later ssh runs "ebsp worker --attach NAME",
 * which hands its connection to the far end (far_socket.h), and that prints the
 * line again. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_SESSION_H
#define EBSP_HOSTS_LAUNCH_SESSION_SESSION_H

#include <stdint.h>

struct err;
struct join;

#define SESSION_READY "ebsp-session "

/* The near end inherits a socket on which it reports to the launcher.  When the
 * launcher closes that socket or ends, the worker is killed. */
#define SESSION_FD 3

/* A report is one of these in a byte, and a text. */
enum session_report {
    SESSION_BEGUN,    /* "PORT ADDRESS" of the far end's line */
    SESSION_SILENT,   /* ssh carries nothing; the reason */
    SESSION_DIED,     /* ssh has ended; the reason */
    SESSION_ASKS,     /* for its turn to log in again */
    SESSION_FAILED,   /* a new ssh has not logged in; the line of ssh_words */
    SESSION_CUT,      /* likewise, and those words have was_cut */
    SESSION_AUDIBLE,  /* the same ssh carries the session again */
    SESSION_REPLACED, /* a new ssh does */
    SESSION_ENDED,    /* how the worker has ended, if not with an exit status */
    SESSION_N_REPORTS
};
#define SESSION_CAP_REPORT 256

/* The launcher answers SESSION_ASKS at once, with one of these in a byte.  A
 * turn lasts until the next report. */
enum session_answer {
    SESSION_WAIT,
    SESSION_TRY,
    SESSION_TRY_UNSHARED /* without a master of the user's (ControlPath) */
};

/* Runs until the worker has ended; *status is like that of waitpid.  Tunnels
 * lead to `port` on the loopback.  The command ends with the worker's option.
 */
int session_run_near(uint16_t port, const char *const *ssh, int *status,
                     struct err *err);

/* Returns in a new process, which goes on as the worker with the port of its
 * tunnel in the join.  The calling process becomes the far end. */
int session_fork_worker(struct join *j, struct err *err);

#endif
