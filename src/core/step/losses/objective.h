/* SPDX-License-Identifier: Apache-2.0 */
/* What a step descends on: the network's own loss, which a teacher and robust
 * weights may change between the forward and the backward pass.  The reported
 * loss is always the network's own. */
#ifndef EBSP_CORE_STEP_LOSSES_OBJECTIVE_H
#define EBSP_CORE_STEP_LOSSES_OBJECTIVE_H

#include "core/job/job.h"
#include "core/job/losses/teacher.h"
#include "core/step/losses/weights.h"

struct objective {
    const struct job *job;
    struct net_options options; /* of its nets */
    struct teacher teacher;
    bool has_taught;
    struct net *teacher_net; /* NULL: there is no teacher */
    struct weights weights;
};

/* Borrows the job.  teacher: its model file, or NULL.  Call objective_release
 * also after a failure; an all-zero struct is fine for it. */
int objective_init(struct objective *o, const struct job *job,
                   const char *teacher, const struct dataset *data,
                   const struct net_options *options, struct err *err);
void objective_release(struct objective *o);
/* Makes a net for objective_step, of the job's graph or of a subnet. */
struct net *objective_new_net(const struct objective *o, const struct graph *g,
                              struct err *err);
/* Like net_step; it also writes the gradient of the tensors of "robust". */
int objective_step(struct objective *o, struct net *net,
                   const struct net_batch *b, const float *params, float *grads,
                   const struct net_progress *progress,
                   struct net_result *result, struct err *err);

#endif
