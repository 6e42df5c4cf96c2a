/* SPDX-License-Identifier: Apache-2.0 */
/* Coded samples (Sun et al., "Stochastic coded federated learning", 2022): C
 * mixtures of all m training samples X with their targets Y,
 *
 *   X' = G X / sqrt(m) + S N,   Y' = G Y / sqrt(m),
 *
 * where G (C, m) and N are standard normal.  On average X'^T X' / C is
 * X^T X / m + S^2, and X'^T Y' / C is X^T Y / m. */
#ifndef EBSP_CORE_STEP_SHARED_CODED_H
#define EBSP_CORE_STEP_SHARED_CODED_H

#include "core/job/job.h"

/* Makes the coded samples that the job asks for, as the training samples of a
 * data set with targets.  Labels become rows of 0 with one 1. */
struct dataset *coded_new(const struct job *job, const struct dataset *data,
                          struct err *err);

#endif
