/* SPDX-License-Identifier: Apache-2.0 */
/* The checks that every run passes before its first process starts, whether it
 * trains a built-in network or a user's program. */
#ifndef EBSP_LIVE_RUN_PREFLIGHT_H
#define EBSP_LIVE_RUN_PREFLIGHT_H

struct err;
struct train;

/* Checks the number of workers, this machine's resources and the policy for
 * t->job on t->cluster.  Sets the servers, views and policy of t.  A dry run
 * takes no ports and raises no limits. */
int preflight_check(struct train *t, struct err *err);

/* Passes one line to the run's on_note handler, if it has one. */
void preflight_note(const struct train *t, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

#endif
