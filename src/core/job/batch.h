/* SPDX-License-Identifier: Apache-2.0 */
/* The mini-batch of each worker: "batch" of a job, or its share of
 * "global_batch", which all workers together compute for one update. */
#ifndef EBSP_CORE_JOB_BATCH_H
#define EBSP_CORE_JOB_BATCH_H

#include "core/job/job.h"

/* Reads "batch", "global_batch" and "lr_scaling"; j->workers is known. */
int batch_read(struct job *j, const struct jcur *root, struct err *err);

/* Before a job file is read: forgets a share that an earlier run has computed,
 * so that it is computed for the present workers. */
void batch_forget_share(json_t *job);
/* An option that sets the mini-batch of a worker: the rate stays that of as
 * many of them as the job has workers.  `workers`: before any option. */
int batch_adapt_global(struct json_doc *doc, json_int_t workers,
                       struct err *err);

/* Lowers "global_batch" so that an epoch of n_samples has two updates, unless
 * an option has chosen the mini-batch.  The key then has this origin. */
#define BATCH_SMALL_DATA "a small data set"
int batch_fit_global(struct json_doc *doc, size_t n_samples, struct err *err);

#endif
