/* SPDX-License-Identifier: Apache-2.0 */
/* What this process may use of its machine, within affinity masks (taskset,
 * cpusets) and the limits of its control groups. */
#ifndef EBSP_BASE_OS_MACHINE_H
#define EBSP_BASE_OS_MACHINE_H

#include <stdint.h>

struct err;

/* Number of processors, at least 1; fractions, as with a quota of 1.5, are
 * rounded up. */
unsigned machine_count_cpus(void);
/* Are these all processors of the machine?  Otherwise the machine's load says
 * nothing about them. */
bool machine_is_whole(void);

/* Writes a name that two processes share if they have the same loopback: that
 * of the running kernel and of the network namespace.  "": it is unknown. */
#define MACHINE_CAP_NETWORK 80
void machine_name_network(char to[MACHINE_CAP_NETWORK]);

struct machine_memory {
    uint64_t total, available; /* bytes */
    uint64_t with_swap;        /* what is available if the free swap counts */
};

int machine_get_memory(struct machine_memory *to, struct err *err);

#endif
