/* SPDX-License-Identifier: Apache-2.0 */
/* The evaluations of a training in virtual time. */
#ifndef EBSP_STUDY_EXPERIMENT_EVALUATIONS_H
#define EBSP_STUDY_EXPERIMENT_EVALUATIONS_H

#include "base/json.h"
#include "core/job/epoch_timer.h"

#include <stdint.h>

struct err;
struct job;
struct learner;

struct evaluations {
    struct learner *learner;
    struct epoch_timer timer;
    json_t *points; /* owned: an array of result_point */
};

/* -1: out of memory.  The learner is borrowed. */
int evaluations_init(struct evaluations *e, struct learner *l,
                     const struct job *job, struct err *err);
int evaluations_add(struct evaluations *e, int64_t now_ns, struct err *err);
/* Evaluates when it is due; sim_config.on_update, ctx: struct evaluations. */
int evaluations_on_update(void *ctx, int64_t now_ns, struct err *err);

#endif
