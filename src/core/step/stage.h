/* SPDX-License-Identifier: Apache-2.0 */
/* The orders of a job with stages (job/pipeline/pipeline.h).  A pass computes
 * one stage on one mini-batch; a backward one also adds its gradient to the
 * worker's sum.  An order for a GRADIENT hands that sum over.
 *
 * state->params are the parameters of the order's stage only, and state->push
 * is the sum.  Nothing here has the size of the whole network. */
#ifndef EBSP_CORE_STEP_STAGE_H
#define EBSP_CORE_STEP_STAGE_H

#include "core/job/job.h"
#include "core/step/lie.h"
#include "core/step/state.h"
#include "net/wire/msg.h"

/* What the workers of one process share. */
struct stage_runner {
    const struct job *job;
    struct loader *loader;
    int threads;
    struct net **net; /* [n_stages]; NULL until it is needed */
    float *gradient;  /* of the parameters of a stage, in one pass */
    float *value;     /* at the cut before it */
    struct codec_memory *memory;
    struct lie_labels false_labels;
};

/* Borrows job and loader.  Allocates nothing before the first order. */
void stage_runner_init(struct stage_runner *r, const struct job *job,
                       struct loader *loader, int threads);
void stage_runner_release(struct stage_runner *r);
/* Frees the working memory of all stages but that of this task. */
void stage_runner_keep_only(struct stage_runner *r, uint32_t task);

/* Computes an order whose task and mini-batch fit the job, and sets the answer
 * in state->stage.  The only place where an answer is made.  The result's norm
 * is 0, or NaN if the gradient is not finite. */
int stage_run(struct stage_runner *r, struct step_state *state,
              const struct msg_order *o, struct msg_push *result,
              struct err *err);

#endif
