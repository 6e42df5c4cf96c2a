/* SPDX-License-Identifier: Apache-2.0 */
/* Says for the summary why workers have rested. */
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

/* A worker is too slow, whatever the length of a step, if even its shortest
 * pass takes so many steps of the others. */
#define SLOW_PASS_STEPS 2
/* No exchange over a good link makes a longer step too short. */
#define SHORT_STEP_S 1.0

void
lockstep_note_rest(struct worker_slot *w, const char *why, const char *remedy)
{
    w->lockstep->rank.rests_by_choice = !why;
    slot_leave_out(w, why ? why : "", remedy);
}

/* A policy gives no reason for a rest.  Unless the program has named an
 * obstacle, the fixed costs of sharing have outweighed the work of a worker
 * that is fast enough. */
static void
explain_choice(struct worker_slot *w)
{
    static const char no_gain[] = "it has not made the run faster";
    double step_s = admission_time_step(w->coordinator);
    double pass_s = w->lockstep->rank.least_pass_s;
    char why[64];

    str_printf(why, sizeof why, "steps of %.3g ms are too short to share",
               1000 * step_s);
    if (*w->coordinator->obstacle)
        slot_leave_out(w, no_gain, NULL);
    else if (pass_s > 0 && pass_s <= SLOW_PASS_STEPS * step_s &&
             step_s < SHORT_STEP_S)
        slot_leave_out(w, why, "give a step more samples, or run alone");
    else
        slot_leave_out(w, no_gain,
                       "give a step more samples, or run without this worker");
}

void
lockstep_explain_rests(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->rank.rests_by_choice)
            explain_choice(w);
}
