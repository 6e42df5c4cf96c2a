/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a user's program so that nothing of it outlives this process, however
 * that ends.
 *
 * A guard process stands between the two, in a session of its own.  It adopts
 * orphans, such as the workers of a DataLoader.  When the program or this
 * process has ended, it ends all its descendants: SIGTERM, and SIGKILL after
 * JOIN_GRACE_S.  Then it removes the program's temporary folder (scratch.h). */
#ifndef EBSP_HOSTS_LAUNCH_GUARD_H
#define EBSP_HOSTS_LAUNCH_GUARD_H

#include <sys/types.h>

struct err;

struct guard {
    pid_t pid; /* 0: there is none */
    int fd;    /* readable when the program and its descendants have ended */
};

/* The program inherits folder, environment, stdout and stderr; its stdin is
 * empty.  No other thread or child process may exist. */
int guard_start(struct guard *g, const char *const *argv, struct err *err);
/* Ends the program if it still runs, and waits until no descendant is left.
 * Returns its status, as of waitpid. */
int guard_end(struct guard *g);

#endif
