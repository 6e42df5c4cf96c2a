/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/supervise.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/os/subprocess.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define LAST_BACKOFF_S 60

static const int ending[] = {JOIN_STOPPING};

struct parent {
    sigset_t waited, before; /* signals: those taken here, the original mask */
    int fd;                  /* pipe from the coordinator */
    pid_t child;
    bool is_stopping;      /* a signal has requested the end of the run */
    unsigned n_failed;     /* consecutive starts in which no training began */
    struct supervised *me; /* run: "" until training begins */
};

static bool
is_ending(int signum)
{
    for (size_t i = 0; i < ARRAY_LEN(ending); i++)
        if (ending[i] == signum)
            return true;
    return false;
}

/* A signal that the caller ignores (nohup) stays ignored and is not awaited. */
static void
add_signal(sigset_t *set, int signum)
{
    struct sigaction now;

    if (sigaction(signum, NULL, &now) == 0 && now.sa_handler != SIG_IGN)
        sigaddset(set, signum);
}

static void
take_signals(struct parent *p)
{
    sigemptyset(&p->waited);
    sigaddset(&p->waited, SIGCHLD);
    for (size_t i = 0; i < ARRAY_LEN(ending); i++)
        add_signal(&p->waited, ending[i]);
    add_signal(&p->waited, SIGTSTP);
    sigaddset(&p->waited, SIGCONT);
    sigprocmask(SIG_BLOCK, &p->waited, &p->before);
}

/* ---- the child ----------------------------------------------------------- */

/* In its own process group the coordinator gets Ctrl-C once, from the
 * parent. */
static void
become_coordinator(const struct parent *p, pid_t parent)
{
    static const struct timespec now = {0, 0};

    setpgid(0, 0);
    /* The terminal may be set up to stop a background group that writes. */
    signal(SIGTTOU, SIG_IGN);
    /* Drop signals sent to the old group: the parent forwards them. */
    while (sigtimedwait(&p->waited, NULL, &now) > 0)
        ;
    if (getppid() != parent) /* one of them may have reported its death */
        _exit(ERR_SYS);
    sigprocmask(SIG_SETMASK, &p->before, NULL);
}

void
supervised_report_begin(const struct supervised *me, const char *run)
{
    /* The pipe is empty and has room for any path.  If the write fails,
     * there is no restart. */
    if (me->report_fd >= 0 && strlen(run) < PATH_MAX)
        (void)!write(me->report_fd, run, strlen(run));
}

/* ---- the parent ---------------------------------------------------------- */

/* Returns 0 in the child, 1 in the parent. */
static int
start(struct parent *p, struct err *err)
{
    pid_t parent = getpid();
    int fd[2];

    if (pipe2(fd, O_CLOEXEC | O_NONBLOCK) != 0)
        return err_errno(err, "pipe");
    p->child = subprocess_fork(SIGTERM);
    if (p->child < 0) {
        err_errno(err, "fork");
        close(fd[0]);
        close(fd[1]);
        return -1;
    }
    if (p->child == 0) {
        become_coordinator(p, parent);
        close(fd[0]);
        p->me->report_fd = fd[1];
        return 0;
    }
    setpgid(p->child, p->child); /* either process may run first */
    close(fd[1]);
    p->fd = fd[0];
    return 1;
}

/* Forwards signals until the child has ended; returns its status. */
static int
watch(struct parent *p)
{
    int status;

    for (;;) {
        int signum = sigwaitinfo(&p->waited, NULL);

        if (signum < 0)
            continue; /* EINTR: stopped and continued */
        if (signum == SIGCHLD) {
            if (waitpid(p->child, &status, WNOHANG) == p->child)
                return status;
            continue;
        }
        p->is_stopping |= is_ending(signum);
        kill(p->child, signum);
        if (signum == SIGTSTP)
            raise(SIGSTOP);
    }
}

static void
read_report(struct parent *p)
{
    ssize_t n = read(p->fd, p->me->run, sizeof p->me->run - 1);

    if (n > 0)
        p->me->run[n] = '\0';
    p->n_failed = n > 0 ? 0 : p->n_failed + 1;
    close(p->fd);
}

[[noreturn]] static void
end_by_signal(const struct parent *p, int signum)
{
    signal(signum, SIG_DFL);
    sigprocmask(SIG_SETMASK, &p->before, NULL);
    raise(signum);
    exit(128 + signum); /* reached if the caller has blocked the signal */
}

/* Doubles with each start in which no training began. */
static unsigned
backoff(unsigned n_failed)
{
    unsigned s = 1;

    while (n_failed-- > 0 && s < LAST_BACKOFF_S)
        s *= 2;
    return s < LAST_BACKOFF_S ? s : LAST_BACKOFF_S;
}

/* Waits before the next start; a signal that requests the end ends the
 * process. */
static void
pause_for(const struct parent *p, unsigned seconds)
{
    struct timespec now, left = {.tv_sec = seconds};
    struct timespec end;

    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += seconds;
    for (;;) {
        int signum = sigtimedwait(&p->waited, NULL, &left);

        if (is_ending(signum))
            end_by_signal(p, signum);
        if (signum == SIGTSTP)
            raise(SIGSTOP);
        clock_gettime(CLOCK_MONOTONIC, &now);
        left.tv_sec = end.tv_sec - now.tv_sec;
        left.tv_nsec = end.tv_nsec - now.tv_nsec;
        if (left.tv_nsec < 0) {
            left.tv_sec--;
            left.tv_nsec += 1000000000;
        }
        if (left.tv_sec < 0)
            return;
    }
}

/* Reports why the coordinator is not restarted, and how to resume. */
static int
give_up(const struct parent *p, const char *why, struct err *err)
{
    char *run = str_quote(p->me->run);

    err_set(err, ERR_SYS, "%s; to go on: %s --resume %s", why, p->me->command,
            run ? run : p->me->run);
    mem_free(run);
    return -1;
}

/* Returns 0 for a restart, -1 with the reason in err for none.  Ends the
 * process when the coordinator has reported everything itself. */
static int
handle_end(const struct parent *p, int status, uint32_t restarts,
           uint32_t max_restarts, struct err *err)
{
    bool killed = WIFSIGNALED(status);
    char how[96], why[256];

    if (killed && is_ending(WTERMSIG(status)))
        end_by_signal(p, WTERMSIG(status));
    if (!killed &&
        (WEXITSTATUS(status) != ERR_SYS || p->is_stopping || !*p->me->run))
        exit(WEXITSTATUS(status));
    if (killed)
        snprintf(how, sizeof how, "was killed by signal %d (%s)",
                 WTERMSIG(status), strsignal(WTERMSIG(status)));
    else
        snprintf(how, sizeof how, "ended with exit status %d",
                 WEXITSTATUS(status));
    if (!*p->me->run)
        return err_set(err, ERR_SYS, "the coordinator %s before training began",
                       how);
    if (p->is_stopping) {
        snprintf(why, sizeof why, "the coordinator %s while it was ending",
                 how);
        return give_up(p, why, err);
    }
    if (restarts >= max_restarts) {
        snprintf(why, sizeof why,
                 "the coordinator %s; it has been started again %u times "
                 "already (--max-coordinator-restarts)",
                 how, restarts);
        return give_up(p, why, err);
    }
    fprintf(stderr,
            "%s: the coordinator %s: it continues in %u s from the "
            "newest checkpoint of %s (restart %u of %u)\n",
            p->me->command, how, backoff(p->n_failed), p->me->run, restarts + 1,
            max_restarts);
    return 0;
}

int
supervise(uint32_t max_restarts, struct supervised *me, struct err *err)
{
    struct parent p = {.me = me};

    take_signals(&p);
    for (uint32_t restarts = 0;; restarts++) {
        int r;

        if (restarts > 0)
            pause_for(&p, backoff(p.n_failed));
        r = start(&p, err);
        if (r <= 0)
            return r;
        r = watch(&p);
        read_report(&p);
        if (handle_end(&p, r, restarts, max_restarts, err) != 0)
            return -1;
    }
}
