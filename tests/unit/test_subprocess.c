/* SPDX-License-Identifier: Apache-2.0 */
/* Child processes: their status, their streams, and the end of their parent. */
#include "base/err.h"
#include "base/os/subprocess.h"
#include "tap.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define SURVIVED 77

static int
run_shell(const char *script, int in, int out, int errors)
{
    const char *const argv[] = {"sh", "-c", script, NULL};
    pid_t pid = subprocess_fork(SIGKILL);

    if (pid == 0) {
        subprocess_exec("sh", argv, in, out, errors);
        _exit(127);
    }
    return subprocess_wait(pid);
}

static void
on_signal(int signum)
{
    (void)signum;
}

static void
test_status(void)
{
    pid_t pid;

    signal(SIGCHLD, SIG_IGN);
    is_int(run_shell("exit 3", -1, -1, -1), W_EXITCODE(3, 0),
           "the status is kept although SIGCHLD was ignored");
    signal(SIGCHLD, on_signal);
    pid = subprocess_fork(0);
    if (pid == 0)
        _exit(0);
    ok(signal(SIGCHLD, SIG_DFL) == on_signal, "a handler of SIGCHLD stays");
    is_int(subprocess_wait(-1), -1, "a failed start awaits no other child");
    is_int(subprocess_wait(pid), 0, "that child can still be awaited");
    is_int(subprocess_wait(pid), -1, "but only once");
}

static void
test_streams(void)
{
    char text[16] = "";
    int fd[2];

    ok(pipe2(fd, O_CLOEXEC | O_NONBLOCK) == 0 && write(fd[1], "a\n", 2) == 2 &&
           run_shell("read x; echo $x; echo b >&2", fd[0], fd[1], fd[1]) == 0 &&
           read(fd[0], text, sizeof text - 1) > 0,
       "a program runs");
    is_str(text, "a\nb\n", "it has the given streams");
    close(fd[0]);
    close(fd[1]);
}

/* The test writes a byte into this pipe when it has seen the parent's end. */
static int news[2];

static void
kill_parent(void)
{
    char byte;

    kill(getppid(), SIGKILL);
    (void)!read(news[0], &byte, 1);
}

/* Returns the status of a child whose parent dies.  If `is_early`, that happens
 * before fork has returned in the child. */
static int
orphan(int death_signal, bool is_early)
{
    int status = -1;
    pid_t parent;

    if (pipe(news) != 0)
        return -1;
    parent = subprocess_fork(SIGKILL);
    if (parent == 0) {
        pid_t child;

        signal(SIGTERM, SIG_IGN);
        if (is_early)
            pthread_atfork(NULL, NULL, kill_parent);
        child = subprocess_fork(death_signal);
        if (child == 0 && !is_early)
            kill_parent();
        (void)subprocess_wait(child);
        _exit(SURVIVED);
    }
    (void)subprocess_wait(parent);
    (void)!write(news[1], "", 1);
    (void)wait(&status);
    close(news[0]);
    close(news[1]);
    return status;
}

static void
test_end_of_parent(void)
{
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) { /* as under qemu-user */
        skip("this process cannot adopt orphans");
        return;
    }
    is_int(orphan(SIGTERM, false), W_EXITCODE(0, SIGTERM),
           "a child ends with its parent, even by a signal that was ignored");
    is_int(orphan(SIGKILL, true), W_EXITCODE(ERR_SYS, 0),
           "it ends if the parent has died already");
    is_int(orphan(0, true), W_EXITCODE(SURVIVED, 0),
           "without a signal it lives on");
}

int
main(void)
{
    test_status();
    test_streams();
    test_end_of_parent();
    return done();
}
