/* SPDX-License-Identifier: Apache-2.0 */
/* Who the members are.  The workers of the start are members at once; later
 * ones wait until the members give their state (state/requests.c), or get that
 * of a checkpoint if no member is left and none comes back (returns.c). */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

#define FIRST_REST_NS  clock_limit(30 * NS_PER_S)
#define MOST_REST_NS   (3600 * NS_PER_S)
#define REST_PER_STATE 50 /* times as long as the states hold the run up */
/* A state travels at most so many bytes in a second. */
#define USUAL_RATE 1e9

uint32_t
lockstep_count_members(const struct coordinator *co)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < co->n_slots; i++)
        n += lockstep_is_member(&co->slot[i]);
    return n;
}

/* TCP doubles its pause with each try.  So after a silence, data may stand
 * still for as long again in the other direction, or between two members. */
void
lockstep_excuse_silence(struct coordinator *co)
{
    int64_t *excused_ns = &co->clock.steps_excused_ns, now_ns = clock_now_ns();

    EACH_MEMBER (w, co) {
        int64_t ns = w->conn ? now_ns - conn_get_last_heard(w->conn) : 0;

        if (ns > FAULTS_MIN_SILENCE_NS &&
            ns < coordinator_faults(co)->silence.least_ns &&
            *excused_ns < now_ns + ns)
            *excused_ns = now_ns + ns;
    }
}

/* ---- leaving ------------------------------------------------------------- */

static void
remove_member(struct worker_slot *w, enum membership to)
{
    windows_leave(w);
    member_set_state(w, to);
    /* The survey counts no breaks of its connections from now on. */
    w->lockstep->routes.plan = 0;
    w->coordinator->lockstep->has_changed = true;
    if (w->coordinator->state.phase == COORDINATOR_TRAINING)
        lockstep_choose_lead(w->coordinator);
}

static void
disconnect(struct worker_slot *w, enum membership to)
{
    windows_lose(w);
    lockstep_take_back(w);
    lockstep_note_cut(w);
    routes_forget(w);
    blobs_on_cut(w);
    program_drop_model(w);
    lockstep_clear_slot(w);
    remove_member(w, to);
}

void
lockstep_on_cut(struct worker_slot *w)
{
    disconnect(w, member_get_state_after_cut(w));
}

void
lockstep_on_gone(struct worker_slot *w)
{
    disconnect(w, MEMBER_NEW);
}

/* The store holds no push of lockstep, so this cannot fail. */
void
lockstep_free_absent(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->state == SLOT_ABSENT && !w->conn && w->shared.base)
            (void)slot_free_push(w, NULL);
}

void
lockstep_dismiss(struct worker_slot *w, enum membership to, const char *why)
{
    remove_member(w, to);
    slot_set_state(w, SLOT_JOINED);
    coordinator_leave_policy(w->coordinator, w, why);
}

void
lockstep_send_out(struct worker_slot *w, uint32_t flags, const char *why)
{
    lockstep_dismiss(w, MEMBER_OUTSIDE, why);
    lockstep_answer(w, EBSP_RESULT_OUT | flags);
}

double
lockstep_time_state(const struct worker_slot *w)
{
    return fmax(admission_time_state(w),
                (double)lockstep_get_state_bytes(w->coordinator) / USUAL_RATE);
}

/* Returns of all workers over links like this one are to cost the run little.
 */
static int64_t
get_first_rest(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    double s = REST_PER_STATE * (coordinator_count(co, SLOT_REMAINING) - 1) *
               lockstep_time_state(w);

    return (int64_t)fmax(fmin(s * NS_PER_S, MOST_REST_NS - 1),
                         (double)FIRST_REST_NS);
}

/* Notes the cause, and returns its words. */
static const char *
explain_rest(struct worker_slot *w, char *to, size_t cap)
{
    const struct run_lockstep *l = w->coordinator->lockstep;
    uint32_t most = w->lockstep->rank.most;
    char link[64];

    if (l->is_whole && most > 0 && most < l->total) {
        lockstep_note_rest(w, "it has no room for a whole mini-batch",
                           "accumulate more and smaller ones");
        return "has no room for a whole mini-batch";
    }
    if ((routes_blame_link(w, link, sizeof link) ||
         admission_blame_link(w, link)) &&
        str_printf(to, cap,
                   "does not seem to make the run faster over its link (%s), "
                   "but might with -p auto or with more samples in a step",
                   link)) {
        lockstep_note_rest(w, REST_FOR_LINK, REST_LINK_REMEDY);
        return to;
    }
    lockstep_note_rest(w, NULL, NULL);
    if (l->has_accumulated)
        return "does not seem to make the run faster";
    if (l->is_whole)
        return "does not seem to make the run faster, but might with gradient "
               "accumulation";
    return "does not seem to make the run faster, but might with larger "
           "mini-batches or with gradient accumulation";
}

/* Each rest is twice as long as the one before, because a return costs a state
 * and some slow steps. */
static void
begin_rest(struct worker_slot *w)
{
    int64_t last_ns = w->lockstep->rank.pause_ns;
    int64_t pause_ns = last_ns == 0 ? get_first_rest(w) : 2 * last_ns;
    char why[WIRE_TEXT_CAP];

    if (pause_ns < w->lockstep->least_pause_ns)
        pause_ns = clamp_ns(w->lockstep->least_pause_ns, MOST_REST_NS - 1);
    w->lockstep->rank.pause_ns = pause_ns < MOST_REST_NS ? pause_ns : last_ns;
    w->lockstep->rank.rest_end_ns = clock_now_ns() + w->lockstep->rank.pause_ns;
    log_line(w->coordinator->c.log, last_ns == 0 ? LOG_WARN : LOG_INFO, "run",
             "worker %u (%s) %s: it rests, and is tried again now and then",
             w->rank, w->host, explain_rest(w, why, sizeof why));
    w->lockstep->rests = false; /* the policy decides anew when it returns */
    lockstep_dismiss(w, MEMBER_RESTING, "it rests");
    /* No new process could begin this training again if the lead is lost. */
    if (coordinator_is_past_first_training(w->coordinator) &&
        !lockstep_find_checkpoint(w->coordinator))
        trained_model_save_timed(w->model);
}

void
lockstep_turn_away(struct coordinator *co)
{
    EACH_MEMBER (w, co)
        if (w->lockstep->rests && w->rank != co->lead &&
            w->lockstep->call.kind == EBSP_COLLECT_ENTER)
            begin_rest(w);
}

void
lockstep_recall(struct coordinator *co)
{
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        if (lockstep_is_member(w) || w->lockstep->rank.rest_end_ns == 0)
            continue;
        w->lockstep->rank.pause_ns = w->lockstep->rank.rest_end_ns = 0;
        log_warn(co->c.log, "run",
                 "worker %u (%s) is needed again, and is called back", w->rank,
                 w->host);
    }
}

/* ---- entering ------------------------------------------------------------ */

bool
lockstep_waits_to_enter(const struct worker_slot *w)
{
    return w->lockstep->has_called && !lockstep_is_member(w) &&
           !lockstep_may_return(w);
}

bool
lockstep_is_entering(const struct worker_slot *w)
{
    return lockstep_waits_to_enter(w) && admission_allows(w) &&
           !preparation_only_asks(w);
}

bool
lockstep_may_enter(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;

    return lockstep_is_entering(w) &&
           (!(m->flags & EBSP_COLLECT_IN_EPOCH) ||
            m->epoch <= lockstep_get_lead_call(w->coordinator)->epoch);
}

void
lockstep_admit(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct slot_lockstep *s = w->lockstep;

    s->entry = co->lockstep->n_entries++;
    s->is_newcomer = w->state != SLOT_READY;
    member_set_state(w, MEMBER_ON_PROBATION);
    s->newcomer = (struct slot_newcomer){0};
    s->hiding = (struct hiding_member){0};
    s->waited_ns = s->rank.rest_end_ns = 0;
    lockstep_choose_lead(co);
    if (w->state != SLOT_READY)
        slot_become_ready(w);
}

void
lockstep_carry_over(struct worker_slot *w)
{
    w->lockstep->is_newcomer = true;
    member_set_state(w, MEMBER_GIVEN_FINAL);
}

static bool
is_behind(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;
    bool has_to_wait =
        (m->flags & EBSP_COLLECT_PREPARES) && !preparation_only_asks(w);

    return ((m->flags & EBSP_COLLECT_IF_FIRST) && !has_to_wait) ||
           (w->lockstep->newcomer.has_place && preparation_only_asks(w)) ||
           ((m->flags & EBSP_COLLECT_IN_EPOCH) &&
            m->epoch < w->coordinator->lockstep->last_step.epoch);
}

void
lockstep_ask_entry(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    preparation_note_call(w);
    if (co->state.phase == COORDINATOR_STARTING)
        slot_become_ready(w);
    else if (lockstep_is_member(w) && w->rank == co->lead)
        lockstep_answer(w, 0); /* it has become the lead meanwhile */
    else if (lockstep_is_member(w) && w->lockstep->rests)
        begin_rest(w);
    else if (lockstep_is_member(w))
        lockstep_dismiss(w, MEMBER_OUTSIDE, "it enters again");
    else if (!is_behind(w) || lockstep_count_members(co) == 0)
        log_info(co->c.log, "run", "rank=%u waits to enter", w->rank);
}

/* The workers that the policy knows begin together, and one that it does not
 * want leads only if there is no other.  After a loss of all members one worker
 * begins, and the others are its newcomers. */
static void
admit_first(struct coordinator *co, struct worker_slot *first)
{
    co->lockstep->from = 0;
    co->lockstep->lacks_saver = false;
    EACH_SLOT (w, co) {
        lockstep_end_return(w);
        w->lockstep->held = (struct slot_state_held){0};
    }
    if (first->state != SLOT_READY) {
        lockstep_admit(first);
        return;
    }
    EACH_SLOT (w, co)
        w->lockstep->rank.may_lead_late |=
            w->state == SLOT_JOINED && !w->program->has_trained;
    for (struct worker_slot *w = first; w < co->slot + co->n_slots; w++)
        if (w->state == SLOT_READY && !w->lockstep->rests)
            lockstep_admit(w);
    for (struct worker_slot *w = first; w < co->slot + co->n_slots; w++)
        if (w->state == SLOT_READY && !lockstep_is_member(w))
            lockstep_admit(w);
}

/* Takes over the reference to the state, which may be NULL. */
static void
begin_with(struct coordinator *co, struct worker_slot *first,
           struct blob *state)
{
    struct result r = {.flags = state ? EBSP_RESULT_STATE : 0,
                       .has_members = true,
                       .blob = state};

    routes_end_round(co, false);
    admit_first(co, first);
    lockstep_turn_away(co);
    admission_judge_first(co, r.flags & EBSP_RESULT_STATE);
    co->lockstep->has_changed = true;
    for (struct worker_slot *w = first; w < co->slot + co->n_slots; w++)
        if (lockstep_is_member(w) && w->conn) {
            lockstep_send(w, &r);
            lockstep_end_call(w);
        }
    blob_drop(&r.blob);
}

static void
begin_anew(struct coordinator *co)
{
    struct worker_slot *first = restart_choose(co);
    struct blob *state = restart_get_awaited(co);
    struct err err = ERR_INIT;

    if (first && state && restart_overtakes(first))
        begin_with(co, first, blob_ref(state));
    if (!first || state || lockstep_awaits_return(co) ||
        !lockstep_prepare_recovery(co) || restart_renews(first))
        return;
    if (lockstep_recover(co, &state, &err) == 0)
        begin_with(co, first, state);
    else
        coordinator_fail(co, &err);
}

void
lockstep_answer_behind(struct worker_slot *w)
{
    lockstep_send(
        w, &(struct result){.flags = EBSP_RESULT_OUT | EBSP_RESULT_BEHIND,
                            .notes = w->coordinator->lockstep->last_step.note});
    lockstep_end_call(w);
}

void
lockstep_answer_entries(struct coordinator *co)
{
    if (lockstep_count_members(co) == 0 || restart_get_awaited(co)) {
        begin_anew(co);
        return;
    }
    EACH_SLOT (w, co) {
        if (!lockstep_waits_to_enter(w))
            continue;
        if (is_behind(w))
            lockstep_answer_behind(w);
        else if (!lockstep_has_missed_training(w))
            admission_judge(w);
    }
}
