/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/train_process.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/launch/proc.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define MAX_LEFT 1024
#define FIRST    (-20) /* highest priority */

static const int signals[] = {SIGCHLD, SIGINT, SIGTERM, SIGHUP};

static void
fill_set(sigset_t *set)
{
    sigemptyset(set);
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        sigaddset(set, signals[i]);
}

[[noreturn]] static void
exec_run(const struct train_process *c, const char *const *argv)
{
    sigset_t set;

    setpgid(0, 0);
    fill_set(&set);
    sigprocmask(SIG_UNBLOCK, &set, NULL);
    /* putenv keeps the string, exec copies it. */
    if (putenv((char *)(uintptr_t)c->marker) == 0)
        subprocess_exec("/proc/self/exe", argv, -1, c->output, c->output);
    _exit(ERR_SYS);
}

int
train_process_start(struct train_process *c, const char *const *argv,
                    bool verbose, struct err *err)
{
    uint64_t word;
    sigset_t set;

    if (rng_secret(&word, sizeof word) != 0)
        return err_errno(err, "random numbers");
    (void)str_printf(c->marker, sizeof c->marker, "EBSP_CHAOS=%016" PRIx64,
                     word);
    if (!verbose && (c->output = memfd_create("output", MFD_CLOEXEC)) < 0)
        return err_errno(err, "memfd_create");
    fill_set(&set);
    sigprocmask(SIG_BLOCK, &set, NULL);
    c->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c->signals < 0)
        return err_errno(err, "signalfd");
    c->pid = subprocess_fork(SIGTERM);
    if (c->pid < 0)
        return err_errno(err, "fork");
    if (c->pid == 0)
        exec_run(c, argv);
    setpgid(c->pid, c->pid); /* also in the child: either may be first */
    /* Some states last only for milliseconds: this process must not wait for a
     * processor before it hits them.  Where a higher priority is not permitted
     * some faults come late. */
    c->nice = getpriority(PRIO_PROCESS, 0);
    (void)setpriority(PRIO_PROCESS, 0, FIRST);
    return 0;
}

void
train_process_forward_signals(struct train_process *c)
{
    struct signalfd_siginfo s;
    int status;

    while (read(c->signals, &s, sizeof s) == (ssize_t)sizeof s) {
        if (s.ssi_signo == SIGCHLD || c->ended)
            continue;
        if (c->signum == 0)
            c->signum = (int)s.ssi_signo;
        kill(c->pid, (int)s.ssi_signo);
    }
    if (!c->ended && c->pid > 0 &&
        waitpid(c->pid, &status, WNOHANG) == c->pid) {
        c->ended = true;
        c->status =
            WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
}

void
train_process_wait(struct train_process *c)
{
    struct pollfd p = {.fd = c->signals, .events = POLLIN};

    for (train_process_forward_signals(c); !c->ended;
         train_process_forward_signals(c))
        (void)poll(&p, 1, -1);
}

/* A killed process cannot fork, but a child forked just before may only show up
 * in the next scan. */
void
train_process_destroy(struct train_process *c)
{
    pid_t left[MAX_LEFT];
    size_t n;

    if (!c->ended && c->pid > 0)
        kill(c->pid, SIGKILL);
    for (int i = 0; i < 100 && (n = proc_marked(c->marker, left, MAX_LEFT)) > 0;
         i++) {
        for (size_t k = 0; k < n; k++)
            kill(left[k], SIGKILL);
        (void)poll(NULL, 0, 10);
    }
    if (!c->ended && c->pid > 0)
        train_process_wait(c);
}

void
train_process_get_output(const struct train_process *c, char *to, size_t cap)
{
    off_t end = c->output >= 0 ? lseek(c->output, 0, SEEK_END) : 0;
    size_t want = cap - 1;
    ssize_t n = 0;

    if (end > 0)
        n = pread(c->output, to, want,
                  end > (off_t)want ? end - (off_t)want : 0);
    to[n > 0 ? n : 0] = '\0';
    for (; n > 0 && to[n - 1] == '\n'; n--)
        to[n - 1] = '\0';
}

void
train_process_release(struct train_process *c)
{
    sigset_t set;

    if (c->signals >= 0) {
        close(c->signals);
        if (c->pid > 0)
            (void)setpriority(PRIO_PROCESS, 0, c->nice);
        fill_set(&set);
        sigprocmask(SIG_UNBLOCK, &set, NULL);
    }
    if (c->output >= 0)
        close(c->output);
}
