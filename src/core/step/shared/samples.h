/* SPDX-License-Identifier: Apache-2.0 */
/* The shared samples of a job, as an endless series of mini-batches.  Each pass
 * over them has a new order.  They depend only on the job and its data. */
#ifndef EBSP_CORE_STEP_SHARED_SAMPLES_H
#define EBSP_CORE_STEP_SHARED_SAMPLES_H

#include "core/job/job.h"

struct shared_samples {
    uint32_t n, batch;
    struct shards shard; /* the only one */
    struct dataset
        *coded; /* NULL: the shard is of the job's training samples */
    struct loader *loader;
};

/* Borrows job and data.  Call shared_samples_release also after a failure; an
 * all-zero struct is fine for it. */
int shared_samples_init(struct shared_samples *s, const struct job *job,
                        const struct dataset *data, struct err *err);
void shared_samples_release(struct shared_samples *s);
/* Loads the mini-batch with this number; *b is valid until the next call. */
int shared_samples_load(struct shared_samples *s, uint64_t number,
                        struct net_batch *b, struct err *err);

#endif
