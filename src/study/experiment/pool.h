/* SPDX-License-Identifier: Apache-2.0 */
/* Runs cells in virtual time, several at once, each in its own process: a
 * policy that crashes ends only its cell, and no state is shared that would
 * need locks.  The result of a cell does not depend on the others.
 *
 * For one thread; the processes end with it. */
#ifndef EBSP_STUDY_EXPERIMENT_POOL_H
#define EBSP_STUDY_EXPERIMENT_POOL_H

struct cell;
struct err;
struct pool;
struct experiment;
struct tuning;

#define POOL_MAX 1024

/* For at most n (1 to POOL_MAX) cells at a time; pool_free. */
struct pool *pool_new(const struct experiment *s, unsigned n, struct err *err);
/* Runs virtual_prepare, also in its own process, as threads that it leaves
 * would not survive in the cells' processes.  When it fails, the cells report
 * why. */
int pool_prepare(const struct experiment *s, const struct tuning *tuning,
                 struct err *err);
/* Kills running processes. */
void pool_free(struct pool *p);
bool pool_has_room(const struct pool *p);
bool pool_is_idle(const struct pool *p);
/* pool_has_room must be true. */
int pool_start(struct pool *p, struct cell *c, struct err *err);
/* Waits for the next cell to finish; one must be running.  *which gets its
 * result, or -1 and the error when it could not be run. */
int pool_wait(struct pool *p, struct cell **which, struct err *err);

#endif
