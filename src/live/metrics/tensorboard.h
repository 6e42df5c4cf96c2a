/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a run as a TensorBoard event file:
 * RUN/tensorboard/events.out.tfevents.*.
 *
 * The step of a point is the number of samples, so that runs with different
 * policies, numbers of workers and mini-batches can be compared. */
#ifndef EBSP_LIVE_METRICS_TENSORBOARD_H
#define EBSP_LIVE_METRICS_TENSORBOARD_H

#include "core/rundir/event.h"

struct tensorboard;
struct err;
struct run_stats;

/* Creates a file for this session in the run directory.  start_s: Unix time at
 * t = 0 of its events. */
struct tensorboard *tensorboard_new(const char *run, double start_s,
                                    struct err *err);
/* Call after each event that was added to `t`: adds a point when one is due.
 * Points that cannot be written are kept and tried again. */
void tensorboard_follow(struct tensorboard *b, const struct run_stats *t,
                        enum event_kind event);
/* A number that a program has told: a curve for each name and rank. */
void tensorboard_tell(struct tensorboard *b, const struct event *e);
/* Writes the waiting points. */
void tensorboard_flush(struct tensorboard *b);
/* Writes the waiting points and closes the file; -1 when points are lost.  NULL
 * is fine. */
int tensorboard_free(struct tensorboard *b, struct err *err);

/* Adds the points of one of several models, which has just been evaluated. */
void tensorboard_follow_model(struct tensorboard *b,
                              const struct run_stats *model);

#endif
