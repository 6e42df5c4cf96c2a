/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a worker among the members of lockstep.  Without faults it goes
 * this way, where the workers of the start skip GRANTED:
 *
 *   NEW - GRANTED - ON_PROBATION - ACTIVE - BETWEEN - ACTIVE ...
 *
 * The table in member_state.c has the properties of each state, and all changes
 * with their causes.  The order of the states means nothing.  slot_state.h has
 * the state of the worker's process and connection. */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_MEMBER_STATE_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_MEMBER_STATE_H

struct worker_slot;

enum membership {
    /* It is no member. */
    MEMBER_NEW = 0, /* its process has no results of an earlier training */
    MEMBER_OUTSIDE, /* it has to ask to enter again */
    MEMBER_GRANTED, /* its link is good enough, and it gets the next state */
    /* It rests. */
    MEMBER_RESTING, /* it is judged when its pause is over */
    MEMBER_REFUSED, /* its link is too slow, and is measured now and then */
    MEMBER_GRANTED_AGAIN, /* it gets the next state */
    /* It is a member. */
    MEMBER_ON_PROBATION, /* it has made no step yet: see probation.c */
    MEMBER_ACTIVE,
    /* It has lost its connection as a member, and its program keeps its state:
     * see returns.c. */
    MEMBER_CUT_OFF,
    /* It is on its way to the next training: see trainings.c. */
    MEMBER_BETWEEN,    /* it was a member at the end of the last one */
    MEMBER_GIVEN_FINAL /* it was none, and has got the final state */
};
#define MEMBER_N_STATES 11

/* Nothing else assigns this state.  A change that the table lacks is treated as
 * in slot_set_state. */
void member_set_state(struct worker_slot *w, enum membership to);
enum membership member_get_state_after_cut(const struct worker_slot *w);

/* All members make the same calls. */
bool lockstep_is_member(const struct worker_slot *w);
/* True for a member, and for a worker on its way to the next training. */
bool lockstep_has_state(const struct worker_slot *w);
bool lockstep_is_resting(const struct worker_slot *w);
bool lockstep_is_granted(const struct worker_slot *w);
bool lockstep_may_return(const struct worker_slot *w);

#endif
