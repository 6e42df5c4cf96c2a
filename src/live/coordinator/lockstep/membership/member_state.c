/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/lockstep/membership/member_state.h"

#include "live/coordinator/lockstep/lockstep.h"

enum property { IS_MEMBER = 1, HAS_STATE = 2, RESTS = 4, IS_GRANTED = 8 };

#define TO(state) (1u << MEMBER_##state)
/* A worker that asks to enter is admitted or refused, or the training ends. */
#define IF_ASKING (TO(ON_PROBATION) | TO(REFUSED) | TO(GIVEN_FINAL))
/* A member is sent out, rests or is cut off, or its training ends. */
#define IF_MEMBER (TO(OUTSIDE) | TO(RESTING) | TO(CUT_OFF) | TO(BETWEEN))
/* The next training begins, with the worker or at first without it. */
#define IF_BETWEEN (TO(ACTIVE) | TO(OUTSIDE))

/* Each state may also become NEW: when the worker's process ends, or when a
 * training ends without it. */
static const struct {
    const char *name;
    unsigned properties;
    enum membership after_cut; /* the loss of its connection leads there */
    unsigned next;             /* the states that may follow, besides itself */
} states[MEMBER_N_STATES] = {
    /* Its link is judged. */
    [MEMBER_NEW] = {"NEW", 0, MEMBER_NEW, IF_ASKING | TO(GRANTED)},
    [MEMBER_OUTSIDE] = {"OUTSIDE", 0, MEMBER_OUTSIDE, IF_ASKING | TO(GRANTED)},
    [MEMBER_RESTING] = {"RESTING", RESTS, MEMBER_RESTING,
                        IF_ASKING | TO(GRANTED_AGAIN)},
    /* Its link is judged again, or the verdict ends with the connection. */
    [MEMBER_GRANTED] = {"GRANTED", IS_GRANTED, MEMBER_OUTSIDE,
                        IF_ASKING | TO(OUTSIDE)},
    [MEMBER_GRANTED_AGAIN] = {"GRANTED_AGAIN", RESTS | IS_GRANTED,
                              MEMBER_RESTING, IF_ASKING | TO(RESTING)},
    [MEMBER_REFUSED] = {"REFUSED", RESTS, MEMBER_RESTING,
                        IF_ASKING | TO(RESTING) | TO(GRANTED_AGAIN)},
    /* It makes its first step, or the others go on without it. */
    [MEMBER_ON_PROBATION] = {"ON_PROBATION", IS_MEMBER | HAS_STATE,
                             MEMBER_CUT_OFF,
                             IF_MEMBER | TO(ACTIVE) | TO(REFUSED)},
    [MEMBER_ACTIVE] = {"ACTIVE", IS_MEMBER | HAS_STATE, MEMBER_CUT_OFF,
                       IF_MEMBER},
    /* The run goes on with its state, or has gone on or ended without it. */
    [MEMBER_CUT_OFF] = {"CUT_OFF", 0, MEMBER_CUT_OFF,
                        TO(ACTIVE) | TO(OUTSIDE) | TO(GIVEN_FINAL)},
    [MEMBER_BETWEEN] = {"BETWEEN", HAS_STATE, MEMBER_BETWEEN, IF_BETWEEN},
    [MEMBER_GIVEN_FINAL] = {"GIVEN_FINAL", HAS_STATE, MEMBER_GIVEN_FINAL,
                            IF_BETWEEN},
};

void
member_set_state(struct worker_slot *w, enum membership to)
{
    enum membership from = w->lockstep->membership;

    if (to != from && !((states[from].next | TO(NEW)) & (1u << to)))
        slot_report_change(w, states[from].name, states[to].name);
    w->lockstep->membership = to;
}

/* The ranks of --ddp start again instead of returning. */
enum membership
member_get_state_after_cut(const struct worker_slot *w)
{
    if (lockstep_is_member(w) && w->coordinator->lockstep->keeps_members)
        return MEMBER_OUTSIDE;
    return states[w->lockstep->membership].after_cut;
}

static bool
has(const struct worker_slot *w, enum property property)
{
    return states[w->lockstep->membership].properties & property;
}

bool
lockstep_is_member(const struct worker_slot *w)
{
    return has(w, IS_MEMBER);
}

bool
lockstep_has_state(const struct worker_slot *w)
{
    return has(w, HAS_STATE);
}

bool
lockstep_is_resting(const struct worker_slot *w)
{
    return has(w, RESTS);
}

bool
lockstep_is_granted(const struct worker_slot *w)
{
    return has(w, IS_GRANTED);
}

bool
lockstep_may_return(const struct worker_slot *w)
{
    return w->lockstep->membership == MEMBER_CUT_OFF;
}
