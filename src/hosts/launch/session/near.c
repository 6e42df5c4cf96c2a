/* SPDX-License-Identifier: Apache-2.0 */
/* The near end of a session.  It tries to reach the far end for as long as the
 * launcher keeps it, so only the coordinator decides that a worker is lost.  It
 * asks the launcher before each try, because all logins to a host take turns.
 */
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"
#include "hosts/launch/session/far_socket.h"
#include "hosts/launch/session/login.h"
#include "hosts/launch/session/relay.h"
#include "hosts/launch/session/session.h"
#include "hosts/launch/ssh.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define SILENT_NS      (4 * NS_PER_S)  /* then a new ssh is tried beside it */
#define LOGIN_LIMIT_NS (20 * NS_PER_S) /* for one try */
#define LEAVE_NS       (5 * NS_PER_S)  /* to tell the far end of the end */
/* The pause between two tries is this part of the silence, within bounds. */
#define PAUSES_PER_SILENCE 30
#define LEAST_PAUSE_NS     NS_PER_S
#define MOST_PAUSE_NS      (30 * NS_PER_S)
#define ASK_AGAIN_NS       (NS_PER_S / 4)

enum {
    LAUNCHER = RELAY_FDS,
    USED,
    NEXT = USED + LOGIN_FDS,
    N_FDS = NEXT + LOGIN_FDS
};

struct near {
    struct relay relay;
    const char *const *ssh; /* the command of the first login */
    char name[FAR_CAP_NAME];
    struct login used; /* it carries the stream */
    struct login next; /* it is being tried */
    bool is_silent;    /* the launcher has been told so */
    bool has_asked;    /* for its turn, and has no answer yet */
    bool is_held_back; /* it was told to wait, or its last try was refused */
    bool may_share;    /* as in login_attach */
    int64_t try_ns;    /* when the next try is due, or this one has failed */
    bool has_replaced; /* a login that was not over */
    int64_t leave_ns;  /* when this process ends at the latest; 0: not known */
    bool is_over;
    int status; /* of the worker */
};

static void
report(enum session_report kind, const char *text)
{
    char bytes[SESSION_CAP_REPORT];

    (void)str_printf(bytes + 1, sizeof bytes - 1, "%s", text);
    bytes[0] = (char)kind;
    (void)send(SESSION_FD, bytes, 1 + strlen(bytes + 1),
               MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void
use(struct near *n, int64_t now)
{
    struct piped *ssh = &n->used.ssh;

    stream_connect(n->relay.stream, ssh->from, ssh->to, now);
    ssh->from = ssh->to = -1;
}

/* ---- the first login ----------------------------------------------------- */

static void
pass_bytes(int *from, int to)
{
    char bytes[1 << 14];
    ssize_t n = read(*from, bytes, sizeof bytes);

    if (n > 0)
        (void)fs_write_all(to, bytes, (size_t)n, NULL);
    else if (!piped_would_block(n))
        *from = -1;
    explicit_bzero(bytes, sizeof bytes); /* the key may be in it */
}

/* Passes everything on up to the far end's line, and returns what follows its
 * first word.  NULL: ssh has ended without one.  The launcher writes nothing
 * behind the join before the worker has spoken. */
static const char *
begin(struct login *l)
{
    struct pollfd p[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                         {.fd = l->ssh.errors, .events = POLLIN},
                         {.fd = l->ssh.from, .events = POLLIN}};
    const char *ready = NULL;

    while (!ready && l->ssh.from >= 0) {
        if (poll(p, 3, -1) < 0)
            continue;
        if (p[0].revents)
            pass_bytes(&p[0].fd, l->ssh.to);
        if (p[0].fd < 0)
            piped_close(&l->ssh.to);
        if (p[1].revents)
            pass_bytes(&p[1].fd, STDERR_FILENO);
        if (p[2].revents)
            ready = login_read(l, STDOUT_FILENO);
    }
    while (!ready && p[1].fd >= 0 && poll(&p[1], 1, LOGIN_LAST_MS) > 0)
        pass_bytes(&p[1].fd, STDERR_FILENO);
    return ready;
}

static int
take_name(struct near *n, const char *ready, struct err *err)
{
    int length = (int)strcspn(ready, " ");

    if (!str_printf(n->name, sizeof n->name, "%.*s", length, ready) ||
        !far_socket_is_name(n->name) || !ready[length])
        return err_set(err, ERR_PROTO, "ssh session: malformed first line");
    report(SESSION_BEGUN, ready + length + 1);
    return 0;
}

/* ---- further logins ------------------------------------------------------ */

static void
fall_silent(struct near *n, enum session_report how, const char *why,
            int64_t now)
{
    if (n->is_silent)
        return;
    n->is_silent = true;
    n->is_held_back = false;
    n->may_share = how == SESSION_DIED;
    n->try_ns = now;
    report(how, why);
}

static void
end_silence(struct near *n, enum session_report how)
{
    (void)login_end(&n->next, false);
    n->is_silent = false;
    report(how, "");
}

/* The process id spreads the tries of many workers behind one sshd. */
static void
try_later(struct near *n, const struct ssh_words *said, int64_t now)
{
    int64_t pause =
        stream_get_silence(n->relay.stream, now) / PAUSES_PER_SILENCE;

    pause = pause < LEAST_PAUSE_NS  ? LEAST_PAUSE_NS
            : pause > MOST_PAUSE_NS ? MOST_PAUSE_NS
                                    : pause;
    n->try_ns = now + pause + getpid() % 10 * pause / 10;
    n->is_over = n->leave_ns != 0 && !stream_is_connected(n->relay.stream);
    n->is_held_back |= ssh_judge(said) != SSH_OUTAGE;
    report(said->was_cut ? SESSION_CUT : SESSION_FAILED,
           *said->line ? said->line : "no answer");
}

static void
try_login(struct near *n, int64_t now)
{
    struct err err = ERR_INIT;

    n->try_ns = now + LOGIN_LIMIT_NS;
    if (login_attach(&n->next, n->ssh, n->name, n->may_share, &err) != 0) {
        ssh_words_add(&n->next.words, err.text);
        try_later(n, &n->next.words, now);
    }
}

/* Once the launcher has left, nobody gives turns.  The far end is then told of
 * the end only if nothing has spoken against a login. */
static void
ask_for_turn(struct near *n, int64_t now)
{
    if (n->leave_ns && !n->is_held_back) {
        try_login(n, now);
    } else if (n->leave_ns) {
        n->is_over = !stream_is_connected(n->relay.stream);
    } else if (!n->has_asked) {
        n->has_asked = true;
        report(SESSION_ASKS, "");
    }
}

/* False: the launcher has closed its socket. */
static bool
take_answer(struct near *n, int64_t now)
{
    char answer;

    if (recv(SESSION_FD, &answer, 1, 0) != 1)
        return false;
    n->has_asked = false;
    n->is_held_back = answer == SESSION_WAIT;
    if (n->is_held_back) {
        n->try_ns = now + ASK_AGAIN_NS;
    } else if (n->is_silent) {
        n->may_share = answer == SESSION_TRY;
        try_login(n, now);
    }
    return true;
}

/* Any status but that of ssh comes from the host, which cannot find the worker.
 */
static void
judge_failure(struct near *n, int64_t now)
{
    int status = login_end(&n->next, n->next.ssh.from < 0);

    if (!WIFEXITED(status) || WEXITSTATUS(status) == SSH_FAILED) {
        try_later(n, &n->next.words, now);
        return;
    }
    report(SESSION_ENDED,
           "the worker was killed there, or its host has restarted");
    n->status = W_EXITCODE(SSH_FAILED, 0);
    n->is_over = true;
}

static void
seek(struct near *n, const struct pollfd *p, int64_t now)
{
    if (!login_runs(&n->next)) {
        if (now >= n->try_ns)
            ask_for_turn(n, now);
    } else if (login_advance(&n->next, p)) {
        n->has_replaced |= login_runs(&n->used);
        (void)login_end(&n->used, false);
        n->used = n->next;
        login_init(&n->next);
        use(n, now);
        end_silence(n, SESSION_REPLACED);
    } else if (n->next.ssh.from < 0 || now >= n->try_ns) {
        judge_failure(n, now);
    }
}

static void
watch_connection(struct near *n, const struct pollfd *p, int64_t now)
{
    const struct stream *s = n->relay.stream;

    (void)login_advance(&n->used, p + USED);
    if (!stream_is_connected(s)) {
        if (login_runs(&n->used)) {
            (void)login_end(&n->used, true);
            fall_silent(n, SESSION_DIED,
                        *n->used.said ? n->used.said : "ssh has ended", now);
        }
    } else if (stream_get_silence(s, now) > SILENT_NS) {
        fall_silent(n, SESSION_SILENT, "nothing has arrived for 4 s", now);
    } else if (n->is_silent) {
        end_silence(n, SESSION_AUDIBLE);
    }
    if (n->is_silent)
        seek(n, p + NEXT, now);
}

/* ---- the end ------------------------------------------------------------- */

/* The far end kills its worker, if that still runs, and closes the connection.
 */
static void
leave(struct near *n, int64_t now)
{
    if (n->leave_ns)
        return;
    n->leave_ns = now + LEAVE_NS;
    if (!login_runs(&n->next))
        n->try_ns = now;
    stream_abort(n->relay.stream);
}

static void
note_kill(struct near *n, int signum)
{
    char how[SESSION_CAP_REPORT];

    (void)str_printf(how, sizeof how,
                     "the worker was killed there by signal %d (%s)", signum,
                     strsignal(signum));
    report(SESSION_ENDED, how);
    n->status = W_EXITCODE(SSH_FAILED, 0);
}

static void
take_status(struct near *n, int status, int64_t now)
{
    n->status = W_EXITCODE(WEXITSTATUS(status), 0);
    if (WIFSIGNALED(status))
        note_kill(n, WTERMSIG(status));
    leave(n, now);
}

static int
step(struct near *n, struct err *err)
{
    struct relay *r = &n->relay;
    bool was_connected = stream_is_connected(r->stream);
    bool had_left = n->leave_ns != 0;
    struct pollfd p[N_FDS];
    int64_t now = clock_now_ns();
    uint32_t status;

    p[LAUNCHER] =
        (struct pollfd){.fd = had_left ? -1 : SESSION_FD, .events = POLLIN};
    login_watch(&n->used, p + USED);
    login_watch(&n->next, p + NEXT);
    stream_send(r->stream, now);
    (void)poll(p, N_FDS, relay_watch(r, p, now));
    now = clock_now_ns();
    if (relay_move(r, p, now, err) != 0)
        return -1;
    if (relay_is_drained(r))
        stream_close(r->stream, 0);
    if (!had_left && stream_was_closed(r->stream, &status)) {
        take_status(n, (int)status, now);
    } else if (p[LAUNCHER].revents && !take_answer(n, now)) {
        note_kill(n, SIGKILL);
        leave(n, now);
    }
    n->is_over =
        had_left && (now > n->leave_ns ||
                     (was_connected && !stream_is_connected(r->stream)));
    if (!n->is_over)
        watch_connection(n, p, now);
    return 0;
}

/* From here on the far end outlasts its connection, so this process has to
 * outlive the launcher to tell it of the end. */
static int
serve(struct near *n, struct err *err)
{
    int r = 0;

    (void)prctl(PR_SET_PDEATHSIG, 0);
    relay_set_fd(&n->relay, RELAY_TEXT_IN, STDIN_FILENO);
    relay_set_fd(&n->relay, RELAY_TEXT_OUT, STDOUT_FILENO);
    relay_set_fd(&n->relay, RELAY_ERRORS_OUT,
                 fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0));
    use(n, clock_now_ns());
    while (r == 0 && !n->is_over)
        r = step(n, err);
    relay_await_close(&n->relay);
    return r;
}

int
session_run_near(uint16_t port, const char *const *ssh, int *status,
                 struct err *err)
{
    struct near n = {.ssh = ssh};
    const char *ready;
    int r;

    (void)fcntl(SESSION_FD, F_SETFD, FD_CLOEXEC);
    piped_outlive_signals();
    login_init(&n.next);
    if (login_start(&n.used, ssh, err) != 0)
        return -1;
    ready = begin(&n.used);
    if (!ready) {
        *status = piped_wait(&n.used.ssh);
        return 0;
    }
    r = relay_init(&n.relay, err);
    n.relay.port = port;
    if (r == 0 && (r = take_name(&n, ready, err)) == 0)
        r = serve(&n, err);
    (void)login_end(&n.next, false);
    (void)login_end(&n.used, r == 0 && !stream_is_connected(n.relay.stream));
    relay_release(&n.relay);
    /* A script in the place of ssh may have left its ssh behind. */
    if (n.has_replaced && getpgrp() == getpid())
        (void)kill(0, SIGHUP);
    *status = n.status;
    return r;
}
