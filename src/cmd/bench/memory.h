/* SPDX-License-Identifier: Apache-2.0 */
/* Lower bound of the cost of synchronizing: the same memory traffic by bare
 * loops on all processors, without processes, messages or a policy. */
#ifndef EBSP_CMD_BENCH_MEMORY_H
#define EBSP_CMD_BENCH_MEMORY_H

#include <stddef.h>

struct err;

struct memory_bound {
    double workers_s; /* each of n workers reads a vector and writes one */
    double server_s;  /* n vectors are summed, and applied to one more */
};

/* Best of `rounds`, with n_workers vectors of n_floats each. */
int memory_measure(struct memory_bound *b, size_t n_floats, unsigned n_workers,
                   unsigned rounds, struct err *err);

#endif
