/* SPDX-License-Identifier: Apache-2.0 */
/* One learner for each model of a job.  A worker is with the learner of its
 * last order; in all others its place is empty. */
#ifndef EBSP_STUDY_SIM_LEARNERS_H
#define EBSP_STUDY_SIM_LEARNERS_H

#include "core/job/models/models.h"
#include "study/sim/learner.h"

struct learners {
    uint32_t n; /* 1 for a job without "models" */
    struct learner *of[MODELS_MAX];
    struct ledger *ledger[MODELS_MAX];
    uint32_t *model; /* of each worker */
};

/* As learner_new. */
struct learners *learners_new(const struct job *job, struct err *err);
void learners_free(struct learners *all);
int learners_reserve(struct learners *all, uint32_t workers, struct err *err);

/* The worker is about to be released for this model, and what it carries for
 * another one is lost.  It moves there unless the model has no work for it. */
int learners_move(struct learners *all, uint32_t worker, uint32_t model,
                  struct err *err);

#endif
