/* SPDX-License-Identifier: Apache-2.0 */
/* Measures a lower bound of the cost of synchronizing: bare loops on all
 * processors cause the same memory traffic, without processes, messages or a
 * policy. */
#ifndef EBSP_STUDY_EXPERIMENT_MEMORY_BOUND_H
#define EBSP_STUDY_EXPERIMENT_MEMORY_BOUND_H

#include <stddef.h>

struct err;

struct memory_bound {
    double workers_s; /* each of n workers reads a vector and writes one */
    double server_s;  /* n vectors are summed, and applied to one more */
};

/* Measures the fastest of `rounds` rounds, with n_workers vectors of n_floats
 * each. */
int memory_bound_measure(struct memory_bound *to, size_t n_floats,
                         unsigned n_workers, unsigned rounds, struct err *err);

#endif
