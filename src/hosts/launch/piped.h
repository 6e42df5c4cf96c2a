/* SPDX-License-Identifier: Apache-2.0 */
/* A child process with pipes to its standard input and output, for small
 * processes without an event loop.  It dies with its parent. */
#ifndef EBSP_HOSTS_LAUNCH_PIPED_H
#define EBSP_HOSTS_LAUNCH_PIPED_H

#include "base/os/ticker.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct err;

struct piped {
    pid_t pid;
    int to, from; /* its standard input and output; -1: closed */
};

/* argv[0] is looked up in PATH; if it is not there, the child ends with the
 * status PIPED_CANNOT_RUN.  With is_quiet its standard error is discarded. */
#define PIPED_CANNOT_RUN 127
int piped_start(struct piped *p, const char *const *argv, bool is_quiet,
                struct err *err);
/* Copies lines to this process' standard output, up to and including the first
 * one that begins with `start`.  False: the output has ended without one. */
bool piped_pass_lines(const struct piped *p, const char *start);
/* Closes the pipes and waits for the end; returns a status of waitpid. */
int piped_wait(struct piped *p);

/* Begins a line of standard output that says how far a transfer has come. */
#define PIPED_PROGRESS "ebsp-progress "
/* Prints such lines while so many bytes pass, until ticker_stop. */
struct ticker *piped_show_transfer(const char *what, uint64_t n_bytes,
                                   bool is_sent);

/* Closes a descriptor unless it is -1, and sets it to -1. */
void piped_close(int *fd);

#endif
