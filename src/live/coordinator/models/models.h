/* SPDX-License-Identifier: Apache-2.0 */
/* Several models on the same workers.
 *
 * Each model is evaluated and saved in a folder of its own, and ends by itself;
 * its events have the key "task".  The run points each worker at the model of
 * its order, and ends with the last model.
 *   engine.c     the table for data sets, orders and pushes
 *   placement.c  the table for evaluations, checkpoints and the end */
#ifndef EBSP_LIVE_COORDINATOR_MODELS_MODELS_H
#define EBSP_LIVE_COORDINATOR_MODELS_MODELS_H

#include "core/job/models/models.h"
#include "core/ledger/models.h"
#include "live/coordinator/coordinator_impl.h"

struct run_models {
    /* A model borrows the first three, where the only model of an ordinary run
     * has those of the run. */
    struct {
        struct training_state state;
        struct events *events;
        struct log log; /* whose lines name the model */
        struct spread spread;
    } of[MODELS_MAX];
};

/* placement.c */
extern const struct trained_model_handlers models_handlers;

#endif
