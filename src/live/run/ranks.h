/* SPDX-License-Identifier: Apache-2.0 */
/* The variables that torchrun gives to its ranks, for ebsp run --ddp. */
#ifndef EBSP_LIVE_RUN_RANKS_H
#define EBSP_LIVE_RUN_RANKS_H

#include <stdint.h>

struct cluster;
struct err;
struct job;
struct join;
struct ranks;

struct ranks_hosts {
    uint32_t own, n; /* the rank's host is number `own` of n */
};

/* Resolves the name of the first host.  NULL: out of memory. */
struct ranks *ranks_new(const struct job *job, const struct cluster *c);
/* Adds the variables of this process to j->program_env, except those that --env
 * sets.  The new text lives as long as `r`.
 */
int ranks_describe(struct ranks *r, struct ranks_hosts hosts, struct join *j,
                   struct err *err);
void ranks_free(struct ranks *r);

#endif
