/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/piped.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void
piped_close(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

void
piped_stop_blocking(int fd)
{
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
}

bool
piped_would_block(ssize_t n)
{
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

static void
do_nothing(int signum)
{
    (void)signum;
}

void
piped_outlive_signals(void)
{
    static const int signals[] = {JOIN_STOPPING};

    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        (void)signal(signals[i], do_nothing);
}

/* The child gets pipes for its first n standard streams. */
static int
fork_with(struct piped *p, int n, const char *name, struct err *err)
{
    int own[3] = {-1, -1, -1}, theirs[3] = {-1, -1, -1}, fd[2], i;
    pid_t pid;

    for (i = 0; i < n && pipe2(fd, O_CLOEXEC) == 0; i++) {
        own[i] = fd[i == STDIN_FILENO];
        theirs[i] = fd[i != STDIN_FILENO];
    }
    pid = i == n ? subprocess_fork(SIGKILL) : -1;
    if (pid < 0)
        err_errno(err, "start \"%s\"", name);
    for (i = 0; pid <= 0 && i < n; i++)
        piped_close(&own[i]);
    for (i = 0; i < n; i++) {
        if (pid == 0 && !subprocess_redirect(theirs[i], i))
            _exit(PIPED_CANNOT_RUN);
        if (pid != 0 || theirs[i] != i)
            piped_close(&theirs[i]);
    }
    *p = (struct piped){pid, own[0], own[1], own[2]};
    return pid < 0 ? -1 : 0;
}

int
piped_fork(struct piped *p, struct err *err)
{
    return fork_with(p, 3, "ebsp worker", err);
}

[[noreturn]] static void
become(const char *const *argv, bool is_quiet)
{
    int errors = is_quiet ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;

    (void)signal(SIGPIPE, SIG_DFL);
    subprocess_exec(argv[0], argv, -1, -1, errors);
    _exit(PIPED_CANNOT_RUN);
}

int
piped_start(struct piped *p, const char *const *argv, bool is_quiet,
            struct err *err)
{
    int r = fork_with(p, 2, argv[0], err);

    if (p->pid == 0)
        become(argv, is_quiet);
    return r;
}

int
piped_start_with_errors(struct piped *p, const char *const *argv,
                        struct err *err)
{
    int r = fork_with(p, 3, argv[0], err);

    if (p->pid == 0)
        become(argv, false);
    return r;
}

/* Reads nothing behind the line, and cuts one that does not fit. */
static bool
read_line(const struct piped *p, char *line, size_t cap)
{
    size_t len = 0;
    bool has_byte;
    char c;

    while ((has_byte = read(p->from, &c, 1) == 1) && c != '\n')
        if (len + 1 < cap)
            line[len++] = c;
    line[len] = '\0';
    return has_byte || len > 0;
}

bool
piped_pass_lines(const struct piped *p, const char *start)
{
    char line[512];

    while (read_line(p, line, sizeof line)) {
        dprintf(STDOUT_FILENO, "%s\n", line);
        if (strncmp(line, start, strlen(start)) == 0)
            return true;
    }
    return false;
}

bool
piped_greet(const struct piped *p)
{
    char line[JOIN_ECHO_BYTES + 1];

    if (!piped_pass_lines(p, JOIN_GREETING))
        return false;
    join_make_padding(line);
    (void)fs_write_all(p->to, line, JOIN_ECHO_BYTES, NULL);
    return piped_pass_lines(p, JOIN_ECHO);
}

int
piped_wait(struct piped *p)
{
    piped_close(&p->to);
    piped_close(&p->from);
    piped_close(&p->errors);
    return subprocess_wait(p->pid);
}

static void
print_progress(const char *line, bool has_advanced)
{
    if (has_advanced)
        dprintf(STDOUT_FILENO, PIPED_PROGRESS "%s\n", line);
}

struct ticker *
piped_show_transfer(const char *what, uint64_t n_bytes, bool is_sent)
{
    return ticker_start(&(struct ticker_task){.what = what,
                                              .total = n_bytes,
                                              .is_written = is_sent,
                                              .on_line = print_progress});
}
