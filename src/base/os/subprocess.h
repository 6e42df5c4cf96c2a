/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and awaits child processes.  For those of an event loop see
 * io/child.h. */
#ifndef EBSP_BASE_OS_SUBPROCESS_H
#define EBSP_BASE_OS_SUBPROCESS_H

#include <signal.h>
#include <sys/types.h>

struct buf;

/* Like fork, with these differences.  The child gets `death_signal`, with its
 * default action, when the calling thread ends, and it exits at once if the
 * parent has died already; with 0 it lives on.  It inherits no buffered output.
 * Its status is kept even if SIGCHLD was ignored. */
pid_t subprocess_fork(int death_signal);

/* Makes fd that standard stream, also across an exec; -1 changes nothing. */
bool subprocess_redirect(int fd, int stream);

/* Like execvp, with these descriptors as the standard streams; -1 leaves a
 * stream as it is.  Returns only if it fails, with errno set. */
void subprocess_exec(const char *file, const char *const *argv, int in, int out,
                     int errors);

/* Runs a program, and appends its output to `to`.  Its errors are discarded.
 * Returns whether it has succeeded. */
bool subprocess_read(const char *const *argv, struct buf *to);
/* Waits for the end of the child, and returns its status as waitpid gives it.
 * If there is no such child, it returns -1, which is neither WIFEXITED nor
 * WIFSIGNALED.  So the result of a failed subprocess_fork may be passed. */
int subprocess_wait(pid_t pid);

#endif
