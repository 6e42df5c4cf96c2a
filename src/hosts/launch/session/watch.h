/* SPDX-License-Identifier: Apache-2.0 */
/* The launcher's side of the socket on which a near end reports (SESSION_FD).
 */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_WATCH_H
#define EBSP_HOSTS_LAUNCH_SESSION_WATCH_H

#include "hosts/launch/session/session.h"
#include "net/io/loop.h"

struct session_watch;

/* The text is safe for a terminal. */
typedef void session_report_fn(void *ctx, enum session_report kind,
                               const char *text);

/* The caller passes *theirs on to the near end, and closes it. */
struct session_watch *session_watch_new(uv_loop_t *loop,
                                        session_report_fn *on_report, void *ctx,
                                        int *theirs, struct err *err);
/* Takes the reports that the loop has not come to yet.  NULL is fine. */
void session_watch_read(struct session_watch *w);
/* False: the near end no longer takes answers. */
bool session_watch_answer(struct session_watch *w, enum session_answer answer);
/* Makes the near end kill its worker, and end.  Reports still arrive. */
void session_watch_kill(struct session_watch *w);
/* Calls no handler afterwards; frees itself on the loop.  NULL is fine. */
void session_watch_close(struct session_watch *w);

#endif
