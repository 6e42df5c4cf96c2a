/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of this process's control groups, version 1 and 2: containers,
 * jobs of a scheduler and systemd units have them.  With nested groups, the
 * smallest limit counts. */
#ifndef EBSP_BASE_OS_CGROUP_H
#define EBSP_BASE_OS_CGROUP_H

#include <stdint.h>

struct cgroup_limits {
    double cpus;        /* processor time in a second; INFINITY: no limit */
    uint64_t memory;    /* bytes; UINT64_MAX: no limit */
    uint64_t available; /* bytes free, including what the kernel can reclaim */
    uint64_t with_swap; /* the same, plus the swap that it may still use */
    uint64_t n_kills;   /* for lack of memory, in the innermost group */
};

/* Reads ROOT/proc/self/... and ROOT/sys/...; root is "" except in tests.  What
 * cannot be read sets no limit. */
void cgroup_read(const char *root, struct cgroup_limits *to);

#endif
