/* SPDX-License-Identifier: Apache-2.0 */
/* A child process with pipes to its standard input and output, for small
 * processes without an event loop.  It dies with its parent. */
#ifndef EBSP_HOSTS_LAUNCH_PIPED_H
#define EBSP_HOSTS_LAUNCH_PIPED_H

#include "base/os/ticker.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct err;

struct piped {
    pid_t pid;
    int to, from, errors; /* its standard streams; -1: closed, or no pipe */
};

/* argv[0] is looked up in PATH; if it is not there, the child ends with the
 * status PIPED_CANNOT_RUN.  With is_quiet its standard error is discarded. */
#define PIPED_CANNOT_RUN 127
int piped_start(struct piped *p, const char *const *argv, bool is_quiet,
                struct err *err);
/* Like piped_start, with a pipe from its standard error, too. */
int piped_start_with_errors(struct piped *p, const char *const *argv,
                            struct err *err);
/* Like fork, with these three pipes; p->pid is 0 in the child. */
int piped_fork(struct piped *p, struct err *err);
/* Copies lines to this process' standard output, up to and including the first
 * one that begins with `start`.  False: the output has ended without one. */
bool piped_pass_lines(const struct piped *p, const char *start);
/* Passes lines up to the greeting of the far side, then sends the line of
 * JOIN_ECHO (wire/join.h) and passes lines up to its echo.  False: as above. */
bool piped_greet(const struct piped *p);
/* Closes the pipes and waits for the end; returns a status of waitpid. */
int piped_wait(struct piped *p);

/* Begins a line of standard output that says how far a transfer has come. */
#define PIPED_PROGRESS "ebsp-progress "
/* Prints such lines while so many bytes pass, until ticker_stop. */
struct ticker *piped_show_transfer(const char *what, uint64_t n_bytes,
                                   bool is_sent);

/* Closes a descriptor unless it is -1, and sets it to -1. */
void piped_close(int *fd);
void piped_stop_blocking(int fd);
/* Returns whether this result of read or write only asks for a later try. */
bool piped_would_block(ssize_t n);
/* The signals that stop a run no longer end this process; its children are not
 * affected. */
void piped_outlive_signals(void);

#endif
