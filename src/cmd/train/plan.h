/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the plan of a run, for "ebsp train --dry-run". */
#ifndef EBSP_CMD_TRAIN_PLAN_H
#define EBSP_CMD_TRAIN_PLAN_H

#include "core/job/job.h"
#include "core/job/tuning.h"

#include <stdio.h>

struct hosts;

/* Prints how the convolutions are computed on this machine, and the source
 * of that choice. */
int plan_print_ways(FILE *to, const struct job *j, enum tuning_source source,
                    struct err *err);
/* Prints job, data, workers, policy and layers.  d is NULL when the data is not
 * on this machine; h is empty when all workers run on this machine. */
int plan_print(FILE *to, const struct job *j, const struct dataset *d,
               const struct hosts *h, bool has_peers, struct err *err);

#endif
