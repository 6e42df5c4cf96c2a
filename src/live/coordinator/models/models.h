/* SPDX-License-Identifier: Apache-2.0 */
/* Several models on the same workers.
 *
 * Each model has a coordinator of its own without workers, listeners and
 * policy.  It holds the model's ledger, evaluates and saves it in the model's
 * folder, and ends as any run does; its events have the key "task".  The
 * coordinator of the run points each worker at the model of its order, and ends
 * with the last one.
 *   model.c      the coordinator of one model
 *   engine.c     the run's table for data sets, orders and pushes
 *   placement.c  its table for evaluations, checkpoints and the end */
#ifndef EBSP_LIVE_COORDINATOR_MODELS_MODELS_H
#define EBSP_LIVE_COORDINATOR_MODELS_MODELS_H

#include "core/job/models/models.h"
#include "core/ledger/models.h"
#include "live/coordinator/coordinator_impl.h"

/* What the run and its models share. */
struct run_models {
    struct coordinator *run;
    uint32_t n;
    uint32_t selected; /* by the policy's host */
    struct coordinator *model[MODELS_MAX];
    struct ledger *ledger[MODELS_MAX];
    struct events *events[MODELS_MAX];
    struct spread spread[MODELS_MAX];
    struct log log[MODELS_MAX]; /* whose lines name the model */
    struct policy_host_driver driver;
};

/* model.c */
/* Creates all->model[m] with its ledger, from the job or a checkpoint.  The
 * caller frees it also after a failure. */
int models_load_one(struct run_models *all, uint32_t m, struct err *err);
/* Opens its evaluation thread and checkpoint writer. */
int models_open_one(struct coordinator *model, struct err *err);
void models_free_one(struct coordinator *model);

/* placement.c: a model has been evaluated or saved, or has changed its phase.
 * ctx: the coordinator of the run. */
void models_on_news(void *ctx);

#endif
