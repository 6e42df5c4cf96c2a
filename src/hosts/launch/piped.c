/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/piped.h"

#include "base/err.h"
#include "base/os/subprocess.h"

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

static _Noreturn void
become(const char *const *argv, int in, int out, bool is_quiet)
{
    int errors = is_quiet ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;

    (void)signal(SIGPIPE, SIG_DFL);
    subprocess_exec(argv[0], argv, in, out, errors);
    _exit(PIPED_CANNOT_RUN);
}

int
piped_start(struct piped *p, const char *const *argv, bool is_quiet,
            struct err *err)
{
    int in[2] = {-1, -1}, out[2] = {-1, -1};
    pid_t pid = -1;

    if (pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0)
        pid = subprocess_fork(SIGKILL);
    if (pid == 0)
        become(argv, in[0], out[1], is_quiet);
    if (pid < 0) {
        err_errno(err, "start \"%s\"", argv[0]);
        piped_close(&in[1]);
        piped_close(&out[0]);
    }
    piped_close(&in[0]);
    piped_close(&out[1]);
    *p = (struct piped){.pid = pid, .to = in[1], .from = out[0]};
    return pid < 0 ? -1 : 0;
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

int
piped_wait(struct piped *p)
{
    piped_close(&p->to);
    piped_close(&p->from);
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
