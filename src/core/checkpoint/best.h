/* SPDX-License-Identifier: Apache-2.0 */
/* The best model of a run so far, in RUN/best.safetensors. A better one
 * replaces the file at once. The file records its own score, because a run that
 * was cut off continues from a checkpoint that may be older. Evaluations that
 * come after the patience has run out ("early_stopping") no longer count. Only
 * one thread at a time may use it. */
#ifndef EBSP_CORE_CHECKPOINT_BEST_H
#define EBSP_CORE_CHECKPOINT_BEST_H

#include "core/checkpoint/checkpoint.h"
#include "core/job/stopping.h"

struct best;

/* Borrows place and stopping.  resumed: the patience at the checkpoint from
 * which the run continues, whose earlier sessions may have kept a model; NULL:
 * a run from its start, an existing file is removed. */
struct best *best_new(const struct checkpoint_place *place,
                      const struct stopping *stopping, bool has_classes,
                      const struct patience *resumed, struct err *err);
void best_free(struct best *b);
/* Removes the best model that an earlier session may have left. Call it for a
 * run that keeps none. */
int best_remove(const char *run, struct err *err);
/* Returns the score of the best model, or SCORE_NONE if there is none yet. */
struct score best_get_score(const struct best *b);
struct patience best_get_patience(const struct best *b);
bool best_is_over(const struct best *b);
/* Keeps the model if it is better than the one that is kept.  After an error
 * the old one is still there. */
int best_offer(struct best *b, const float *params, const struct score *s,
               struct err *err);
int best_load(const struct best *b, float *params, struct err *err);

#endif
