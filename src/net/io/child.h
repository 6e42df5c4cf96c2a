/* SPDX-License-Identifier: Apache-2.0 */
/* Child processes on a libuv loop: input for stdin, lines from stdout and
 * stderr, exit status. */
#ifndef EBSP_NET_IO_CHILD_H
#define EBSP_NET_IO_CHILD_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct child;
struct err;

enum child_stream { CHILD_OUT = 1, CHILD_ERR = 2 };

struct child_handlers {
    /* One line of stdout or stderr, without the newline, escaped (str_escape),
     * cut at 500 characters. */
    void (*on_line)(void *ctx, enum child_stream from, const char *line);
    /* Gets the raw output as it arrives, before on_line does. May be NULL. */
    void (*on_bytes)(void *ctx, enum child_stream from, const char *bytes,
                     size_t n);
    /* The time of child_set_alarm has passed.  May be NULL. */
    void (*on_alarm)(void *ctx);
    /* The process has ended and its output is read to the end.  status: exit
     * status; signal: 0, or the signal that killed it.  The child is freed
     * after this. */
    void (*on_exit)(void *ctx, int64_t status, int signal);
};

#define CHILD_LAST_LINES 8

/* argv[0] is looked up in PATH.  stdin stays open until child_close_stdin or
 * the end of this process: that is how a worker notices that it is orphaned.
 * The environment is inherited.  The child gets its own process group, so that
 * Ctrl-C reaches only this process. */
struct child *child_new(uv_loop_t *loop, const char *const *argv,
                        const struct child_handlers *h, void *ctx,
                        struct err *err);
/* Like child_new, but fd[0] .. fd[n - 1] become the child's descriptors from 3
 * on. */
#define CHILD_MAX_FDS 3
struct child *child_new_with(uv_loop_t *loop, const char *const *argv,
                             const int *fd, int n,
                             const struct child_handlers *h, void *ctx,
                             struct err *err);
/* Queues bytes for stdin.  They are copied, and the copy is overwritten after
 * use because it may hold a key.  A child that does not read them is no
 * error. */
int child_write(struct child *c, const void *bytes, size_t n, struct err *err);
/* Calls on_alarm once, after `ms` milliseconds; 0 cancels.  Only while the
 * process runs. */
void child_set_alarm(struct child *c, uint64_t ms);
/* After its end, output is read so much longer while others hold the pipes. */
void child_linger(struct child *c, uint64_t ms);
/* Closes stdin after the queued bytes. */
void child_close_stdin(struct child *c);
int child_kill(struct child *c, int signal);
/* Signals the process alone, not what it has started. */
int child_kill_alone(struct child *c, int signal);
int child_get_pid(const struct child *c); /* for tests */
/* The last lines it printed, oldest first, without empty ones; NULL beyond. */
const char *child_get_last_line(const struct child *c, int i);

#endif
