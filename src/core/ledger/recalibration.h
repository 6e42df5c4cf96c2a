/* SPDX-License-Identifier: Apache-2.0 */
/* "recalibrate" of a job.  A mean of models that have drifted apart has other
 * activations than any of them, so the mean of their running statistics does
 * not fit it.  This measures those of batch normalization anew. */
#ifndef EBSP_CORE_LEDGER_RECALIBRATION_H
#define EBSP_CORE_LEDGER_RECALIBRATION_H

#include "core/job/job.h"

#include <stdatomic.h>

struct store;

/* The caller sets the first three members, which are borrowed, and leaves the
 * others zero.  One thread uses it. */
struct recalibration {
    const struct job *job;
    const struct dataset *data;
    const struct augment_config *augment;

    struct shards all; /* one shard with all training samples */
    struct loader *loader;
    struct net *net;
    float *params, *gradient;
};

/* Returns `params` with new statistics, in a copy that lasts until the next
 * call, or as they are if the job does not ask for that.  The statistics depend
 * only on the job and the other parameters.  NULL after a failure, which comes
 * soon after another thread has set *stop (may be NULL). */
const float *recalibration_run(struct recalibration *r, const float *params,
                               const atomic_bool *stop, struct err *err);
/* Does that to the parameters of a store. */
int recalibration_apply(struct recalibration *r, struct store *s,
                        struct err *err);
void recalibration_release(struct recalibration *r);

#endif
