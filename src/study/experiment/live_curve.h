/* SPDX-License-Identifier: Apache-2.0 */
/* The curve of a live cell, from its events: the same points as in virtual
 * time (evaluations.h). */
#ifndef EBSP_STUDY_EXPERIMENT_LIVE_CURVE_H
#define EBSP_STUDY_EXPERIMENT_LIVE_CURVE_H

#include "core/rundir/event.h"

struct live_curve {
    json_t *points;
    /* The members below are for a decentralized run. */
    bool has_peers;
    double distance;   /* at the last snapshot */
    json_t *distances; /* of those that wait for their evaluation */
    json_t *own;       /* accuracies by rank, for the next point */
};

/* Release it in any case. */
int live_curve_init(struct live_curve *c, struct err *err);
void live_curve_release(struct live_curve *c);
int live_curve_take(struct live_curve *c, const struct event *e,
                    struct err *err);

#endif
