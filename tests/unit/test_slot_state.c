/* SPDX-License-Identifier: Apache-2.0 */
/* The table of a rank's states, and what follows a change that it lacks. */
#include "live/coordinator/coordinator_impl.h"
#include "tap.h"

#define BIT(state) (1u << (state))
#define ALL        (BIT(SLOT_N_STATES) - 1)

static struct worker_slot slot[SLOT_N_STATES];
static struct coordinator co = {.slot = slot, .n_slots = SLOT_N_STATES};

static bool
is_allowed(enum slot_state from, enum slot_state to)
{
    slot[0] = (struct worker_slot){.coordinator = &co, .state = from};
    err_clear(&co.state.failure);
    slot_set_state(slot, to);
    return co.state.failure.code == ERR_OK;
}

/* Returns the given states, and those from which one change leads to them. */
static unsigned
add_sources(unsigned states)
{
    unsigned found = 0;

    for (enum slot_state from = 0; from < SLOT_N_STATES; from++)
        for (enum slot_state to = 0; to < SLOT_N_STATES; to++)
            if ((states & BIT(to)) && is_allowed(from, to))
                found |= BIT(from);
    return found;
}

static void
test_changes(void)
{
    unsigned common = ALL;

    setenv("EBSP_TEST_STRICT", "1", 1);
    for (enum slot_state to = 0; to < SLOT_N_STATES; to++) {
        unsigned sources = BIT(to);

        for (int i = 0; i < SLOT_N_STATES; i++)
            sources = add_sources(sources);
        common &= sources;
    }
    is_int(common, ALL, "every state can be reached from every other");
    is_int(add_sources(BIT(SLOT_READY)),
           BIT(SLOT_JOINED) | BIT(SLOT_READY) | BIT(SLOT_IDLE),
           "only a connected worker that does not leave becomes ready");
    is_int(add_sources(BIT(SLOT_JOINED)) &
               (BIT(SLOT_ABSENT) | BIT(SLOT_STOPPING)),
           0, "a worker that was removed does not join");
    is_int(add_sources(BIT(SLOT_AWAY)), BIT(SLOT_CUT) | BIT(SLOT_AWAY),
           "a worker is cut before it is away");
    ok(!is_allowed(SLOT_CUT, SLOT_READY) && co.state.failure.code == ERR_BUG,
       "in tests any other change fails the run");
}

static void
test_users_run(void)
{
    char text[256] = "";
    struct log log = {.file = fmemopen(text, sizeof text, "w"),
                      .file_level = LOG_WARN,
                      .role = "coordinator"};

    unsetenv("EBSP_TEST_STRICT");
    co.c.log = &log;
    ok(is_allowed(SLOT_CUT, SLOT_READY) && slot[0].state == SLOT_READY,
       "a user's run makes that change, and goes on");
    co.c.log = NULL;
    fclose(log.file);
    ok(strstr(text, "worker 0 goes from CUT to READY"), "its log names it");
}

static void
test_properties(void)
{
    for (enum slot_state s = 0; s < SLOT_N_STATES; s++)
        slot[s] = (struct worker_slot){.state = s, .is_vacant = true};
    ok(slot_is(&slot[SLOT_AWAY], SLOT_IN_RUN) &&
           !slot_is(&slot[SLOT_AWAY], SLOT_REMAINING),
       "a worker that is away is in the run, which does not count on it");
    is_int(coordinator_count(&co, SLOT_REMAINING),
           coordinator_count(&co, SLOT_ARRIVING) +
               coordinator_count(&co, SLOT_TAKING_PART) +
               coordinator_count_in(&co, SLOT_CUT),
           "a remaining worker arrives, takes part or is cut");
    is_str(slot_show_state(&slot[SLOT_EXPECTED]), "vacant",
           "a rank that waits for a joiner is shown as vacant");
    is_str(slot_show_state(&slot[SLOT_ABSENT]), "absent",
           "but not once the run has begun without it");
}

int
main(void)
{
    test_changes();
    test_users_run();
    test_properties();
    return done();
}
