/* SPDX-License-Identifier: Apache-2.0 */
/* "shared" of a job: a few samples on which the coordinator trains, too, when
 * the policy asks for that.  See ebsp-job(5). */
#ifndef EBSP_CORE_JOB_SHARED_SHARED_H
#define EBSP_CORE_JOB_SHARED_SHARED_H

#include "nn/graph.h"

struct dataset;

struct shared {
    uint32_t n;    /* samples; 0: the job has none */
    bool is_coded; /* they are mixtures of all samples, not a few of them */
    double noise;  /* the deviation of what is added to a mixture */
    /* When a model is corrected, the server's is its teacher.  The weight of
     * that teacher goes from `from` to `to` in `over` updates. */
    double temperature, from, to;
    uint64_t over;
};

int shared_read(struct shared *s, const struct jcur *job, const struct graph *g,
                struct err *err);
int shared_check_data(const struct shared *s, const struct jcur *job,
                      const struct dataset *d, struct err *err);
/* The EBSP_CAN_* that a run of the job lacks for want of shared samples. */
uint64_t shared_get_lacks(const struct shared *s);

/* What one action of a policy has the coordinator compute.  The result depends
 * on nothing else, so any thread may compute it. */
struct shared_work {
    const float *params; /* the server's */
    uint64_t version;    /* of these */
    uint64_t first;      /* number of the first mini-batch in the whole run */
    uint32_t steps;      /* for each vector; 0: one gradient */
    double lr;
    /* True: each vector is a model, or NULL, and is trained in place.  False:
     * the only vector gets the delta of the steps, or the gradient. */
    bool corrects;
    float **vector;
    size_t n;
};

#endif
