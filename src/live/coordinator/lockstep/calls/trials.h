/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whose trial of speeds is under way.
 *
 * A trial changes something for some steps and compares their times, so two at
 * once would spoil each other.  The program speaks first in a step, then the
 * policy, and then the coordinator.  Each gives way to those before it, so none
 * has to ask and wait for an answer, or to know how long the others take. */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_TRIALS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_TRIALS_H

#include <stdint.h>

enum trial_owner {
    TRIAL_OF_PROGRAM, /* EBSP_COLLECT_TRIAL: it times its own steps */
    TRIAL_OF_LINKS,   /* routes/drift.h: their rates are in doubt */
    TRIAL_OF_POLICY,  /* EBSP_RELEASE_TRIAL: other shares */
    TRIAL_OF_HIDING,  /* hiding.h: an exchange in few parts */
    TRIAL_OWNERS
};

/* It begins as zeros.  A claim runs out unless it is renewed, so a member that
 * is lost leaves none behind. */
struct trials {
    uint64_t n_claimed[TRIAL_OWNERS]; /* steps, from the next one on */
};

/* The owner's trial needs the next step, or one that is up to `delay` later. */
void trials_claim(struct trials *t, enum trial_owner owner, uint32_t delay);
bool trials_is_claimed(const struct trials *t, enum trial_owner owner);
/* True if the owner may use the next step for a trial. */
bool trials_allow(const struct trials *t, enum trial_owner owner);
/* Call it when all owners have planned the next step. */
void trials_count_step(struct trials *t);

#endif
