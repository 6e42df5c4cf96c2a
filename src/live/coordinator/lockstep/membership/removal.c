/* SPDX-License-Identifier: Apache-2.0 */
/* A worker that the user removes may have the only state.  It then gives a
 * checkpoint first, and waits in that call until the checkpoint is written. */
#include "live/coordinator/lockstep/lockstep.h"

static bool
has_only_state(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    EACH_SLOT (other, co)
        if (other != w && lockstep_has_state(other))
            return false;
    if (lockstep_is_between(co))
        return lockstep_has_state(w);
    return trained_model_count_unsaved(co->model) > 0 &&
           (lockstep_has_state(w) || lockstep_may_return(w) ||
            co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT].giver == w);
}

/* A long evaluation is named like a stall, so it takes a second request. */
static bool
seems_stuck(const struct worker_slot *w)
{
    return !w->conn || (w->stall.named_ns > 0 &&
                        (!stalls_is_away(w) || w->lockstep->rank.is_leaving));
}

bool
lockstep_delays_removal(struct worker_slot *w)
{
    w->lockstep->rank.is_leaving = has_only_state(w) && !seems_stuck(w);
    w->lockstep->rank.n_failed_saves = w->model->saved.n_failed;
    if (w->lockstep->rank.is_leaving)
        log_warn(w->coordinator->c.log, "run",
                 "worker %u (%s) leaves after a checkpoint, because no other "
                 "worker has its state",
                 w->rank, w->host);
    return w->lockstep->rank.is_leaving;
}

static void
keep(struct worker_slot *w, const char *why)
{
    w->lockstep->rank.is_leaving = false;
    w->request = RANK_UNCHANGED;
    log_warn(w->coordinator->c.log, "run", "worker %u (%s) is not removed: %s",
             w->rank, w->host, why);
}

static void
advance(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct err err = ERR_INIT;

    if (!has_only_state(w)) {
        w->lockstep->rank.is_leaving = false;
        if (coordinator_remove_worker(co, w->rank, &err) != 0 &&
            slot_is(w, SLOT_IN_RUN))
            keep(w, err.text);
    } else if (co->model->saved.n_failed > w->lockstep->rank.n_failed_saves) {
        keep(w, "its state could not be saved");
    } else if (lockstep_is_member(w) && !co->lockstep->state.paused_ns) {
        trained_model_save_checkpoint(co->model, false);
    }
}

void
lockstep_advance_removals(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->rank.is_leaving && !co->lockstep->stop.asked_ns)
            advance(w);
}
