/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the layer table and the plan of a run. */
#ifndef EBSP_CMD_PLAN_H
#define EBSP_CMD_PLAN_H

#include "job/job.h"
#include "job/tuning.h"

#include <stdio.h>

struct hosts;

void plan_print_layers(FILE *to, const struct graph *g);
/* Prints how the convolutions are computed on this machine, and the source
 * of that choice. */
int plan_print_ways(FILE *to, const struct job *j, enum tuning_source source,
                    struct err *err);
/* d: NULL when the data is not on this machine.  h: hosts of the cluster,
 * empty when workers run on this machine only. */
int plan_print(FILE *to, const struct job *j, const struct dataset *d,
               const struct hosts *h, bool has_peers, struct err *err);

#endif
