/* SPDX-License-Identifier: Apache-2.0 */
/* The far end of a session.  It lives as long as its worker, and the worker
 * ends by itself when it has had no coordinator for too long (io/uplink.h). */
#include "base/clock.h"
#include "base/err.h"
#include "base/os/subprocess.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/proc.h"
#include "hosts/launch/session/far_socket.h"
#include "hosts/launch/session/relay.h"
#include "hosts/launch/session/session.h"
#include "net/wire/join.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The longest silence of the near end while the session cannot outlast one. */
#define PATIENCE_NS (60 * NS_PER_S)
/* The last output of a worker waits so long for a new connection. */
#define LAST_WORD_NS (10 * NS_PER_S)

struct far {
    struct relay relay;
    char name[FAR_CAP_NAME];
    int listener;
    int attached; /* the call of the process whose connection is used; or -1 */
    pid_t holder; /* the process that sshd has started for that connection */
    pid_t worker; /* 0: it has ended */
    bool is_probe;
    bool is_dismissed; /* nobody waits for the worker's output */
    int status;        /* of the worker, once it has ended */
    int64_t ended_ns;  /* when the worker has ended */
};

/* sshd takes a quarter of an hour to give up a connection that is silent. */
static void
end_silent_sshd(const struct far *f, int64_t now)
{
    const struct stream *s = f->relay.stream;

    if (stream_is_connected(s) && stream_get_uptime(s, now) < 0)
        proc_end_own_sshd(f->holder);
}

static void
signal_worker(const struct far *f, int signum)
{
    if (f->worker > 0) {
        (void)kill(f->worker, signum);
        (void)kill(f->worker, SIGCONT);
    }
}

static void
dismiss(struct far *f, int signum, int64_t now)
{
    if (!f->is_dismissed || signum == SIGKILL)
        signal_worker(f, signum);
    f->is_dismissed = true;
    end_silent_sshd(f, now);
    stream_disconnect(f->relay.stream);
    piped_close(&f->attached);
}

/* ---- connections --------------------------------------------------------- */

/* The line also names the host's address that the first ssh has reached. */
static void
use_connection(struct far *f, int in, int out, int64_t now)
{
    const char *ends = getenv("SSH_CONNECTION");
    char address[64] = "";

    if (ends)
        (void)sscanf(ends, "%*s %*s %63s", address);
    dprintf(out, "\n" SESSION_READY "%s %u %s\n", f->name, f->relay.port,
            address);
    stream_connect(f->relay.stream, in, out, now);
}

static void
attach(struct far *f, const struct far_call *call, int64_t now)
{
    end_silent_sshd(f, now);
    piped_close(&f->attached);
    f->attached = call->fd;
    f->holder = call->pid;
    use_connection(f, call->in, call->out, now);
}

static bool
has_lost_launcher(const struct far *f, int64_t now)
{
    const struct stream *s = f->relay.stream;

    return f->worker > 0 && !stream_was_aborted(s) &&
           stream_get_uptime(s, now) < 0;
}

/* A copy of the run directory may be resumed while this run goes on, so only a
 * worker that has lost its launcher makes room for another launcher's.  The
 * caller's socket then stays open until this process ends. */
static void
answer_call(struct far *f, int64_t now)
{
    struct far_call call;

    if (!far_socket_accept(f->listener, &call))
        return;
    if (call.wish == FAR_ATTACH)
        attach(f, &call, now);
    else if (call.wish == FAR_REPLACE)
        dismiss(f, SIGKILL, now);
    else if (has_lost_launcher(f, now))
        dismiss(f, SIGTERM, now);
    else
        far_socket_decline(&call);
}

/* ---- the worker's life --------------------------------------------------- */

/* Until the near end has answered, it may end without a word.  A probe has no
 * time limit of its own. */
static bool
is_abandoned(const struct far *f, int64_t now)
{
    const struct stream *s = f->relay.stream;

    if (stream_was_aborted(s))
        return true;
    if (stream_has_heard(s) && !f->is_probe)
        return false;
    return !stream_is_connected(s) || stream_get_silence(s, now) > PATIENCE_NS;
}

/* The guard of a program holds the worker's output open until all its processes
 * have ended. */
static void
notice_end(struct far *f, int64_t now)
{
    struct relay *r = &f->relay;

    if (f->worker > 0 && r->fd[RELAY_TEXT_IN] < 0 &&
        r->fd[RELAY_ERRORS_IN] < 0) {
        f->status = subprocess_wait(f->worker);
        f->worker = 0;
        f->ended_ns = now;
    }
    if (relay_is_drained(r))
        stream_close(r->stream, (uint32_t)f->status);
}

static bool
is_over(const struct far *f, int64_t now)
{
    return f->worker == 0 &&
           (f->is_dismissed ||
            (now - f->ended_ns > LAST_WORD_NS &&
             stream_get_silence(f->relay.stream, now) > LAST_WORD_NS));
}

/* If this process ends first, the kernel kills the worker. */
static void
serve(struct far *f)
{
    struct relay *r = &f->relay;
    struct pollfd p[RELAY_FDS + 1];
    int64_t now = clock_now_ns();

    use_connection(f, STDIN_FILENO, STDOUT_FILENO, now);
    while (!is_over(f, now)) {
        stream_send(r->stream, now);
        p[RELAY_FDS] = (struct pollfd){.fd = f->listener, .events = POLLIN};
        (void)poll(p, RELAY_FDS + 1, relay_watch(r, p, now));
        now = clock_now_ns();
        if (relay_move(r, p, now, NULL) != 0)
            return;
        if (is_abandoned(f, now))
            dismiss(f, SIGKILL, now);
        if (p[RELAY_FDS].revents)
            answer_call(f, now);
        notice_end(f, now);
    }
    end_silent_sshd(f, now);
}

[[noreturn]] static void
become_far_end(struct far *f, const struct piped *worker)
{
    int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);

    (void)prctl(PR_SET_PDEATHSIG, 0);
    piped_outlive_signals();
    proc_set_title("ebsp-session");
    (void)dup2(nowhere, STDERR_FILENO);
    f->holder = getpid();
    f->worker = worker->pid;
    relay_set_fd(&f->relay, RELAY_TEXT_OUT, worker->to);
    relay_set_fd(&f->relay, RELAY_TEXT_IN, worker->from);
    relay_set_fd(&f->relay, RELAY_ERRORS_IN, worker->errors);
    serve(f);
    _exit(0);
}

int
session_fork_worker(struct join *j, struct err *err)
{
    struct far f = {.listener = -1, .attached = -1};
    bool has_ended_one = far_socket_dismiss_earlier(j);
    struct piped worker;
    int r = -1;

    if (relay_init(&f.relay, err) == 0 &&
        (j->tunnel == JOIN_NO_TUNNEL || relay_listen(&f.relay, err) == 0) &&
        (f.listener = far_socket_open(j, f.name, err)) >= 0)
        r = piped_fork(&worker, err);
    if (r == 0 && worker.pid > 0) {
        f.relay.is_far = true;
        f.relay.is_spare = j->tunnel == JOIN_SPARE_TUNNEL;
        f.is_probe = j->task == JOIN_PROBE;
        join_release(j);
        become_far_end(&f, &worker);
    }
    if (r == 0 && has_ended_one)
        dprintf(
            STDOUT_FILENO, JOIN_WARNING
            "an earlier worker of this run was still waiting on its host, and "
            "was ended; a script in lockstep leaves its last state there for "
            "--resume, in ~/.local/state/ebsp (see ebsp-hosts(5))\n");
    j->tunnel_port = f.relay.port;
    piped_close(&f.listener);
    relay_release(&f.relay);
    return r;
}
