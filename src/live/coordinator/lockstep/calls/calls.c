/* SPDX-License-Identifier: Apache-2.0 */
/* Completes the call that all members have made.  The lead's call is the one
 * that counts; a member that has made another one is sent out or fails. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

static bool
is_complete(const struct coordinator *co)
{
    EACH_MEMBER (w, co)
        if (!w->lockstep->has_called)
            return false;
    return co->state.phase == COORDINATOR_TRAINING &&
           lockstep_is_member(&co->slot[co->lead]);
}

/* ---- calls that differ --------------------------------------------------- */

static bool
is_same_kind(const struct msg_collect *a, const struct msg_collect *b)
{
    return a->kind == b->kind && !strcmp(a->what, b->what);
}

/* When the lead's program ends, the others stop wherever they are. */
static bool
agrees(const struct msg_collect *m, const struct msg_collect *lead)
{
    if (lead->kind == EBSP_COLLECT_END)
        return !(m->flags & EBSP_COLLECT_BY_USER);
    if ((m->flags | lead->flags) & EBSP_COLLECT_LAST)
        return !strcmp(m->what, lead->what);
    return is_same_kind(m, lead) && m->steps == lead->steps &&
           m->mark == lead->mark &&
           !((m->flags ^ lead->flags) & EBSP_COLLECT_WHOLE);
}

static void
refuse(struct worker_slot *w, const struct worker_slot *other)
{
    const struct msg_collect *m = &w->lockstep->call,
                             *o = &other->lockstep->call;
    char why[WIRE_TEXT_CAP];

    if (is_same_kind(m, o))
        str_printf(why, sizeof why,
                   "workers %u and %u have come to %s at different places, "
                   "after %llu and "
                   "%llu steps: all must take the same mini-batches and step "
                   "at the same "
                   "times, so decide by ebsp.mean(loss) and not by a worker's "
                   "own loss",
                   w->rank, other->rank, m->what, (unsigned long long)m->steps,
                   (unsigned long long)o->steps);
    else
        str_printf(why, sizeof why,
                   "worker %u has come to %s, but worker %u to %s: all workers "
                   "must make this call, so it cannot depend on the rank, on "
                   "ebsp.evaluates() or on a worker's own samples",
                   w->rank, m->what, other->rank, o->what);
    lockstep_refuse(w, why);
}

static void
settle_difference(struct worker_slot *w, struct worker_slot *lead)
{
    const struct msg_collect *m = &w->lockstep->call,
                             *l = &lead->lockstep->call;

    if (w->lockstep->is_newcomer && m->kind != EBSP_COLLECT_END) {
        lockstep_send_out(w, EBSP_RESULT_ASTRAY, "it is out of step");
    } else if ((l->flags & ~m->flags & EBSP_COLLECT_BY_USER) &&
               !w->lockstep->is_newcomer) {
        refuse(lead, w);
    } else if (m->kind == EBSP_COLLECT_END) {
        log_warn(w->coordinator->c.log, "run",
                 "worker %u (%s): its program has ended before the others",
                 w->rank, w->host);
        lockstep_send_out(w, 0, "its program has ended");
    } else {
        refuse(w, lead);
    }
}

static bool
may_follow_loop(const struct msg_collect *m)
{
    return m->kind == EBSP_COLLECT_END || m->kind == EBSP_COLLECT_PLAIN ||
           (m->flags & EBSP_COLLECT_LAST);
}

/* After a signal a script leaves its loop, and makes the calls that follow it,
 * wherever the others are. */
static bool
is_leaving(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;

    if (!may_follow_loop(m) || !lockstep_is_signalled(w))
        return false;
    EACH_MEMBER (other, w->coordinator)
        if (!is_same_kind(m, &other->lockstep->call) ||
            !may_follow_loop(&other->lockstep->call))
            return true;
    return false;
}

/* A lead that is about to fail offers its state.  A member that goes on will
 * have a better one, from between two steps. */
static bool
is_refused_alone(const struct worker_slot *w)
{
    return w->is_hopeless && lockstep_is_member(w) &&
           (w->lockstep->call.flags & EBSP_COLLECT_ONLY_SAVES) &&
           lockstep_count_members(w->coordinator) > 1;
}

static void
send_out_leavers(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (is_leaving(w) && is_complete(co)) {
            lockstep_tell_of_signal(w);
            lockstep_send_out(w, 0, "its program ends after a signal");
        } else if (is_refused_alone(w) && is_complete(co)) {
            lockstep_answer(w, 0); /* the others wait until it has failed */
        }
}

static void
turn_down_if_optional(struct worker_slot *w)
{
    const struct msg_collect *lead = lockstep_get_lead_call(w->coordinator);
    bool lead_ends =
        lead->kind == EBSP_COLLECT_END && !lockstep_ends_training(lead);

    if (w->lockstep->call.kind != EBSP_COLLECT_PLAIN ||
        !(w->lockstep->call.flags & EBSP_COLLECT_OPTIONAL))
        return;
    lockstep_count_wait(w, clock_now_ns());
    lockstep_answer(w, lead_ends ? EBSP_RESULT_LEAD_ENDS : 0);
}

/* An optional call of the lead stands while the others may still come to it. */
static void
turn_down_optional_calls(struct coordinator *co)
{
    const struct msg_collect *lead = lockstep_get_lead_call(co);
    bool has_other = false;

    if (!is_complete(co))
        return;
    EACH_SLOT (w, co) {
        const struct msg_collect *m = &w->lockstep->call;

        if (lockstep_is_member(w) &&
            !(is_same_kind(m, lead) && agrees(m, lead))) {
            has_other = true;
            turn_down_if_optional(w);
        }
    }
    if (!has_other || !is_complete(co))
        return;
    EACH_MEMBER (w, co)
        turn_down_if_optional(w);
}

/* Returns whether the call is still complete afterwards. */
static bool
settle_differences(struct coordinator *co)
{
    turn_down_optional_calls(co);
    send_out_leavers(co);
    EACH_SLOT (w, co)
        if (is_complete(co) && lockstep_is_member(w) &&
            !agrees(&w->lockstep->call, lockstep_get_lead_call(co)))
            settle_difference(w, &co->slot[co->lead]);
    return is_complete(co);
}

/* ---- completing ---------------------------------------------------------- */

static void
complete_sum(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;
    struct result r = {.has_members = true};

    if (lead->call.kind == EBSP_COLLECT_STEP) {
        notes_unref(l->last_step.note);
        l->last_step.note = notes_ref(lead->note);
        l->last_step.epoch = lead->call.epoch;
        advice_count_step(co);
        lockstep_judge_step(co);
        lockstep_check_step(co);
        lockstep_plan_hiding(co);
        trials_count_step(&l->trials);
        probation_count_step(co);
        admission_count_step(co);
        preparation_count_step(co);
        lockstep_save_before_growth(co);
    }
    if (co->state.phase == COORDINATOR_TRAINING)
        lockstep_sum(co, &r);
    if (lockstep_join_notes(co, &r.notes) != 0)
        coordinator_failf(co, ERR_NOMEM, "out of memory");
    if (co->state.phase != COORDINATOR_TRAINING) {
        notes_unref(r.notes);
        return;
    }
    co->placement->start_due(co);
    if (l->stop.asked_ns)
        (void)saving_make_room(co);
    r.flags |= request_get_flags(co);
    lockstep_answer_members(co, &r, NULL);
    notes_unref(r.notes);
}

static void
complete(struct coordinator *co)
{
    const struct msg_collect *lead = lockstep_get_lead_call(co);
    /* The members wait for a worker with room for so many samples. */
    uint64_t awaited = lead->kind == EBSP_COLLECT_PLAIN ? lead->total : 0;

    EACH_MEMBER (w, co)
        if (w->lockstep->call.uncut > co->lockstep->from)
            co->lockstep->from = w->lockstep->call.uncut;
    co->model->ledger.steps = lead->steps;
    co->lockstep->n_calls++;
    if (lead->kind != EBSP_COLLECT_PLAIN)
        windows_end(co);
    lockstep_count_gain(co);
    if (lead->kind == EBSP_COLLECT_END && lockstep_stop_for_signal(co))
        return;
    if (lead->kind >= EBSP_COLLECT_STATE)
        request_complete(co);
    else
        complete_sum(co);
    if (awaited > 0)
        lockstep_require_room(co, awaited);
}

/* ---- all that is due ----------------------------------------------------- */

/* Admitting a worker settles the coordinator, which calls this again; so does
 * the loop, until the members stay the same. */
void
lockstep_advance(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;

    if (l->is_advancing)
        return;
    l->is_advancing = true;
    lockstep_count_silence(co);
    lockstep_excuse_silence(co);
    do {
        l->has_changed = false;
        lockstep_advance_removals(co);
        lockstep_advance_trainings(co);
        if (lockstep_is_between(co) || co->state.phase >= COORDINATOR_ENDING)
            break;
        saving_dismiss_orphan(co);
        lockstep_answer_returns(co);
        probation_check(co);
        lateness_check(co);
        lockstep_answer_entries(co);
        if (settle_differences(co) && !lockstep_awaits_resting(co) &&
            !lockstep_awaits_sum(co) && !request_awaits_state(co))
            complete(co);
    } while (l->has_changed && co->state.phase == COORDINATOR_TRAINING);
    blobs_advance(co);
    EACH_SLOT (w, co)
        if (w->lockstep->has_called) /* it is not the one that is stuck */
            w->ordered_ns = co->clock.now_ns;
        else if (windows_is_waiting(w))
            w->waited_until_ns = clock_now_ns();
    lockstep_free_absent(co);
    l->is_advancing = false;
}

/* The last push ends the policy's round, which must not count the samples of a
 * member that leaves: the others compute those again. */
static void
take_step(struct worker_slot *w)
{
    if (w->coordinator->program->repeats_training) {
        coordinator_failf(
            w->coordinator, ERR_CONFIG,
            "the script trains on in a training that it had "
            "ended: only the last one of a run can become longer");
        return;
    }
    turn_down_optional_calls(w->coordinator);
    send_out_leavers(w->coordinator);
    if (lockstep_is_member(w))
        lockstep_push(w);
}

void
lockstep_take_call(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct slot_lockstep *s = w->lockstep;

    s->has_called = true;
    s->called_ns = clock_now_ns();
    lockstep_note_call(w);
    windows_note_call(w);
    lateness_note_call(w);
    lockstep_count_times(w);
    lockstep_count_join(w);
    routes_count_traffic(w);
    lockstep_watch_lead(w);
    if (parting_ignores_call(w))
        return;
    if (w->state == SLOT_STOPPING || co->state.phase >= COORDINATOR_ENDING)
        lockstep_answer(w, EBSP_RESULT_OVER);
    else if (lockstep_take_call_between(w))
        return;
    else if (s->call.kind == EBSP_COLLECT_ENTER)
        lockstep_ask_entry(w);
    else if (!lockstep_is_member(w) && !lockstep_may_return(w))
        lockstep_answer(w, EBSP_RESULT_OUT);
    else if (lockstep_is_member(w) && s->call.kind == EBSP_COLLECT_STEP)
        take_step(w);
}
