/* SPDX-License-Identifier: Apache-2.0 */
/* What is reached without learning: by always answering with the commonest
 * class, or the mean target, of the samples for training. */
#ifndef EBSP_CORE_JOB_OUTCOME_BASELINE_H
#define EBSP_CORE_JOB_OUTCOME_BASELINE_H

#include "core/job/evaluate.h"

/* Evaluates that answer on the test samples.  Sets the accuracy for classes,
 * and the loss for targets. */
int baseline_evaluate(const struct dataset *d, struct evaluation *to,
                      struct err *err);
/* True if a model's accuracy or loss is better than the baseline by more than
 * chance readily explains. */
bool baseline_is_beaten(const struct dataset *d, const struct evaluation *base,
                        double accuracy, double loss);

#endif
