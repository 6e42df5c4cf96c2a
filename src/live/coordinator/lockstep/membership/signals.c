/* SPDX-License-Identifier: Apache-2.0 */
/* Programs that end because their own handler has got a signal, as scripts for
 * machines that can be preempted do.  They end with success, but the training
 * is not complete.  Such a member leaves, and with the last one the run stops.
 */
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <signal.h>
#include <string.h>

void
lockstep_note_signal(struct worker_slot *w, uint64_t number)
{
    struct coordinator *co = w->coordinator;

    if (co->state.phase != COORDINATOR_TRAINING || number >= NSIG ||
        !co->placement->save)
        return;
    log_info(co->c.log, "run", "rank=%u gets signal %d", w->rank, (int)number);
    w->lockstep->signal.number = (int)number;
    w->lockstep->signal.epoch = co->lockstep->last_step.epoch;
    if (lockstep_is_member(w))
        trained_model_save_timed(co->model);
}

/* A program that has trained for a whole epoch since does not end by it. */
bool
lockstep_is_signalled(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;

    return lockstep_is_member(w) && s->signal.number != 0 &&
           w->coordinator->lockstep->last_step.epoch <= s->signal.epoch + 1;
}

void
lockstep_tell_of_signal(const struct worker_slot *w)
{
    int number = w->lockstep->signal.number;

    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) leaves: its program ends after signal %d (%s)",
             w->rank, w->host, number, strsignal(number));
}

void
lockstep_blame_signal(const struct worker_slot *w)
{
    struct run_lockstep *l = w->coordinator->lockstep;
    int number = w->lockstep->signal.number;

    if (!*l->stop.why)
        str_printf(l->stop.why, sizeof l->stop.why,
                   "the program has ended after signal %d (%s)", number,
                   strsignal(number));
}

bool
lockstep_has_signalled_member(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (lockstep_is_signalled(w))
            return true;
    return false;
}

/* A run that went on from the state of a broken-off epoch would skip the rest
 * of it, so the checkpoint before the signal stands. */
bool
lockstep_stop_for_signal(struct coordinator *co)
{
    EACH_SLOT (w, co) {
        if (!lockstep_is_signalled(w))
            continue;
        lockstep_blame_signal(w);
        if (lockstep_get_lead_call(co)->epoch > co->lockstep->last_step.epoch)
            return false;
        lockstep_end_run(co);
        return true;
    }
    return false;
}
