/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/watch.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/piped.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

struct session_watch {
    uv_poll_t poll;
    int fd;
    session_report_fn *on_report;
    void *ctx;
};

/* A near end that has ended without reading an answer leaves one error in front
 * of its last reports. */
static ssize_t
receive(const struct session_watch *w, char bytes[SESSION_CAP_REPORT])
{
    ssize_t n = recv(w->fd, bytes, SESSION_CAP_REPORT, MSG_DONTWAIT);

    return n < 0 && errno == ECONNRESET
               ? recv(w->fd, bytes, SESSION_CAP_REPORT, MSG_DONTWAIT)
               : n;
}

void
session_watch_read(struct session_watch *w)
{
    char bytes[SESSION_CAP_REPORT], text[SESSION_CAP_REPORT];
    ssize_t n = -1;

    while (w && (n = receive(w, bytes)) > 0)
        w->on_report(w->ctx, (enum session_report)bytes[0],
                     str_escape(text, sizeof text, bytes + 1, (size_t)n - 1));
    if (n == 0)
        (void)uv_poll_stop(&w->poll);
}

static void
on_readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    session_watch_read(poll->data);
}

struct session_watch *
session_watch_new(uv_loop_t *loop, session_report_fn *on_report, void *ctx,
                  int *theirs, struct err *err)
{
    struct session_watch *w = mem_alloc(1, sizeof *w);
    int fd[2] = {-1, -1};

    if (!w) {
        err_nomem(err);
        return NULL;
    }
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fd) != 0 ||
        uv_poll_init(loop, &w->poll, fd[0]) != 0) {
        err_errno(err, "socket for an ssh session (see \"ulimit -n\")");
        piped_close(&fd[0]);
        piped_close(&fd[1]);
        mem_free(w);
        return NULL;
    }
    w->poll.data = w;
    w->fd = fd[0];
    w->on_report = on_report;
    w->ctx = ctx;
    (void)uv_poll_start(&w->poll, UV_READABLE, on_readable);
    *theirs = fd[1];
    return w;
}

bool
session_watch_answer(struct session_watch *w, enum session_answer answer)
{
    const char byte = (char)answer;

    return send(w->fd, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
}

void
session_watch_kill(struct session_watch *w)
{
    (void)shutdown(w->fd, SHUT_WR);
}

static void
on_closed(uv_handle_t *poll)
{
    struct session_watch *w = poll->data;

    close(w->fd);
    mem_free(w);
}

void
session_watch_close(struct session_watch *w)
{
    if (w)
        uv_close((uv_handle_t *)&w->poll, on_closed);
}
