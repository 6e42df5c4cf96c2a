/* SPDX-License-Identifier: Apache-2.0 */
/* Trains a job with "models" in virtual time. */
#ifndef EBSP_CMD_SIMULATE_MODELS_H
#define EBSP_CMD_SIMULATE_MODELS_H

#include "base/json.h"
#include "study/sim/sim.h"

/* A model ends at the first evaluation that reaches its target accuracy.
 * *models gets a list with the result of each; the caller owns it, also after a
 * failure.  *hash: of all parameters. */
int simulate_models(const struct job *job, const struct sim_config *config,
                    struct sim_result *result, json_t **models, uint64_t *hash,
                    struct err *err);

/* Prints a line for each element of that list. */
void simulate_print_models(const json_t *models);

#endif
