/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which the coordinator's own store has the parameters.  The
 * other placements share some entries of its table. */
#ifndef EBSP_LIVE_COORDINATOR_CENTRAL_CENTRAL_H
#define EBSP_LIVE_COORDINATOR_CENTRAL_CENTRAL_H

#include "live/coordinator/placement.h"

/* These fit every run that has only one model, wherever it lies. */
int central_open(struct coordinator *co, struct err *err);
bool central_end_if_done(struct coordinator *co);
void central_start_due(struct coordinator *co);

/* These fit whenever the store has the current parameters. */
int central_evaluate(struct trained_model *m, bool is_final, struct err *err);
int central_save(struct trained_model *m, struct snapshot *snapshot,
                 bool is_final, struct err *err);

#endif
