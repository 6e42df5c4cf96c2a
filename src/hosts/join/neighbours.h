/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the place of this process among those that a scheduler has started on
 * this machine, such as "mpirun -n 4 ebsp join". */
#ifndef EBSP_HOSTS_JOIN_NEIGHBOURS_H
#define EBSP_HOSTS_JOIN_NEIGHBOURS_H

#include <stdint.h>

struct neighbours {
    uint32_t own, n; /* without a scheduler 0 of 1 */
};

/* Reads the environment, and removes the variables from which frameworks would
 * conclude that they are to open a process group of their own. */
struct neighbours neighbours_take(void);

#endif
