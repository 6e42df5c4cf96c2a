/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the bulk of a START, which is hostile, into the join of a worker.  The
 * coordinator decides what is computed.  The joiner alone decides which program
 * runs, which files it finds and where it connects to. */
#ifndef EBSP_HOSTS_JOIN_TASK_H
#define EBSP_HOSTS_JOIN_TASK_H

#include "hosts/invite/invitation.h"
#include "net/wire/join.h"

struct task_terms {
    const struct endpoint *coordinator;
    char *const *command; /* ended by NULL; NULL: the built-in network */
    const char *data_dir; /* NULL: the data set is sent */
    uint32_t most_threads;
    uint32_t local_rank, local_workers; /* as in struct join */
    const char *gpu_groups;             /* likewise */
};

/* join_release frees the result; after a failure there is none. */
int task_read(struct join *to, const char *bytes, size_t n,
              const struct task_terms *terms, struct err *err);

#endif
