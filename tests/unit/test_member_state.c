/* SPDX-License-Identifier: Apache-2.0 */
/* The table of a worker's states in lockstep, and what follows a change that it
 * lacks.  test_members.c shows that runs keep to the table. */
#include "live/coordinator/lockstep/lockstep.h"
#include "tap.h"

#define BIT(state) (1u << MEMBER_##state)

static struct coordinator co;
static struct slot_lockstep lockstep;
static struct worker_slot w = {.coordinator = &co, .lockstep = &lockstep};

static bool
is_allowed(enum membership from, enum membership to)
{
    lockstep.membership = from;
    err_clear(&co.state.failure);
    member_set_state(&w, to);
    return co.state.failure.code == ERR_OK;
}

/* Returns the other states from which one change leads to this one. */
static unsigned
get_sources(enum membership to)
{
    unsigned found = 0;

    for (enum membership from = 0; from < MEMBER_N_STATES; from++)
        if (from != to && is_allowed(from, to))
            found |= 1u << from;
    return found;
}

static void
test_changes(void)
{
    unsigned members = BIT(ON_PROBATION) | BIT(ACTIVE);

    is_int(get_sources(MEMBER_ACTIVE),
           BIT(ON_PROBATION) | BIT(CUT_OFF) | BIT(BETWEEN) | BIT(GIVEN_FINAL),
           "only a worker that has a state is spared the probation");
    is_int(get_sources(MEMBER_CUT_OFF), members,
           "only a member returns with its own state");
    is_int(get_sources(MEMBER_BETWEEN), members,
           "and goes on with it to the next training");
    ok(!is_allowed(MEMBER_NEW, MEMBER_ACTIVE) &&
           co.state.failure.code == ERR_BUG &&
           strstr(co.state.failure.text, "from NEW to ACTIVE"),
       "in tests any other change fails the run");
}

static void
test_cuts(void)
{
    unsigned forbidden = 0, wrong = 0;

    for (enum membership from = 0; from < MEMBER_N_STATES; from++) {
        bool was_member, was_resting;

        lockstep.membership = from;
        was_member = lockstep_is_member(&w);
        was_resting = lockstep_is_resting(&w);
        if (!is_allowed(from, member_get_state_after_cut(&w)))
            forbidden |= 1u << from;
        if (lockstep_is_member(&w) || lockstep_is_granted(&w) ||
            lockstep_is_resting(&w) != was_resting ||
            (was_member && !lockstep_may_return(&w)))
            wrong |= 1u << from;
    }
    is_int(forbidden, 0, "a connection may be lost in every state");
    is_int(wrong, 0, "that ends a membership and a grant, but no rest");
    co.lockstep->keeps_members = true;
    lockstep.membership = MEMBER_ACTIVE;
    is_int(member_get_state_after_cut(&w), MEMBER_OUTSIDE,
           "a rank of --ddp does not return");
}

int
main(void)
{
    static struct run_lockstep run;

    setenv("EBSP_TEST_STRICT", "1", 1);
    co.lockstep = &run;
    test_changes();
    test_cuts();
    ok(unsetenv("EBSP_TEST_STRICT") == 0 &&
           is_allowed(MEMBER_NEW, MEMBER_ACTIVE) && lockstep_is_member(&w),
       "a user's run makes a change that the table lacks, and goes on");
    return done();
}
