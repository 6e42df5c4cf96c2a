/* SPDX-License-Identifier: Apache-2.0 */
/* The GPUs that this process may use, and the variables of the environment that
 * restrict a program to some of them.  No library of a vendor is loaded. */
#ifndef EBSP_BASE_OS_GPUS_H
#define EBSP_BASE_OS_GPUS_H

#include "base/os/gpu_groups.h"

struct buf;

#define GPUS_CAP_LIST 4096
#define GPUS_CAP_NAME 56     /* of a group; a longer name is cut */
#define GPUS_NONE     "none" /* the name for a worker on the processors */

struct gpus {
    size_t n;
    const char *variable;     /* chooses among them; NULL: there are none */
    char list[GPUS_CAP_LIST]; /* their indexes or UUIDs, as in the variable */
    const char *groups;       /* see gpu_groups.h; borrowed */
};

/* Reads the environment, ROOT/dev and ROOT/sys; root is "" except in tests.
 * Under WSL it runs a program and waits for its end. */
void gpus_find(const char *root, struct gpus *to);
/* Returns how many gpus_find would find after these changes of the environment:
 * "NAME=VALUE", up to a NULL.  Other entries change nothing. */
size_t gpus_count(const char *root, const char *const *changes);
/* Is this such a change, of a variable that chooses GPUs? */
bool gpus_is_setting(const char *change);
/* Follows gpus_find, and fails as gpu_groups_check does. */
int gpus_set_groups(struct gpus *g, const char *groups, struct err *err);
/* Changes the environment so that only the group of worker k of this host is
 * visible.  Returns -1 when it is out of memory. */
int gpus_take(const struct gpus *g, size_t k);
/* Like gpus_take, so that none is visible. */
int gpus_hide(const struct gpus *g);
/* Does a worker before k have one of its GPUs?  There must be a GPU. */
bool gpus_is_shared(const struct gpus *g, size_t k);
/* Names the GPUs of worker k for users, as in "3+5".  There must be a GPU. */
const char *gpus_name(const struct gpus *g, size_t k, char to[GPUS_CAP_NAME]);
/* Adds a worker to a line about a host that has n GPUs.  The line is empty at
 * first, and becomes "host n1 has 2 GPUs: worker 0 gets GPU 0, worker 2 ...".
 */
void gpus_describe(struct buf *line, const char *host, size_t n, unsigned rank,
                   const char *name);
/* Ends such a line if the host has GPUs that none of its workers gets. */
void gpus_describe_idle(struct buf *line, size_t n, const char *groups,
                        size_t workers, bool can_group);

#endif
