/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates the cost of another policy, from the recorded iteration times of
 * a run. */
#ifndef EBSP_STUDY_SIM_WHATIF_H
#define EBSP_STUDY_SIM_WHATIF_H

#include "study/sim/sim.h"

struct err;

/* run: run directory; iterations: mini-batches that were computed, of
 * `batch` samples.  Fills result[i] for the policy spec[i], i < n.
 * Simulates only the last iterations of a long run and scales the result, so
 * that the cost does not grow with the run. */
int whatif(const char *run, const char *const *spec, size_t n, uint32_t workers,
           uint64_t iterations, uint32_t batch, struct sim_result *result,
           struct err *err);

#endif
