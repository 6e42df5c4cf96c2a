/* SPDX-License-Identifier: Apache-2.0 */
/* Decides how long a call with the lead's state waits until that has arrived
 * where it is needed. */
#include "live/coordinator/lockstep/lockstep.h"

/* Workers that would only get a final state are not worth any traffic before
 * the run knows that they do. */
static bool
will_take_state(const struct worker_slot *w, const struct worker_slot *lead,
                bool is_final)
{
    if (lead->lockstep->call.flags & EBSP_COLLECT_TO_ALL)
        return lockstep_is_member(w);
    if (is_final)
        return w->lockstep->has_called && !lockstep_is_member(w) &&
               blobs_are_neighbours(w, lead);
    return lockstep_may_enter(w) ||
           (lockstep_is_member(w) &&
            w == lockstep_find_successor(w->coordinator));
}

/* True if the call ends a training, and the run goes on with another. */
static bool
begins_next_training(const struct coordinator *co)
{
    return lockstep_ends_training(lockstep_get_lead_call(co)) &&
           !co->lockstep->stop.asked_ns && !*co->lockstep->stop.why &&
           !lockstep_has_signalled_member(co);
}

/* The last state of a training travels beside the next one, unless a worker on
 * another machine needs it to get there. */
static bool
may_travel_behind(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->has_called && !lockstep_is_member(w) &&
            !blobs_are_neighbours(w, &co->slot[co->lead]) &&
            parting_is_state_quick(w))
            return false;
    return begins_next_training(co);
}

static bool
awaits_upload(struct coordinator *co, struct upload *u)
{
    const struct msg_collect *m = lockstep_get_lead_call(co);
    bool is_end = m->kind == EBSP_COLLECT_END;
    bool is_for_all = m->flags & EBSP_COLLECT_TO_ALL;
    bool is_final = is_end || (co->lockstep->stop.asked_ns && !is_for_all);
    bool is_new = !saving_needs(u->giver, u->place.id), waits = false;

    if (!is_end && (m->flags & EBSP_COLLECT_ONLY_SAVES))
        return is_new && saving_await(co);
    EACH_SLOT (w, co)
        if (w->conn && will_take_state(w, u->giver, is_final))
            waits |= offer_delays_call(w, u);
    if (may_travel_behind(co))
        return waits;
    u->is_awaited |= is_final;
    if (is_final)
        return waits || !upload_is_whole(u);
    return waits || (!is_for_all && is_new &&
                     co->lockstep->state.wants_checkpoint && saving_await(co));
}

/* False if only workers on the lead's machine need the state of its call. */
static bool
will_fetch_state(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];

    EACH_SLOT (w, co)
        if (will_take_state(w, lead, false) && !blobs_are_neighbours(w, lead))
            return true;
    return !(lead->lockstep->call.flags & EBSP_COLLECT_OPTIONAL) ||
           co->lockstep->stop.asked_ns || co->lockstep->state.wants_checkpoint;
}

/* Returns false if the run has failed. */
static bool
open_upload(struct coordinator *co)
{
    struct msg_collect *m = &co->slot[co->lead].lockstep->call;
    struct err err = ERR_INIT;

    if (uploads_open(co, request_may_lack_state(m) && will_fetch_state(co),
                     &err) == 0)
        return true;
    m->state = (struct msg_blob_place){0};
    if (request_may_lack_state(m))
        log_warn(co->c.log, "checkpoint",
                 "this machine cannot take a checkpoint: %s", err.text);
    else
        coordinator_fail(co, &err);
    return request_may_lack_state(m);
}

/* A checkpoint that travels is the last one if the programs end after a signal
 * or without a state. */
bool
request_awaits_state(struct coordinator *co)
{
    const struct msg_collect *m = lockstep_get_lead_call(co);
    bool is_end = m->kind == EBSP_COLLECT_END;
    struct upload *u;

    if (m->kind < EBSP_COLLECT_STATE)
        return false;
    if (is_end && lockstep_has_signalled_member(co) && saving_await(co))
        return true;
    if (!co->lockstep->is_lead_told)
        return false;
    if (begins_next_training(co) && saving_await_if_overdue(co))
        return true;
    if (m->flags & EBSP_COLLECT_ASKS_ROOM) {
        if (saving_make_room(co))
            lockstep_answer(&co->slot[co->lead], EBSP_RESULT_WANTS_STATE);
        return true;
    }
    if (!open_upload(co))
        return true;
    u = uploads_find(co);
    if (u)
        return awaits_upload(co, u);
    return (is_end || co->lockstep->stop.asked_ns) &&
           !begins_next_training(co) && saving_await(co);
}
