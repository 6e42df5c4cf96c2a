/* SPDX-License-Identifier: Apache-2.0 */
/* What a run does for each model of a job with "models": its data, its folder
 * and its progress.  Unless they say otherwise, these functions do nothing for
 * any other job. */
#ifndef EBSP_LIVE_RUN_MODELS_H
#define EBSP_LIVE_RUN_MODELS_H

#include "live/run/train.h"

struct coordinator;
struct log;
struct progress;

/* Calls fn for each model with a run that has only this model, and keeps the
 * job and the data that it leaves there.  Any other run is passed as it is. */
typedef int run_models_fn(const void *ctx, struct train *t, struct err *err);
int run_models_prepare(struct train *t, run_models_fn *fn, const void *ctx,
                       struct err *err);
void run_models_release(struct train *t);

/* Makes the folders, and finds the checkpoints if the run is resumed. */
int run_models_open(struct train *t, const char *run, struct log *log,
                    struct err *err);
/* Writes the job of each model, and the parameters of its "init_from". */
int run_models_begin(struct train *t, const struct coordinator *co,
                     struct log *log, struct err *err);
/* Prints new evaluations, and puts the models into the progress line. */
void run_models_show(const struct train *t, const struct coordinator *co,
                     struct progress *p);
int run_models_write_summaries(const struct train *t,
                               const struct coordinator *co, struct err *err);
/* ERR_TARGET if a model has not reached its target accuracy. */
int run_models_check_targets(const struct train *t,
                             const struct coordinator *co, struct err *err);

#endif
