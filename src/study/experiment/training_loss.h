/* SPDX-License-Identifier: Apache-2.0 */
/* The training loss of a program, from the pushes of its run.  The loss of one
 * push may be that of a single sample, so the curve has means over long parts
 * of the run. */
#ifndef EBSP_STUDY_EXPERIMENT_TRAINING_LOSS_H
#define EBSP_STUDY_EXPERIMENT_TRAINING_LOSS_H

#include "core/rundir/event.h"

/* More parts would give a finer time to the target, but noise would reach the
 * target earlier. */
#define TRAINING_LOSS_PARTS 20

/* All zero is empty. */
struct training_loss {
    bool has_begun;             /* the run of a program has started */
    double begin_s;             /* on the clock of the events */
    uint64_t samples;           /* of all pushes, with or without a loss */
    struct training_push *push; /* those with a loss */
    size_t n, cap;
};

void training_loss_release(struct training_loss *t);
/* Ignores the events of a run that has no program. */
int training_loss_take(struct training_loss *t, const struct event *e,
                       struct err *err);
/* Divides the samples into equal parts, and gives the result a point for each
 * part with a loss: its mean, at the time of its last push.  So no point knows
 * a later loss.  Returns -1 without memory. */
int training_loss_put(const struct training_loss *t, json_t *result);

#endif
