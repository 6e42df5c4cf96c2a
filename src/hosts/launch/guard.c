/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/guard.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/os/subprocess.h"
#include "hosts/launch/proc.h"
#include "hosts/launch/scratch.h"
#include "hosts/launch/slurm.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS    10  /* between two looks at processes that are to end */
#define CANNOT_RUN 127 /* exit status, as of a shell */
/* Within this time Slurm has signalled all processes of a step. */
#define SPREAD_NS (NS_PER_S / 4)

/* Collects children that have ended; *status gets that of `program`.  False:
 * no child is left. */
static bool
reap(pid_t program, int *status)
{
    pid_t pid;
    int how;

    while ((pid = waitpid(-1, &how, WNOHANG)) > 0)
        if (pid == program)
            *status = how;
    return pid == 0;
}

static void
end_descendants(pid_t program, int *status)
{
    int64_t last_ns = clock_now_ns() + JOIN_GRACE_S * NS_PER_S;

    if (!reap(program, status))
        return;
    proc_signal_descendants(SIGTERM);
    proc_signal_descendants(SIGCONT);
    while (reap(program, status)) {
        (void)poll(NULL, 0, LOOK_MS);
        if (clock_now_ns() > last_ns)
            proc_signal_descendants(SIGKILL);
    }
}

/* ---- the guard process --------------------------------------------------- */

[[noreturn]] static void
become_program(const char *const *argv)
{
    sigset_t none;

    for (int i = 1; i < NSIG; i++)
        (void)signal(i, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    subprocess_exec(argv[0], argv, -1, -1, -1);
    fprintf(stderr, "%s: %s\n", argv[0], strerror(errno));
    _exit(CANNOT_RUN);
}

/* What the guard waits for. */
struct watch {
    struct pollfd p[2]; /* the parent's socket, and the guard's signals */
    bool is_signalled;  /* with one of the signals by which Slurm ends a run */
};

static bool
is_parent_done(const struct watch *w)
{
    return w->p[0].revents != 0;
}

/* Waits for the parent or for a signal; -1 is no limit. */
static void
wait_once(struct watch *w, int ms)
{
    struct signalfd_siginfo info;

    (void)poll(w->p, 2, ms);
    while (read(w->p[1].fd, &info, sizeof info) == sizeof info)
        w->is_signalled |=
            info.ssi_signo == SIGTERM || info.ssi_signo == SIGINT ||
            info.ssi_signo == SIGUSR1 || info.ssi_signo == SIGUSR2;
}

/* Slurm and a shutdown signal all processes, in any order, so the program may
 * end before the coordinator has heard of the signal.  That is no lost worker:
 * the guard keeps the end to itself until the coordinator has stopped the
 * parent. */
static void
wait_for_stop(struct watch *w, int status)
{
    int64_t begin_ns = clock_now_ns();

    while (!is_parent_done(w)) {
        int64_t limit_ns = status != 0 ? SPREAD_NS : 0;

        if (w->is_signalled)
            limit_ns = JOIN_GRACE_S * NS_PER_S;
        if (clock_now_ns() - begin_ns >= limit_ns)
            return;
        wait_once(w, LOOK_MS);
    }
}

/* fd: to the parent, and the highest descriptor that the parent has opened. */
[[noreturn]] static void
become_guard(int fd, const char *const *argv)
{
    struct watch w = {.p = {{.fd = fd, .events = POLLIN}, {.events = POLLIN}}};
    int status = -1;
    pid_t program;
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    (void)setsid();
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    proc_set_title("ebsp-guard"); /* a pkill -f for the parent spares it */
    for (int i = 0; i < fd; i++)
        if (i != STDOUT_FILENO && i != STDERR_FILENO)
            close(i);
    (void)!open("/dev/null", O_RDONLY);
    w.p[1].fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    program = w.p[1].fd < 0 ? -1 : subprocess_fork(SIGKILL);
    if (program == 0)
        become_program(argv);
    if (program < 0) {
        fprintf(stderr, "%s: %s\n", argv[0], strerror(errno));
        _exit(CANNOT_RUN);
    }
    while (reap(program, &status) && status < 0 && !is_parent_done(&w))
        wait_once(&w, -1);
    if (slurm_is_here(getenv) || w.is_signalled ||
        (WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM))
        wait_for_stop(&w, status);
    end_descendants(program, &status);
    scratch_clear();
    (void)send(fd, &status, sizeof status, MSG_NOSIGNAL);
    _exit(0);
}

/* ---- its parent ---------------------------------------------------------- */

int
guard_start(struct guard *g, const char *const *argv, struct err *err)
{
    int fd[2];
    pid_t pid;

    if (scratch_choose(err) != 0)
        return -1;
    /* If the guard is killed, this process does its work. */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fd) != 0)
        return err_errno(err, "start \"%s\"", argv[0]);
    pid = subprocess_fork(0); /* it has to clean up after this process */
    if (pid == 0)
        become_guard(fd[1], argv);
    if (pid < 0) {
        err_errno(err, "start \"%s\"", argv[0]);
        close(fd[0]);
    } else {
        *g = (struct guard){pid, fd[0]};
    }
    close(fd[1]);
    return pid < 0 ? -1 : 0;
}

int
guard_end(struct guard *g)
{
    int status; /* the guard's own, unless it tells the program's */

    if (g->pid == 0)
        return 0;
    (void)shutdown(g->fd, SHUT_WR);
    status = subprocess_wait(g->pid);
    (void)recv(g->fd, &status, sizeof status, MSG_DONTWAIT);
    end_descendants(0, &status);
    scratch_clear();
    close(g->fd);
    g->pid = 0;
    return status;
}
