/* SPDX-License-Identifier: Apache-2.0 */
/* A run without members goes on from its checkpoint with the worker that can
 * train soonest.  The coordinator has that state, so only a worker's own link
 * counts.  The choice stays open until the state has arrived. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

#define SHORT_S 1.0 /* such a transfer is as good as none */
#define SOONER  1.5 /* a worker overtakes if it is so many times as quick */

/* A script skips epochs while it rests, and cannot go back. */
static bool
is_past_checkpoint(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;
    uint64_t next_epoch = w->coordinator->lockstep->state.next_epoch;

    return (m->flags & EBSP_COLLECT_IN_EPOCH) && next_epoch > 0 &&
           m->epoch >= next_epoch;
}

/* A joiner that leads would have to pass the state on to a worker of the run's
 * own, while all wait (lead.c). */
static bool
is_better(const struct worker_slot *w, const struct worker_slot *other,
          double other_s)
{
    if (is_past_checkpoint(w) != is_past_checkpoint(other))
        return is_past_checkpoint(other);
    if (!w->seat != !other->seat)
        return !w->seat;
    return !blobs_are_neighbours(w, other) &&
           SOONER * admission_time_checkpoint(w) < other_s;
}

struct worker_slot *
restart_choose(const struct coordinator *co)
{
    struct worker_slot *best = NULL;

    EACH_SLOT (w, co)
        if (lockstep_waits_to_enter(w) && w->state != SLOT_STOPPING &&
            (!best ||
             (best->state != SLOT_READY &&
              is_better(w, best, admission_time_checkpoint(best) - SHORT_S))))
            best = w;
    return best;
}

bool
restart_renews(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (!is_past_checkpoint(w) || admission_time_checkpoint(w) <= SHORT_S ||
        w->seat || coordinator_is_past_first_training(co))
        return false;
    log_info(co->c.log, "run",
             "rank=%u starts again, because its script is past the checkpoint",
             w->rank);
    coordinator_worker_restart(co, w, "the run has gone back");
    return true;
}

struct blob *
restart_get_awaited(const struct coordinator *co)
{
    struct blob *state = NULL;

    EACH_MEMBER (w, co) {
        state = w->lockstep->blobs.offer.blob;
        if (!w->lockstep->blobs.offer.holds_result ||
            state->id != co->lockstep->state.read_id)
            return NULL;
    }
    return state;
}

/* Bytes that are sent may still be in a queue, so some time is always left. */
bool
restart_overtakes(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct worker_slot *lead = &co->slot[co->lead];
    const struct offer *o = &lead->lockstep->blobs.offer;
    double past_s = clock_seconds(
        deadline_get_elapsed(co, lead->ordered_ns, clock_now_ns()));
    double whole_s =
        past_s * (double)o->blob->shm.n_bytes / fmax((double)o->n_sent, 1);

    if (past_s <= SHORT_S ||
        !is_better(w, lead, fmax(whole_s - past_s, SHORT_S)))
        return false;
    log_warn(co->c.log, "run",
             "the run goes on with worker %u (%s), and does not wait until "
             "worker %u (%s) has the checkpoint",
             w->rank, w->host, lead->rank, lead->host);
    EACH_MEMBER (member, co) {
        if (blobs_are_neighbours(member, lead))
            member->lockstep->newcomer.seen_state_s = whole_s;
        lockstep_reopen_call(member);
        lockstep_dismiss(member, MEMBER_RESTING, "it rests");
    }
    return true;
}
