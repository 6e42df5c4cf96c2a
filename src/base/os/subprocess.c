/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/subprocess.h"

#include "base/buf.h"
#include "base/err.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* While SIGCHLD is ignored, which a program can inherit, the kernel keeps no
 * status.  A handler has to stay, because libuv needs its own. */
static void
keep_statuses(void)
{
    struct sigaction now;

    if (sigaction(SIGCHLD, NULL, &now) == 0 && now.sa_handler == SIG_IGN)
        (void)signal(SIGCHLD, SIG_DFL);
}

static void
end_with_parent(pid_t parent, int death_signal)
{
    if (death_signal != SIGKILL)
        (void)signal(death_signal, SIG_DFL);
    if (prctl(PR_SET_PDEATHSIG, death_signal) != 0 || getppid() != parent)
        _exit(ERR_SYS);
}

pid_t
subprocess_fork(int death_signal)
{
    pid_t parent = getpid(), pid;

    keep_statuses();
    fflush(NULL);
    pid = fork();
    if (pid == 0 && death_signal != 0)
        end_with_parent(parent, death_signal);
    return pid;
}

/* Onto the same number dup2 does nothing, and would leave FD_CLOEXEC set. */
bool
subprocess_redirect(int fd, int stream)
{
    if (fd == stream)
        return fcntl(fd, F_SETFD, 0) == 0;
    return fd < 0 || dup2(fd, stream) >= 0;
}

void
subprocess_exec(const char *file, const char *const *argv, int in, int out,
                int errors)
{
    if (subprocess_redirect(in, STDIN_FILENO) &&
        subprocess_redirect(out, STDOUT_FILENO) &&
        subprocess_redirect(errors, STDERR_FILENO))
        execvp(file, (char *const *)(uintptr_t)argv);
}

int
subprocess_wait(pid_t pid)
{
    int status = -1;

    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status;
}

bool
subprocess_read(const char *const *argv, struct buf *to)
{
    char bytes[4096];
    ssize_t n;
    pid_t pid;
    int fd[2];

    if (pipe2(fd, O_CLOEXEC) != 0)
        return false;
    pid = subprocess_fork(SIGKILL);
    if (pid == 0) {
        int none = open("/dev/null", O_RDWR | O_CLOEXEC);

        subprocess_exec(*argv, argv, none, fd[1], none);
        _exit(EXIT_FAILURE);
    }
    close(fd[1]);
    while (!to->bad && (n = read(fd[0], bytes, sizeof bytes)) > 0)
        buf_add(to, bytes, (size_t)n);
    close(fd[0]);
    return subprocess_wait(pid) == 0 && !to->bad;
}
