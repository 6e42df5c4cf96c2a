/* SPDX-License-Identifier: Apache-2.0 */
/* Members that have lost their connection.  The program of such a worker waits
 * in its call, and its agent repeats the call over the next connection.  If
 * others have gone on meanwhile, the worker is sent out and enters as a
 * newcomer.  But if no member is left, it has the only state: then those that
 * have come furthest are the members again, and their call is completed as if
 * nothing had happened.  A worker that returns waits as long as all others are
 * silent, because they may be in the same outage. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

/* After an outage the agents connect again within this time. */
#define TOGETHER_NS clock_limit(15 * NS_PER_S)
/* The only state is waited for at least so many times as long as a worker. */
#define LEAST_REJOINS 4

/* ---- where the state of a worker is -------------------------------------- */

static bool
is_odd(const struct worker_slot *w)
{
    return w->lockstep->call.flags & MSG_COLLECT_ODD;
}

/* A call with the parity of the last result is a repeated one, so that result
 * has not arrived. */
void
lockstep_note_call(struct worker_slot *w)
{
    struct slot_state_held *h = &w->lockstep->held;

    if (is_odd(w) != h->was_odd)
        h->known = h->sent;
    if (w->lockstep->call.kind == EBSP_COLLECT_ENTER)
        lockstep_end_return(w);
}

void
lockstep_note_result(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct slot_state_held *h = &w->lockstep->held;

    h->sent =
        (struct run_place){co->lockstep->n_calls, co->model->ledger.samples};
    h->was_odd = is_odd(w);
}

void
lockstep_note_cut(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (!lockstep_is_member(w))
        return;
    w->lockstep->held.was_lead = w->rank == co->lead;
    w->lockstep->held.was_at_end =
        w->rank == co->lead && w->lockstep->call.kind == EBSP_COLLECT_END &&
        !(w->lockstep->call.flags &
          (EBSP_COLLECT_AGAIN | EBSP_COLLECT_UNSAVED));
}

void
lockstep_end_return(struct worker_slot *w)
{
    if (lockstep_may_return(w))
        member_set_state(w, MEMBER_OUTSIDE);
}

static bool
has_returned(const struct worker_slot *w)
{
    return lockstep_may_return(w) && w->lockstep->has_called;
}

/* Is the worker's state at least as new as the last checkpoint? */
static bool
is_of_use(const struct worker_slot *w)
{
    const struct slot_state_held *h = &w->lockstep->held;
    const struct trained_model *m = w->coordinator->model;
    uint64_t samples = has_returned(w) ? h->known.samples : h->sent.samples;

    return lockstep_may_return(w) &&
           samples + trained_model_count_unsaved(m) >= m->ledger.samples;
}

bool
lockstep_awaits_return(const struct coordinator *co)
{
    if (lockstep_count_members(co) > 0)
        return false;
    EACH_SLOT (w, co)
        if (is_of_use(w) && !w->silence.is_kept)
            return true;
    return false;
}

/* Its script has ended, and another worker has given the last checkpoint. */
static bool
has_nothing_to_give(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return lockstep_may_return(w) && w->lockstep->held.was_at_end &&
           co->lockstep->lacks_saver &&
           trained_model_count_unsaved(co->model) == 0;
}

/* Waiting for longer than the work that is at stake would cost more than doing
 * that work again. */
int64_t
lockstep_get_rejoin_limit(const struct worker_slot *w, int64_t usual_ns)
{
    const struct coordinator *co = w->coordinator;
    double at_stake = trained_model_get_unsaved_seconds(co->model) -
                      (double)(clock_now_ns() - w->since_ns) / NS_PER_S;

    if (lockstep_count_members(co) > 0 || !is_of_use(w) ||
        has_nothing_to_give(w))
        return usual_ns;
    return (int64_t)fmax(LEAST_REJOINS * (double)usual_ns,
                         fmin(at_stake, JOIN_ABSENCE_S) * NS_PER_S);
}

/* ---- going on ------------------------------------------------------------ */

static struct worker_slot *
find_furthest(const struct coordinator *co)
{
    struct worker_slot *best = NULL;

    EACH_SLOT (w, co)
        if (has_returned(w) && is_of_use(w) &&
            (!best || w->lockstep->held.known.n_calls >
                          best->lockstep->held.known.n_calls))
            best = w;
    return best;
}

/* A worker that has come further is waited for until its time is over.  After
 * that, or if it may be at the same place, it is waited for briefly, or for as
 * long as a silent member, so that no step lacks its share. */
static bool
waits_for_more(const struct worker_slot *best)
{
    const struct coordinator *co = best->coordinator;
    uint64_t n_calls = best->lockstep->held.known.n_calls;
    int64_t waited_ns = clock_now_ns() - best->lockstep->called_ns;
    bool is_early = waited_ns < TOGETHER_NS ||
                    waited_ns < coordinator_faults(co)->silence.least_ns;

    EACH_SLOT (w, co) {
        const struct slot_state_held *h = &w->lockstep->held;
        bool is_further = h->known.samples > best->lockstep->held.known.samples;

        if (lockstep_may_return(w) && !has_returned(w) &&
            ((is_further && !w->silence.is_kept) ||
             (h->sent.n_calls >= n_calls && (is_early || w->conn))))
            return true;
    }
    return false;
}

static void
readmit(struct worker_slot *w)
{
    w->lockstep->held.sent = w->lockstep->held.known;
    member_set_state(w, MEMBER_ACTIVE);
    slot_become_ready(w);
}

/* Before its first push the policy holds all who join behind the first.  So
 * only the oldest member goes on then, and the others enter anew. */
static void
readmit_at(struct coordinator *co, struct run_place place)
{
    struct worker_slot *oldest = NULL;

    EACH_SLOT (w, co) {
        if (!has_returned(w) ||
            w->lockstep->held.known.n_calls != place.n_calls)
            continue;
        if (program_is_proven(co))
            readmit(w);
        else if (!oldest || w->lockstep->entry < oldest->lockstep->entry)
            oldest = w;
    }
    if (oldest)
        readmit(oldest);
}

static void
go_on_from(struct coordinator *co, struct run_place place)
{
    uint64_t undone = lockstep_go_back(co, place.samples);
    char rest[64] = "nothing is lost";

    /* The result that has made a member the lead may not have reached it. */
    if (co->slot[co->lead].lockstep->held.sent.n_calls > place.n_calls)
        co->lockstep->is_lead_told = false;
    readmit_at(co, place);
    lockstep_choose_lead(co);
    /* A worker that is still away may have taken steps that are undone now. */
    EACH_SLOT (w, co)
        if (!has_returned(w) && w->lockstep->held.sent.n_calls > place.n_calls)
            lockstep_end_return(w);
    if (undone > 0)
        str_printf(rest, sizeof rest, "%llu samples are computed again",
                   (unsigned long long)undone);
    log_warn(co->c.log, "run",
             "worker %u (%s) is back, and the run goes on with its state: %s",
             co->lead, co->slot[co->lead].host, rest);
    co->lockstep->from = 0;
    EACH_MEMBER (w, co)
        if (w->lockstep->call.kind == EBSP_COLLECT_STEP)
            lockstep_push(w);
}

/* A program that has failed closes its connection, too, and is lost a moment
 * later.  So the log waits for that moment. */
static void
tell_of_wait(struct coordinator *co)
{
    int64_t usual_ns = coordinator_faults(co)->rejoin_ns;
    char time[32];

    EACH_SLOT (w, co) {
        if (co->lockstep->has_told_wait || w->state != SLOT_CUT ||
            w->silence.is_kept || !is_of_use(w) ||
            clock_now_ns() - w->since_ns < usual_ns / 2)
            continue;
        co->lockstep->has_told_wait = true;
        str_duration(time,
                     (double)lockstep_get_rejoin_limit(w, usual_ns) / NS_PER_S);
        log_warn(co->c.log, "run",
                 "worker %u (%s): %s\n%s, so the "
                 "run waits for it up to %s",
                 w->rank, w->host, w->why,
                 co->lockstep->lacks_saver && w->lockstep->held.was_lead
                     ? "only its script evaluates and saves"
                     : "no other worker has its state",
                 time);
    }
}

/* Members that have been silent since the worker's return may be in the same
 * outage, and return to the same place.  Their call for the state may end the
 * training, and after its own end the worker has no share to save. */
static bool
may_others_follow(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    EACH_MEMBER (other, co)
        if (!other->conn ||
            conn_get_last_heard(other->conn) > w->lockstep->called_ns ||
            (other->lockstep->has_called &&
             other->lockstep->call.kind >= EBSP_COLLECT_STATE))
            return false;
    return lockstep_count_members(co) > 0 &&
           w->lockstep->call.kind != EBSP_COLLECT_END;
}

void
lockstep_answer_returns(struct coordinator *co)
{
    if (lockstep_awaits_return(co)) {
        struct worker_slot *best = find_furthest(co);

        tell_of_wait(co);
        if (!best || waits_for_more(best))
            return;
        go_on_from(co, best->lockstep->held.known);
    }
    co->lockstep->has_told_wait = false;
    EACH_SLOT (w, co)
        if (has_returned(w) && !may_others_follow(w)) {
            lockstep_end_return(w);
            lockstep_answer(w, EBSP_RESULT_OUT);
        }
}
