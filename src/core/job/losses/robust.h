/* SPDX-License-Identifier: Apache-2.0 */
/* "robust" of a job: weights for the samples of a mini-batch, which favour
 * those that the network gets wrong.  See ebsp-job(5). */
#ifndef EBSP_CORE_JOB_LOSSES_ROBUST_H
#define EBSP_CORE_JOB_LOSSES_ROBUST_H

#include "nn/graph.h"

struct dataset;

enum robust_type { ROBUST_NONE, ROBUST_KL, ROBUST_ADVERSARY, ROBUST_GROUP };

struct robust {
    enum robust_type type;
    double temperature;
    double rate;             /* multiplies the gradient of its own tensors */
    struct graph *adversary; /* owned; NULL for the other types */
};

/* Appends what the type learns to the tensors of the job's graph: the second
 * network, or a number for each group. */
int robust_read(struct robust *r, const struct jcur *job, struct graph *g,
                struct err *err);
void robust_release(struct robust *r);
/* ERR_CONFIG if the data lack the classes or groups that the type needs. */
int robust_check_data(const struct robust *r, const struct jcur *job,
                      const struct dataset *d, struct err *err);

static inline bool
robust_has_tensors(const struct robust *r)
{
    return r->type == ROBUST_ADVERSARY || r->type == ROBUST_GROUP;
}

#endif
