/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a run resume itself after a loss that its coordinator cannot make up for
 * (struct coordinator_setback).  The next session runs in the same process, and
 * keeps the job, the data and what is known about the hosts.
 *
 * A host that has lost a parameter server gets no further one, and without
 * servers none can be lost.  Lost workers come back only as often as the job
 * allows restarts.  So the number of sessions is limited. */
#ifndef EBSP_LIVE_RUN_RECOVERY_H
#define EBSP_LIVE_RUN_RECOVERY_H

#include "live/coordinator/coordinator.h"
#include "live/run/train.h"

struct workers;

/* What one session hands to the next.  It begins as zeros. */
struct recovery {
    bool is_due;    /* another session follows */
    bool has_begun; /* a session has begun to train */
    char *run;      /* the run directory; NULL in the first session */
    struct run_options options;        /* of all sessions but the first */
    uint64_t updates, samples;         /* that the run had at the loss */
    uint32_t n_lost_savers, n_returns; /* of workers that were dropped */
    struct coordinator_findings found;
    json_t *model; /* of the first training, with which each session begins */
    /* What ebsp ctl has changed, as arrays of hosts and of ranks. */
    json_t *added, *removed;
    json_t *dropped; /* the ranks that do not come back */
};

/* Does the way in which this coordinator has ended call for another session? */
bool recovery_is_wanted(const struct recovery *r, const struct train *t,
                        const struct coordinator *co);
/* Tells the user of the loss, moves the servers, and sets r->is_due. */
int recovery_plan(struct recovery *r, struct train *t, const char *run,
                  const struct coordinator *co, const struct workers *w,
                  struct log *log, struct err *err);
/* Between two sessions: points t to the options of the next one. */
int recovery_prepare(struct recovery *r, struct train *t, struct err *err);
/* Adds and removes workers as ebsp ctl has done in the session before. */
void recovery_restore_workers(const struct recovery *r, struct coordinator *co,
                              struct log *log);
/* The training begins at this checkpoint, which may be NULL.  After a loss this
 * says what the run repeats. */
void recovery_note_begin(struct recovery *r, const struct coordinator *co,
                         const char *checkpoint, struct log *log);
void recovery_release(struct recovery *r);

#endif
