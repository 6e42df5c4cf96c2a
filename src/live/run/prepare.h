/* SPDX-License-Identifier: Apache-2.0 */
/* What a run of a built-in network needs after preflight_check and before its
 * first process: the data, the model to start from, the fastest convolutions,
 * and parameter servers that the workers can reach. */
#ifndef EBSP_LIVE_RUN_PREPARE_H
#define EBSP_LIVE_RUN_PREPARE_H

#include "core/job/tuning.h"

struct log;
struct train;

struct prepare_options {
    struct tuning tuning;
    bool retune; /* discard the convolution algorithms that the job has saved */
    struct log *log; /* gets warnings about damaged checkpoints */
    /* Replaces job_open_data, for example to offer a download; may be NULL. */
    int (*open_data)(const struct job *j, struct dataset **data,
                     struct augment_config *augment, struct err *err);
};

/* Prepares a real run.  Calls the run's on_announce once the data is open. */
int prepare_run(struct train *t, const struct prepare_options *o,
                struct err *err);
/* The last step of prepare_run, and all that a program needs: tries whether
 * workers can connect to the parameter servers, and drops those that "auto"
 * has chosen on other hosts. */
int prepare_servers(struct train *t, struct err *err);
/* Puts the data set into shared memory, so that workers on this machine need
 * not read it.  True: they can share memory. */
bool prepare_sharing(struct train *t, struct log *log);

/* Opens the data and checks the model to start from.  Data that cannot be
 * opened is only a warning, and t->data stays NULL. */
int prepare_dry_run(struct train *t, const struct prepare_options *o,
                    struct err *err);
/* Only chooses the algorithms of the convolutions. */
int prepare_tune(struct train *t, const struct prepare_options *o,
                 enum tuning_source *source, struct err *err);

#endif
