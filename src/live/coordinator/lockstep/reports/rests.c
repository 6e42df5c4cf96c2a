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
lockstep_note_rest(struct worker_slot *w, const char *why)
{
    w->lockstep->rank.rests_by_choice = !why;
    str_printf(w->left_out, sizeof w->left_out, "%s", why ? why : "");
}

/* A policy gives no reason for a rest.  If the worker is fast enough, the fixed
 * costs of sharing have outweighed its work. */
static void
explain_choice(struct worker_slot *w)
{
    double step_s = admission_time_step(w->coordinator);
    double pass_s = w->lockstep->rank.least_pass_s;

    if (pass_s > 0 && pass_s <= SLOW_PASS_STEPS * step_s &&
        step_s < SHORT_STEP_S)
        str_printf(w->left_out, sizeof w->left_out,
                   "steps of %.3g ms are too short to share", 1000 * step_s);
    else
        str_printf(w->left_out, sizeof w->left_out,
                   "it has not made the run faster");
}

void
lockstep_explain_rests(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->rank.rests_by_choice)
            explain_choice(w);
}
