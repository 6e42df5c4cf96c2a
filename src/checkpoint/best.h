/* SPDX-License-Identifier: Apache-2.0 */
/* The best model of a run so far, in RUN/best.safetensors.  A better one
 * replaces the file at once, so the file itself says how good it is: a run that
 * was cut off continues from an older checkpoint.  Evaluations that come after
 * the patience is over ("early_stopping") no longer count.
 *
 * For one thread at a time. */
#ifndef EBSP_CHECKPOINT_BEST_H
#define EBSP_CHECKPOINT_BEST_H

#include "checkpoint/checkpoint.h"
#include "job/stopping.h"

struct best;

/* Borrows place and stopping.  resumed: the patience at the checkpoint from
 * which the run continues, whose earlier sessions may have kept a model; NULL:
 * a run from its start, an existing file is removed. */
struct best *best_new(const struct checkpoint_place *place,
                      const struct stopping *stopping, bool has_classes,
                      const struct patience *resumed, struct err *err);
void best_free(struct best *b);
/* For a run that keeps none: an earlier session may have left one. */
int best_remove(const char *run, struct err *err);
/* SCORE_NONE before the first. */
struct score best_get_score(const struct best *b);
struct patience best_get_patience(const struct best *b);
bool best_is_over(const struct best *b);
/* Keeps the model if it is better than the one that is kept.  After an error
 * the old one is still there. */
int best_offer(struct best *b, const float *params, const struct score *s,
               struct err *err);
int best_load(const struct best *b, float *params, struct err *err);

#endif
