/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/gnuplot.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM      "gnuplot"
#define MAX_MESSAGES ((size_t)64 << 10)

/* This side of the pipes to the child. */
struct pipes {
    pid_t pid;
    int in, out, errors; /* -1: closed */
    const char *script;
    size_t left;
    struct buf messages; /* from standard error */
    struct buf *to;
};

bool
gnuplot_is_there(void)
{
    const char *path = getenv("PATH");
    bool found = false;

    while (path && *path && !found) {
        size_t n = strcspn(path, ":");
        char *file = mem_printf("%.*s/" PROGRAM, (int)n, path);

        found = file && n > 0 && access(file, X_OK) == 0;
        mem_free(file);
        path += n + (path[n] == ':');
    }
    return found;
}

static void
close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* -d ignores the user's settings, so that reports look the same everywhere. */
[[noreturn]] static void
become_gnuplot(int in, int out, int errors)
{
    static const char *const argv[] = {PROGRAM, "-d", NULL};

    setenv("LC_ALL", "C", 1);
    unsetenv("GNUTERM");
    subprocess_exec(PROGRAM, argv, in, out, errors);
    _exit(127);
}

/* Sends the script through a socket, so that a write after gnuplot has ended
 * fails without a signal (MSG_NOSIGNAL). */
static int
start(struct pipes *p, struct err *err)
{
    int in[2] = {-1, -1}, out[2] = {-1, -1}, messages[2] = {-1, -1};
    int r = -1;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, in) != 0 ||
        pipe2(out, O_CLOEXEC) != 0 || pipe2(messages, O_CLOEXEC) != 0) {
        err_errno(err, PROGRAM);
    } else if ((p->pid = subprocess_fork(SIGKILL)) < 0) {
        err_errno(err, "fork");
    } else if (p->pid == 0) {
        become_gnuplot(in[0], out[1], messages[1]);
    } else {
        p->in = in[1];
        p->out = out[0];
        p->errors = messages[0];
        in[1] = out[0] = messages[0] = -1;
        r = 0;
    }
    for (int i = 0; i < 2; i++) {
        close_fd(&in[i]);
        close_fd(&out[i]);
        close_fd(&messages[i]);
    }
    return r;
}

static void
feed(struct pipes *p)
{
    ssize_t n = send(p->in, p->script, p->left, MSG_NOSIGNAL | MSG_DONTWAIT);

    if (n > 0) {
        p->script += n;
        p->left -= (size_t)n;
    }
    if (p->left == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        close_fd(&p->in);
}

static void
drain(int *fd, struct buf *to)
{
    char bytes[65536];
    ssize_t n = read(*fd, bytes, sizeof bytes);

    if (n > 0)
        buf_add(to, bytes, (size_t)n);
    else if (n == 0 || errno != EINTR)
        close_fd(fd);
}

/* Transfers data until gnuplot has closed its outputs. */
static int
transfer(struct pipes *p, int64_t end_ns, struct err *err)
{
    while (p->out >= 0 || p->errors >= 0) {
        struct pollfd at[3] = {{.fd = p->out, .events = POLLIN},
                               {.fd = p->errors, .events = POLLIN},
                               {.fd = p->in, .events = POLLOUT}};
        int64_t left_ms = (end_ns - clock_now_ns()) / 1000000;

        if (left_ms <= 0)
            return err_set(err, ERR_FAIL, PROGRAM " took too long");
        if (poll(at, ARRAY_LEN(at), (int)left_ms) < 0) {
            if (errno == EINTR)
                continue;
            return err_errno(err, "poll");
        }
        if (at[0].revents)
            drain(&p->out, p->to);
        if (at[1].revents)
            drain(&p->errors, &p->messages);
        if (at[2].revents)
            feed(p);
        if (p->to->bad)
            return buf_ok(p->to, err);
    }
    return 0;
}

/* Sets the error to the line with the reason: before it gnuplot prints the
 * statement and a pointer into it. */
static int
set_error(const struct buf *messages, int status, struct err *err)
{
    char line[200];
    const char *at = messages->len ? strstr(messages->data, "line ") : NULL;

    if (WIFEXITED(status) && WEXITSTATUS(status) == 127)
        return err_set(err, ERR_FAIL, PROGRAM " could not be started");
    if (!at)
        at = messages->len ? messages->data : "";
    str_escape(line, sizeof line, at, strcspn(at, "\n"));
    return err_set(err, ERR_FAIL, PROGRAM " failed%s%s", *line ? ": " : "",
                   line);
}

int
gnuplot_draw(const char *script, size_t n, int max_seconds, struct buf *to,
             struct err *err)
{
    struct pipes p = {.in = -1,
                      .out = -1,
                      .errors = -1,
                      .script = script,
                      .left = n,
                      .messages = BUF_INIT(MAX_MESSAGES),
                      .to = to};
    int status, r;

    if (start(&p, err) != 0)
        return -1;
    r = transfer(&p, clock_now_ns() + max_seconds * NS_PER_S, err);
    if (r != 0)
        kill(p.pid, SIGKILL);
    status = subprocess_wait(p.pid);
    if (r == 0 && (!WIFEXITED(status) || WEXITSTATUS(status) != 0))
        r = set_error(&p.messages, status, err);
    close_fd(&p.in);
    close_fd(&p.out);
    close_fd(&p.errors);
    buf_release(&p.messages);
    return r;
}
