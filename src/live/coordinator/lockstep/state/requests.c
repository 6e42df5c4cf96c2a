/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the members for the lead's state, and completes the call in which they
 * give it, according to the purpose of that request. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

/* After a state could not be made, workers wait so long for the next try. */
#define RETRY_NS clock_limit(30 * NS_PER_S)

/* ---- asking -------------------------------------------------------------- */

/* The start of an epoch is too rare to be missed for a checkpoint. */
static uint32_t
get_flags_for_workers(const struct coordinator *co, bool has_room)
{
    uint32_t flags = 0;

    if (co->clock.now_ns < co->lockstep->state.retry_ns)
        return 0;
    if (has_room && lockstep_find_successor(co))
        return EBSP_RESULT_WANTS_STATE;
    EACH_SLOT (w, co) {
        if (!lockstep_is_entering(w))
            continue;
        if (!lockstep_may_enter(w))
            flags |= EBSP_RESULT_WANTS_STATE_LATER;
        else if (has_room || saving_yields_to(w))
            flags |= EBSP_RESULT_WANTS_STATE;
    }
    return flags;
}

uint32_t
request_get_flags(const struct coordinator *co)
{
    bool has_room = saving_has_room(co);
    uint32_t flags;

    if (co->lockstep->stop.asked_ns)
        return has_room ? EBSP_RESULT_WANTS_STATE : 0;
    flags = get_flags_for_workers(co, has_room);
    if (has_room && co->lockstep->state.wants_checkpoint &&
        !(flags & EBSP_RESULT_WANTS_STATE))
        flags |= EBSP_RESULT_WANTS_STATE | EBSP_RESULT_ONLY_SAVES;
    return flags;
}

/* ---- completing ---------------------------------------------------------- */

/* Each of these answers the members' call.  `r` is a result without the state,
 * and `state` is one with it. */
typedef void complete_fn(struct coordinator *co, struct result *r,
                         struct result *state);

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
        lockstep_answer_members(co, r, NULL);
    lockstep_end_run(co);
}

static void
complete_training(struct coordinator *co, struct result *r,
                  struct result *state)
{
    co->model->earlier_trainings++;
    co->model->has_ended_training = true;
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
complete_without_saver(struct coordinator *co, struct result *r,
                       struct result *state)
{
    (void)r;
    lockstep_keep_state(co, state->blob);
    EACH_MEMBER (w, co)
        lockstep_send_out(w, EBSP_RESULT_OVER, "its program has ended");
}

/* The state serves a checkpoint, newcomers, and a successor of the lead. */
static void
pass_state_on(struct coordinator *co, struct result *r, struct result *state)
{
    struct worker_slot *successor;

    if (co->lockstep->state.wants_checkpoint)
        lockstep_keep_state(co, state->blob);
    EACH_SLOT (w, co)
        if (lockstep_may_enter(w) && offer_is_safe(w, state->blob) &&
            lockstep_count_members(co) < WIRE_MAX_MEMBERS)
            lockstep_admit(w);
    lockstep_turn_away(co);
    successor = lockstep_find_successor(co);
    successor = successor && offer_is_safe(successor, state->blob)
                    ? lockstep_hand_over(co)
                    : NULL;
    r->flags = request_get_flags(co) & EBSP_RESULT_WANTS_STATE_LATER;
    state->flags |= r->flags;
    if (successor && successor->conn) {
        lockstep_send(successor, &(struct result){
                                     .flags = r->flags | EBSP_RESULT_TAKES_LEAD,
                                     .has_members = true,
                                     .blob = state->blob});
        lockstep_end_call(successor);
    }
    lockstep_answer_members(co, r, state);
}

/* Whoever else needs the state asks for it with the next step. */
static void
complete_save(struct coordinator *co, struct result *r, struct result *state)
{
    if (state->blob) {
        lockstep_keep_state(co, state->blob);
    } else if (co->lockstep->state.wants_checkpoint) {
        trained_model_skip_checkpoint(co->model,
                                      "the program could not give its state");
        co->lockstep->state.wants_checkpoint = false;
    }
    r->flags = request_get_flags(co) & EBSP_RESULT_WANTS_STATE_LATER;
    lockstep_answer_members(co, r, NULL);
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
             "no worker can get the state of the lead worker: the others train "
             "on, and the run tries again now and then");
    s->retry_ns = clock_now_ns() + RETRY_NS;
    complete_save(co, r, state);
}

static void
ask_again(struct coordinator *co, struct result *r, struct result *state)
{
    (void)state;
    r->flags = EBSP_RESULT_WANTS_STATE;
    lockstep_answer_members(co, r, NULL);
}

static void
broadcast(struct coordinator *co, struct result *r, struct result *state)
{
    (void)r;
    state->flags |= request_get_flags(co);
    lockstep_answer_members(co, state, NULL);
}

/* ---- the purpose of a request -------------------------------------------- */

bool
request_may_lack_state(const struct msg_collect *m)
{
    return m->kind == EBSP_COLLECT_END ||
           (m->flags & (EBSP_COLLECT_ONLY_SAVES | EBSP_COLLECT_OPTIONAL));
}

enum purpose {
    FOR_CHECKPOINT,
    FOR_ASKING_AGAIN, /* the lead did not know that it has to give a state */
    FOR_NOTHING,      /* the program could not make one */
    FOR_ALL_MEMBERS,
    FOR_NEXT_TRAINING,
    FOR_NEW_SAVER,
    FOR_END_OF_RUN,
    FOR_OTHER_WORKERS
};

static enum purpose
get_purpose(const struct coordinator *co, bool has_state)
{
    const struct run_lockstep *l = co->lockstep;
    const struct msg_collect *m = lockstep_get_lead_call(co);
    bool is_end = m->kind == EBSP_COLLECT_END;

    if (!l->is_lead_told || (!has_state && !request_may_lack_state(m)))
        return FOR_ASKING_AGAIN;
    if (!is_end && (m->flags & EBSP_COLLECT_ONLY_SAVES))
        return FOR_CHECKPOINT;
    if (!is_end && !has_state)
        return FOR_NOTHING;
    if (m->flags & EBSP_COLLECT_TO_ALL)
        return FOR_ALL_MEMBERS;
    if (lockstep_ends_training(m))
        return FOR_NEXT_TRAINING;
    if (is_end && l->lacks_saver && has_state)
        return FOR_NEW_SAVER;
    return is_end || l->stop.asked_ns ? FOR_END_OF_RUN : FOR_OTHER_WORKERS;
}

void
request_complete(struct coordinator *co)
{
    static complete_fn *const complete[] = {
        [FOR_CHECKPOINT] = complete_save,
        [FOR_ASKING_AGAIN] = ask_again,
        [FOR_NOTHING] = complete_without_state,
        [FOR_ALL_MEMBERS] = broadcast,
        [FOR_NEXT_TRAINING] = complete_training,
        [FOR_NEW_SAVER] = complete_without_saver,
        [FOR_END_OF_RUN] = complete_run,
        [FOR_OTHER_WORKERS] = pass_state_on,
    };
    struct run_lockstep *l = co->lockstep;
    const struct msg_collect *m = lockstep_get_lead_call(co);
    const struct upload *u = l->is_lead_told ? uploads_find(co) : NULL;
    struct result r = {.has_members = true};
    struct result state = {.flags = EBSP_RESULT_STATE,
                           .has_members = true,
                           .blob = u ? blob_ref(u->in.blob) : NULL};

    routes_end_round(co, false);
    if (m->kind == EBSP_COLLECT_END && !lockstep_ends_training(m) &&
        ((m->flags & EBSP_COLLECT_UNSAVED) || !l->is_lead_told))
        l->lacks_saver = true;
    complete[get_purpose(co, state.blob != NULL)](co, &r, &state);
    blob_drop(&state.blob);
}
