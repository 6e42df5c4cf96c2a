/* SPDX-License-Identifier: Apache-2.0 */
/* Completes the call that all members have made.  The lead's call is the one
 * that counts; a member that has made another one is sent out or fails. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* After a state could not be made, workers wait so long for the next try. */
#define RETRY_NS clock_limit(30 * NS_PER_S)

static struct worker_slot *
get_lead(const struct coordinator *co)
{
    return &co->slot[co->lead];
}

static bool
is_complete(const struct coordinator *co)
{
    EACH_MEMBER (w, co)
        if (!w->lockstep->has_called)
            return false;
    return co->state.phase == COORDINATOR_TRAINING &&
           lockstep_is_member(get_lead(co));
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
send_out(struct worker_slot *w, uint32_t flags, const char *why)
{
    lockstep_dismiss(w, MEMBER_OUTSIDE, why);
    lockstep_answer(w, EBSP_RESULT_OUT | flags);
}

static void
settle_difference(struct worker_slot *w, struct worker_slot *lead)
{
    const struct msg_collect *m = &w->lockstep->call,
                             *l = &lead->lockstep->call;

    if (w->lockstep->is_newcomer && m->kind != EBSP_COLLECT_END) {
        send_out(w, EBSP_RESULT_ASTRAY, "it is out of step");
    } else if ((l->flags & ~m->flags & EBSP_COLLECT_BY_USER) &&
               !w->lockstep->is_newcomer) {
        refuse(lead, w);
    } else if (m->kind == EBSP_COLLECT_END) {
        log_warn(w->coordinator->c.log, "run",
                 "worker %u (%s): its program has ended before the others",
                 w->rank, w->host);
        send_out(w, 0, "its program has ended");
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
            send_out(w, 0, "its program ends after a signal");
        } else if (is_refused_alone(w) && is_complete(co)) {
            lockstep_answer(w, 0); /* the others wait until it has failed */
        }
}

static void
turn_down_if_optional(struct worker_slot *w)
{
    const struct msg_collect *lead = &get_lead(w->coordinator)->lockstep->call;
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
    const struct msg_collect *lead = &get_lead(co)->lockstep->call;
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
            !agrees(&w->lockstep->call, &get_lead(co)->lockstep->call))
            settle_difference(w, get_lead(co));
    return is_complete(co);
}

/* ---- completing ---------------------------------------------------------- */

static bool
may_enter(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;

    return lockstep_is_entering(w) &&
           (!(m->flags & EBSP_COLLECT_IN_EPOCH) ||
            m->epoch <= get_lead(w->coordinator)->lockstep->call.epoch);
}

/* The start of an epoch is too rare to be missed for a checkpoint. */
static uint32_t
get_wishes_of_workers(const struct coordinator *co, bool has_room)
{
    uint32_t flags = 0;

    if (co->clock.now_ns < co->lockstep->state.retry_ns)
        return 0;
    if (has_room && lockstep_find_successor(co))
        return EBSP_RESULT_WANTS_STATE;
    EACH_SLOT (w, co) {
        if (!lockstep_is_entering(w))
            continue;
        if (!may_enter(w))
            flags |= EBSP_RESULT_WANTS_STATE_LATER;
        else if (has_room || saving_yields_to(w))
            flags |= EBSP_RESULT_WANTS_STATE;
    }
    return flags;
}

static uint32_t
get_wishes(const struct coordinator *co)
{
    bool has_room = saving_has_room(co);
    uint32_t flags;

    if (co->lockstep->stop.asked_ns)
        return has_room ? EBSP_RESULT_WANTS_STATE : 0;
    flags = get_wishes_of_workers(co, has_room);
    if (has_room && co->lockstep->state.wants_checkpoint &&
        !(flags & EBSP_RESULT_WANTS_STATE))
        flags |= EBSP_RESULT_WANTS_STATE | EBSP_RESULT_ONLY_SAVES;
    return flags;
}

/* Newcomers get `state` in place of `r`. */
static void
answer_members(struct coordinator *co, const struct result *r,
               const struct result *state)
{
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called && w->conn)
            lockstep_send(
                w, w->lockstep->call.kind == EBSP_COLLECT_ENTER ? state : r);
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called)
            lockstep_end_call(w);
}

static void
complete_sum(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct slot_lockstep *lead = get_lead(co)->lockstep;
    struct result r = {.has_members = true};

    if (lead->call.kind == EBSP_COLLECT_STEP) {
        notes_unref(l->last_step.note);
        l->last_step.note = notes_ref(lead->note);
        l->last_step.epoch = lead->call.epoch;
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
    r.flags |= get_wishes(co);
    answer_members(co, &r, NULL);
    notes_unref(r.notes);
}

/* The workers that wait to enter get the final state, too. */
static void
complete_run(struct coordinator *co, struct result *r, struct result *state)
{
    if (state->blob)
        lockstep_keep_final_state(co, state->blob);
    r->flags = EBSP_RESULT_OVER;
    state->flags |= EBSP_RESULT_OVER;
    EACH_SLOT (w, co)
        if (!co->state.hasty && state->blob && w->lockstep->has_called &&
            !lockstep_is_member(w) && parting_gives_state(w)) {
            slot_set_state(w, SLOT_STOPPING);
            lockstep_send(w, state);
            lockstep_end_call(w);
        }
    if (!co->state.hasty)
        answer_members(co, r, NULL);
    lockstep_end_run(co);
}

static void
complete_training(struct coordinator *co, struct result *r,
                  struct result *state)
{
    co->model->earlier_trainings++;
    if (co->placement->servers)
        co->placement->servers->retire(co);
    if (co->lockstep->stop.asked_ns || *co->lockstep->stop.why)
        complete_run(co, r, state);
    else
        lockstep_end_training(co, state);
}

/* No program has evaluated and saved.  The members end, and the replacement of
 * the lost lead does it from a checkpoint of the final state. */
static void
complete_without_saver(struct coordinator *co, struct blob *state)
{
    lockstep_keep_state(co, state);
    EACH_MEMBER (w, co)
        send_out(w, EBSP_RESULT_OVER, "its program has ended");
}

/* The state serves a checkpoint, newcomers, and a successor of the lead. */
static void
pass_state_on(struct coordinator *co, struct result *r, struct result *state)
{
    struct worker_slot *successor;

    if (co->lockstep->state.wants_checkpoint)
        lockstep_keep_state(co, state->blob);
    EACH_SLOT (w, co)
        if (may_enter(w) && offer_is_safe(w, state->blob) &&
            lockstep_count_members(co) < WIRE_MAX_MEMBERS)
            lockstep_admit(w);
    lockstep_turn_away(co);
    successor = lockstep_find_successor(co);
    successor = successor && offer_is_safe(successor, state->blob)
                    ? lockstep_hand_over(co)
                    : NULL;
    r->flags = get_wishes(co) & EBSP_RESULT_WANTS_STATE_LATER;
    state->flags |= r->flags;
    if (successor && successor->conn) {
        lockstep_send(successor, &(struct result){
                                     .flags = r->flags | EBSP_RESULT_TAKES_LEAD,
                                     .has_members = true,
                                     .blob = state->blob});
        lockstep_end_call(successor);
    }
    answer_members(co, r, state);
}

/* Whoever else needs the state asks for it with the next step. */
static void
complete_save(struct coordinator *co, struct result *r,
              const struct result *state)
{
    if (state->blob) {
        lockstep_keep_state(co, state->blob);
    } else if (co->lockstep->state.wants_checkpoint) {
        trained_model_skip_checkpoint(co->model,
                                      "the program could not give its state");
        co->lockstep->state.wants_checkpoint = false;
    }
    r->flags = get_wishes(co) & EBSP_RESULT_WANTS_STATE_LATER;
    answer_members(co, r, NULL);
}

static void
complete_without_state(struct coordinator *co, struct result *r,
                       struct result *state)
{
    struct run_state *s = &co->lockstep->state;

    if (co->lockstep->stop.asked_ns) {
        complete_run(co, r, state);
        return;
    }
    log_line(co->c.log, s->retry_ns ? LOG_INFO : LOG_WARN, "run",
             "no worker can get the state of the lead: the members train on, "
             "and the run tries again now and then");
    s->retry_ns = clock_now_ns() + RETRY_NS;
    complete_save(co, r, state);
}

static bool
may_lack_state(const struct msg_collect *m)
{
    return m->kind == EBSP_COLLECT_END ||
           (m->flags & (EBSP_COLLECT_ONLY_SAVES | EBSP_COLLECT_OPTIONAL));
}

/* All members have come to their end.  A signal before it makes that a stop.
 * Returns true if they have left an epoch for it: a run that went on from this
 * state would skip the rest, so the checkpoint before the signal stands. */
static bool
stop_for_signal(struct coordinator *co)
{
    EACH_SLOT (w, co) {
        if (!lockstep_is_signalled(w))
            continue;
        lockstep_blame_signal(w);
        if (get_lead(co)->lockstep->call.epoch > co->lockstep->last_step.epoch)
            return false;
        lockstep_end_run(co);
        return true;
    }
    return false;
}

static void
complete_state(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct slot_lockstep *lead = get_lead(co)->lockstep;
    const struct upload *u = l->is_lead_told ? uploads_find(co) : NULL;
    bool is_end = lead->call.kind == EBSP_COLLECT_END;
    bool goes_on = lockstep_ends_training(&lead->call);
    struct result r = {.has_members = true};
    struct result state = {.flags = EBSP_RESULT_STATE,
                           .has_members = true,
                           .blob = u ? blob_ref(u->in.blob) : NULL};

    routes_end_round(co, false);
    l->lacks_saver |=
        is_end && !goes_on && (lead->call.flags & EBSP_COLLECT_UNSAVED);
    if (l->is_lead_told && !is_end &&
        (lead->call.flags & EBSP_COLLECT_ONLY_SAVES)) {
        complete_save(co, &r, &state);
    } else if (!l->is_lead_told ||
               (!state.blob && !may_lack_state(&lead->call))) {
        l->lacks_saver |= is_end && !goes_on;
        r.flags = EBSP_RESULT_WANTS_STATE;
        answer_members(co, &r, NULL);
    } else if (!state.blob && !is_end) {
        complete_without_state(co, &r, &state);
    } else if (lead->call.flags & EBSP_COLLECT_TO_ALL) {
        state.flags |= get_wishes(co);
        answer_members(co, &state, NULL);
    } else if (goes_on) {
        complete_training(co, &r, &state);
    } else if (is_end && l->lacks_saver && state.blob) {
        complete_without_saver(co, state.blob);
    } else if (is_end || l->stop.asked_ns) {
        complete_run(co, &r, &state);
    } else {
        pass_state_on(co, &r, &state);
    }
    blob_drop(&state.blob);
}

static void
complete(struct coordinator *co)
{
    const struct msg_collect *lead = &get_lead(co)->lockstep->call;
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
    if (lead->kind == EBSP_COLLECT_END && stop_for_signal(co))
        return;
    if (lead->kind >= EBSP_COLLECT_STATE)
        complete_state(co);
    else
        complete_sum(co);
    if (awaited > 0)
        lockstep_require_room(co, awaited);
}

/* ---- waiting for a state ------------------------------------------------- */

static bool
has_signalled_member(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (lockstep_is_signalled(w))
            return true;
    return false;
}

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
    return may_enter(w) || (lockstep_is_member(w) &&
                            w == lockstep_find_successor(w->coordinator));
}

/* True if the call ends a training, and the run goes on with another. */
static bool
begins_next_training(const struct coordinator *co)
{
    return lockstep_ends_training(&get_lead(co)->lockstep->call) &&
           !co->lockstep->stop.asked_ns && !*co->lockstep->stop.why &&
           !has_signalled_member(co);
}

/* The last state of a training travels beside the next one, unless a worker on
 * another machine needs it to get there. */
static bool
may_travel_behind(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->has_called && !lockstep_is_member(w) &&
            !blobs_are_neighbours(w, get_lead(co)) && parting_is_state_quick(w))
            return false;
    return begins_next_training(co);
}

static bool
awaits_upload(struct coordinator *co, struct upload *u)
{
    const struct msg_collect *m = &get_lead(co)->lockstep->call;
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
    const struct worker_slot *lead = get_lead(co);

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
    struct msg_collect *m = &get_lead(co)->lockstep->call;
    struct err err = ERR_INIT;

    if (uploads_open(co, may_lack_state(m) && will_fetch_state(co), &err) == 0)
        return true;
    m->state = (struct msg_blob_place){0};
    if (may_lack_state(m))
        log_warn(co->c.log, "checkpoint",
                 "this machine cannot take a checkpoint: %s", err.text);
    else
        coordinator_fail(co, &err);
    return may_lack_state(m);
}

/* All members have called.  A checkpoint that travels is the last one if the
 * programs end after a signal or without a state. */
static bool
awaits_state(struct coordinator *co)
{
    const struct msg_collect *m = &get_lead(co)->lockstep->call;
    bool is_end = m->kind == EBSP_COLLECT_END;
    struct upload *u;

    if (m->kind < EBSP_COLLECT_STATE)
        return false;
    if (is_end && has_signalled_member(co) && saving_await(co))
        return true;
    if (!co->lockstep->is_lead_told)
        return false;
    if (begins_next_training(co) && saving_await_if_overdue(co))
        return true;
    if (m->flags & EBSP_COLLECT_ASKS_ROOM) {
        if (saving_make_room(co))
            lockstep_answer(get_lead(co), EBSP_RESULT_WANTS_STATE);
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
        if (lockstep_is_between(co))
            break;
        saving_dismiss_orphan(co);
        lockstep_answer_returns(co);
        probation_check(co);
        lockstep_answer_entries(co);
        if (settle_differences(co) && !lockstep_awaits_resting(co) &&
            !lockstep_awaits_sum(co) && !awaits_state(co))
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
    lockstep_count_times(w);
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
