/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a rank.  Without faults it goes this way:
 *
 *   ABSENT - EXPECTED - JOINED - READY (or IDLE) - STOPPING - ABSENT
 *
 * The table in slot_state.c has the properties of each state, and all changes
 * with their causes.  The order of the states means nothing. */
#ifndef EBSP_LIVE_COORDINATOR_SLOT_STATE_H
#define EBSP_LIVE_COORDINATOR_SLOT_STATE_H

#include <stdint.h>

struct coordinator;
struct worker_slot;

enum slot_state {
    SLOT_ABSENT = 0, /* no worker is expected, as in a new slot */
    SLOT_EXPECTED,   /* its process starts, or it waits for a joiner */
    SLOT_JOINED,     /* it is connected, and prepares, waits or rests */
    SLOT_READY,      /* the policy holds it, or it runs */
    SLOT_IDLE,       /* no mini-batch is left for it */
    SLOT_CUT,        /* its connection is lost, but it may come back */
    SLOT_AWAY,       /* it is cut, and nothing waits for it: see silence.h */
    SLOT_STOPPING    /* it was told to end, and may finish its work */
};
#define SLOT_N_STATES 8

enum slot_property {
    SLOT_IN_RUN = 1,    /* it takes part, or may do so later */
    SLOT_REMAINING = 2, /* it counts towards faults.min_workers */
    SLOT_ARRIVING = 4,  /* it has yet to become ready */
    SLOT_TAKING_PART = 8
};

/* Nothing else assigns a rank's state.  A change that the table lacks is made
 * all the same, with a warning, so that a gap in the table costs no run.  With
 * EBSP_TEST_STRICT in the environment, the run then ends with ERR_BUG. */
void slot_set_state(struct worker_slot *w, enum slot_state to);
/* Gives that warning, also for the state machine of an engine. */
void slot_report_change(const struct worker_slot *w, const char *from,
                        const char *to);
bool slot_is(const struct worker_slot *w, enum slot_property property);
/* Returns the word by which ebsp-ctl(1) shows the state. */
const char *slot_show_state(const struct worker_slot *w);

/* These count the ranks that have a property, or that are in a state. */
uint32_t coordinator_count(const struct coordinator *co,
                           enum slot_property property);
uint32_t coordinator_count_in(const struct coordinator *co,
                              enum slot_state state);

#endif
