/* SPDX-License-Identifier: Apache-2.0 */
/* A worker that is no member when a training ends gets the final state, and
 * goes on with its script, as long as that delays the others only briefly.
 * Otherwise its process is ended inside its call, so its script never saves or
 * evaluates an old model. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"
#include "live/coordinator/waits/waits.h"

#include <math.h>

#define STATE_S  2.0  /* that the final state may take */
#define SCRIPT_S 10.0 /* by which its script may be behind the members' */
/* A worker that misses the end of a training is lost to all later ones, which
 * is worth this part of that training's time. */
#define PART_OF_TRAINING 0.05

static double
get_patience(const struct coordinator *co, int64_t until_ns, double least_s)
{
    int64_t began_ns = co->lockstep->newcomers.began_ns;
    int64_t ns = until_ns - (began_ns ? began_ns : co->state.start_ns);

    return fmax(least_s, PART_OF_TRAINING * (double)ns / NS_PER_S);
}

static bool
do_files_reach_user(const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    return !w->seat &&
           c->starter->get_files_way(c->starter_ctx, w->rank) != FILES_STAY;
}

/* A script whose lead does not hand over may save only in worker 0.  Or its
 * copy may be the only one that the user gets. */
static bool
may_be_saver(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return w->rank == 0 && (!co->lockstep->may_hand_over ||
                            (do_files_reach_user(w) &&
                             !do_files_reach_user(&co->slot[co->lead])));
}

bool
parting_is_state_quick(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;

    return may_be_saver(w) ||
           admission_time_state(w) <=
               (lockstep_ends_training(&lead->call)
                    ? get_patience(co, lead->called_ns, STATE_S)
                    : STATE_S);
}

bool
parting_gives_state(const struct worker_slot *w)
{
    char time[32];

    str_duration(time, admission_time_state(w));
    if (may_be_saver(w) && admission_time_state(w) > STATE_S)
        log_warn(w->coordinator->c.log, "run",
                 "the run waits about %s until worker 0 (%s) has the final "
                 "model, because its script may be the one that saves it; see "
                 "ebsp-policy-balance(7)",
                 time, w->host);
    if (parting_is_state_quick(w))
        return true;
    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) does not get the final model, which would take %s "
             "over its link: its script is ended where it waits",
             w->rank, w->host, time);
    return false;
}

bool
parting_ignores_call(const struct worker_slot *w)
{
    return w->state == SLOT_STOPPING && !w->may_finish &&
           w->lockstep->call.kind == EBSP_COLLECT_ENTER;
}

/* A script that visibly works between two trainings may be replacing the lead's
 * files, so that time does not count. */
bool
parting_awaits(const struct worker_slot *w, int64_t since_ns)
{
    const struct coordinator *co = w->coordinator;
    double limit_s = SCRIPT_S + get_patience(co, since_ns, 0);
    int64_t waited_ns = deadline_get_elapsed(co, since_ns, clock_now_ns());

    if (!lockstep_is_between(co) && !parting_is_state_quick(w))
        return false;
    if (lockstep_is_between(co) && !w->seat)
        waited_ns = waits_get_idle(w, since_ns, clock_now_ns());
    return may_be_saver(w) || scripted_has_lockstep_times(w) ||
           waited_ns <= clock_limit(llround(limit_s * NS_PER_S));
}
