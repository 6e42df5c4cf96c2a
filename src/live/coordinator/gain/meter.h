/* SPDX-License-Identifier: Apache-2.0 */
/* Adds up the steps of a run in lockstep, and estimates what the run has gained
 * over its fastest worker alone.  It uses no clock.
 *
 * A step is gain_meter_begin, gain_meter_add for each member, and
 * gain_meter_end. */
#ifndef EBSP_LIVE_COORDINATOR_GAIN_METER_H
#define EBSP_LIVE_COORDINATOR_GAIN_METER_H

#include "core/rundir/gain.h"

/* What is the same for all members. */
struct gain_step {
    double seconds;   /* since the step before */
    uint64_t samples; /* of all members; 0: it has no pass, as at the end */
    uint32_t batches; /* at least 1 */
    uint64_t total;   /* samples of a mini-batch; at least 1 */
    uint32_t least;   /* samples of a pass of a member that has none */
    bool is_whole;    /* the mini-batches were assigned, not cut */
    double work;      /* of all members; 0: the window was not planned */
    double unseen_s;  /* of ebsp's work on a mini-batch, which may pass for
                         training */
    bool is_solo;     /* it only times one member, and is no part of the gain */
};

/* A member's part of a step.  The time that is not named here has gone into the
 * exchange. */
struct gain_part {
    uint32_t rank;
    uint64_t samples;
    double work; /* of a planned window, in mini-batches of the usual cost */
    bool is_timed;
    double present_s; /* as a member */
    double train_s;   /* loading, passes and the optimizer */
    double away_s;    /* other work of the script, such as an evaluation */
    double wait_s;    /* for other members */
    double slowness;  /* emulation has multiplied train_s by it, not away_s */
};

/* Zeroed: it has seen no step. */
struct gain_meter {
    struct gain_worker **worker; /* by rank; NULL: it has made no step */
    uint32_t n_workers;
    struct gain_step step; /* that is being added */
    double seconds, samples, undone, unseen_s;
    double present_s, lost_s[GAIN_LOSSES]; /* sums over the members */
    double train_s; /* the same, in passes that have counted */
};

void gain_meter_release(struct gain_meter *m);
void gain_meter_begin(struct gain_meter *m, const struct gain_step *s);
/* -1: out of memory. */
int gain_meter_add(struct gain_meter *m, const struct gain_part *p);
void gain_meter_end(struct gain_meter *m);
/* The run has gone back to a checkpoint, and will repeat so many samples. */
void gain_meter_undo(struct gain_meter *m, uint64_t samples);
/* The estimate will be about the steps from now on.  What the earlier ones have
 * shown of the workers' speeds is kept. */
void gain_meter_restart(struct gain_meter *m);
struct gain gain_meter_estimate(const struct gain_meter *m);

#endif
