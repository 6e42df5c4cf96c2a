/* SPDX-License-Identifier: Apache-2.0 */
/* A joiner: it dials the coordinator of an invitation, and starts workers on
 * this machine until the run is over.  See ebsp-join(1). */
#ifndef EBSP_HOSTS_JOIN_JOINER_H
#define EBSP_HOSTS_JOIN_JOINER_H

#include "base/err.h"
#include "hosts/invite/invitation.h"

struct joiner_handlers {
    /* A line for the user, which may need escaping. */
    void (*on_note)(void *ctx, const char *line);
    /* What the program in a seat prints, unchanged. */
    void (*on_output)(void *ctx, uint32_t seat, bool is_stderr,
                      const char *bytes, size_t n);
    /* The worker in a seat has ended.  how: for users; NULL if the joiner has
     * ended it. */
    void (*on_exit)(void *ctx, uint32_t seat, uint32_t rank, const char *how);
};

struct joiner_config {
    const struct invitation *invitation;
    uint32_t n_seats;       /* 1 to WIRE_MAX_SEATS */
    char *const *command;   /* ended by NULL; NULL: the built-in network */
    const char *data_dir;   /* absolute; NULL: the data set is sent */
    const char *gpu_groups; /* see os/gpu_groups.h; may be NULL */
    double patience_s;      /* for a coordinator that cannot be reached */
    const struct joiner_handlers *handlers;
    void *ctx;
};

/* Returns when no worker is left: 0 if the run needs the joiner no more.  Only
 * after ERR_SYS and ERR_NOMEM may another try succeed.  *signum is the signal
 * that has ended it, or 0; after a signal the caller must end the process. */
int joiner_run(const struct joiner_config *c, int *signum, struct err *err);

#endif
