/* SPDX-License-Identifier: Apache-2.0 */
/* A shutdown signals all processes at once, but the run's last checkpoint needs
 * the program for one more step.  So the program only tells its agent of such a
 * signal.  The agent sends the signal back unless the run is being stopped, and
 * then it has the effect that the program has chosen. */
#include "client/client_impl.h"

#include <errno.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

/* The signals of JOIN_STOPPING, whose header this library does not use. */
static struct caught {
    int number;
    struct sigaction own;             /* what the program had set */
    volatile sig_atomic_t is_passing; /* that handler runs */
} caught[] = {{.number = SIGTERM}, {.number = SIGINT},  {.number = SIGHUP},
              {.number = SIGQUIT}, {.number = SIGUSR1}, {.number = SIGUSR2}};

#define EACH_CAUGHT(c)                                                         \
    for (struct caught * (c) = caught;                                         \
         (c) < caught + sizeof caught / sizeof *caught; (c)++)

static struct {
    pid_t pid;    /* that puts signals off; a forked child does not */
    pid_t master; /* whose signals hold at once: the agent, or the program */
    pid_t guard;  /* so do those of the leader of its session */
    int fd;       /* to the agent; -1 in a helper */
} shield;

static bool
tell_agent(const struct caught *c, bool is_put_off)
{
    const struct packet_signal p = {
        .head = {PACKET_SIGNAL, sizeof p},
        .number = is_put_off ? (uint32_t)c->number : 0,
        .handled = c->own.sa_handler != SIG_DFL ? (uint32_t)c->number : 0};

    return shield.fd < 0 ||
           send(shield.fd, &p, sizeof p, MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
}

/* False: the signal has to take effect now.  A helper drops it. */
static bool
put_off(const struct caught *c, pid_t sender)
{
    bool is_own = sender == shield.pid;

    if (getpid() != shield.pid || sender == shield.master ||
        sender == shield.guard)
        return false;
    return tell_agent(c, !is_own) && !is_own;
}

/* The program's handler may in turn call the one that it has replaced. */
static void
pass_on(struct caught *c, siginfo_t *info, void *context)
{
    if (c->is_passing || c->own.sa_handler == SIG_DFL) {
        (void)signal(c->number, SIG_DFL);
        (void)raise(c->number);
        return;
    }
    c->is_passing = true;
    if (c->own.sa_flags & SA_SIGINFO)
        c->own.sa_sigaction(c->number, info, context);
    else
        c->own.sa_handler(c->number);
    c->is_passing = false;
}

static void
on_signal(int number, siginfo_t *info, void *context)
{
    int before = errno;

    EACH_CAUGHT(c)
    if (c->number == number && !put_off(c, info->si_pid))
        pass_on(c, info, context);
    errno = before;
}

static void
catch_all(pid_t master, int fd)
{
    shield.pid = getpid();
    shield.master = master;
    shield.guard = getsid(0);
    shield.fd = fd;
    EACH_CAUGHT(c)
    {
        struct sigaction act;

        if (sigaction(c->number, NULL, &act) != 0 ||
            act.sa_handler == SIG_IGN || act.sa_sigaction == on_signal)
            continue;
        c->own = act;
        act.sa_flags &= SA_RESTART | SA_ONSTACK;
        act.sa_flags |=
            SA_SIGINFO | (act.sa_handler == SIG_DFL ? SA_RESTART : 0);
        act.sa_sigaction = on_signal;
        (void)sigaction(c->number, &act, NULL);
    }
}

void
client_catch_signals(const struct ebsp_run *run)
{
    catch_all(run->agent, run->fd);
}

void
client_release_signals(const struct ebsp_run *run)
{
    if (shield.pid == 0 || shield.fd != run->fd)
        return;
    shield.pid = 0;
    EACH_CAUGHT(c)
    {
        struct sigaction act;

        if (sigaction(c->number, NULL, &act) == 0 &&
            act.sa_sigaction == on_signal)
            (void)sigaction(c->number, &c->own, NULL);
    }
}

void
ebsp_shield_helper_of(int32_t program)
{
    catch_all(program, -1);
}

void
ebsp_shield_helper(void)
{
    ebsp_shield_helper_of(getppid());
}
