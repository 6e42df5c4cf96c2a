/* SPDX-License-Identifier: Apache-2.0 */
/* The way from one training of a program to its next, which may have other
 * tensors.  The workers that have got EBSP_RESULT_AGAIN go on, and no other
 * worker takes part from then on: a new process would lack the results of the
 * earlier trainings.  So members that have to start again end the session, and
 * the run resumes itself (run/recovery.h).
 *
 * There are no members between two trainings, and the run waits twice for all
 * who go on.  When they have sent MODEL, none uses the old vectors, and these
 * are made anew for the lead's tensors.  When they have called ENTER, they
 * become the members.  In a resumed run they then get the checkpoint of that
 * training (checkpoint/trainings.h). */
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

#include <math.h>
#include <string.h>

#define MISSED "it has missed the end of a training"

bool
lockstep_is_between(const struct coordinator *co)
{
    return co->lockstep->stage != STAGE_TRAINING;
}

bool
lockstep_ends_training(const struct msg_collect *m)
{
    return m->kind == EBSP_COLLECT_END && (m->flags & EBSP_COLLECT_AGAIN);
}

bool
lockstep_has_missed_training(const struct worker_slot *w)
{
    return coordinator_is_past_first_training(w->coordinator) &&
           w->lockstep->membership == MEMBER_NEW;
}

/* True if the worker's process has got the end of the last training. */
static bool
goes_on(const struct worker_slot *w)
{
    return coordinator_is_past_first_training(w->coordinator) &&
           w->lockstep->membership != MEMBER_NEW;
}

static bool
has_only_final(const struct worker_slot *w)
{
    return w->lockstep->membership == MEMBER_GIVEN_FINAL;
}

void
lockstep_send_away(struct worker_slot *w, const char *difference)
{
    char why[WIRE_TEXT_CAP + 160];

    snprintf(why, sizeof why,
             "its script has chosen another training: %s; if it chooses at "
             "random, as Optuna does, give that choice a seed",
             difference);
    coordinator_worker_dismiss(w->coordinator, w, why);
}

static bool
is_overdue(const struct coordinator *co, int64_t since_ns)
{
    int64_t now_ns = clock_now_ns();
    int64_t idle_ns = deadline_get_elapsed(co, since_ns, now_ns);

    EACH_SLOT (w, co)
        if (goes_on(w) && !w->seat)
            idle_ns = clamp_ns(waits_get_idle(w, since_ns, now_ns), idle_ns);
    return (double)idle_ns > co->c.job->program.join_limit * NS_PER_S;
}

/* ---- the end of a training ----------------------------------------------- */

bool
lockstep_awaits_resting(const struct coordinator *co)
{
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;

    if (!lockstep_ends_training(&lead->call) || co->lockstep->stop.asked_ns)
        return false;
    EACH_SLOT (w, co)
        if ((lockstep_is_resting(w) || w->lockstep->newcomer.is_preparing) &&
            w->conn && !w->lockstep->has_called &&
            parting_awaits(w, lead->called_ns))
            return !is_overdue(co, lead->called_ns);
    return false;
}

static void
answer_all(struct coordinator *co, struct result *state)
{
    const struct result r = {.flags = EBSP_RESULT_OVER | EBSP_RESULT_AGAIN,
                             .has_members = true};

    state->flags |= r.flags;
    EACH_SLOT (w, co) {
        if (lockstep_is_member(w)) {
            lockstep_send(w, &r);
        } else if (w->lockstep->has_called && state->blob &&
                   parting_gives_state(w)) {
            lockstep_carry_over(w);
            lockstep_send(w, state);
        } else {
            member_set_state(w, MEMBER_NEW);
        }
    }
}

/* Before its first push the policy holds all who join behind the first.  A
 * member in the middle of a step cannot wait for that, so it stays with the
 * policy.  So does one that has only repeated its training. */
static void
end_membership(struct worker_slot *w, bool is_in_step)
{
    if (!(is_in_step || w->coordinator->program->repeats_training) ||
        program_is_proven(w->coordinator)) {
        lockstep_dismiss(w, MEMBER_BETWEEN, "its training has ended");
        return;
    }
    member_set_state(w, MEMBER_BETWEEN);
    slot_set_state(w, SLOT_JOINED);
}

/* The next training may want to go back before this state is written.  It tests
 * a cut of its own. */
static void
note_end(struct coordinator *co, const struct blob *state)
{
    if (!state ||
        !checkpoint_trainings_have_room(co->c.run, state->shm.n_bytes))
        co->model->lacks_ended_training = true;
    if (co->lockstep->has_failed_cut)
        co->lockstep->avoided &= ~EBSP_RESULT_NO_CUTS;
    co->lockstep->has_failed_cut = false;
}

void
lockstep_end_training(struct coordinator *co, struct result *state)
{
    if (state->blob)
        lockstep_keep_state(co, state->blob);
    answer_all(co, state);
    if (!co->program->repeats_training)
        note_end(co, state->blob);
    co->lockstep->stage = STAGE_OPENING;
    co->program->holds_models = true;
    co->lockstep->awaited_ns = 0;
    co->lockstep->lacks_saver = false;
    EACH_SLOT (w, co) {
        if (goes_on(w))
            lockstep_end_call(w);
        if (lockstep_is_member(w))
            end_membership(w, !state->blob);
    }
}

bool
lockstep_take_call_between(struct worker_slot *w)
{
    enum lockstep_stage stage = w->coordinator->lockstep->stage;
    bool enters = w->lockstep->call.kind == EBSP_COLLECT_ENTER;

    if (lockstep_has_missed_training(w) || (stage == STAGE_OPENING && enters))
        coordinator_worker_dismiss(w->coordinator, w, MISSED);
    else if (stage == STAGE_OPENING) /* the first answer was lost */
        lockstep_answer(w, EBSP_RESULT_OVER | EBSP_RESULT_AGAIN);
    else
        return stage == STAGE_ENTERING && enters;
    return true;
}

/* ---- waiting for all ----------------------------------------------------- */

/* A frame in the queue of its connection may point into the old sum. */
static bool
has_arrived(const struct worker_slot *w)
{
    if (w->coordinator->lockstep->stage == STAGE_ENTERING)
        return w->lockstep->has_called;
    return w->program->waiting.handle && conn_get_queued(w->conn) == 0;
}

static bool
is_expected(const struct worker_slot *w)
{
    return goes_on(w) && slot_is(w, SLOT_REMAINING);
}

/* The lead may take as long as it likes, unless its host is silent. */
static bool
have_all_arrived(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct worker_slot *lead = &co->slot[co->lead];
    bool has_any = false;

    EACH_SLOT (w, co)
        has_any |= is_expected(w) && has_arrived(w);
    if (!has_any || (slot_is(lead, SLOT_REMAINING) && !has_arrived(lead)))
        return false;
    if (l->awaited_ns == 0)
        l->awaited_ns = clock_now_ns();
    EACH_SLOT (w, co)
        if (is_expected(w) && !has_arrived(w) &&
            (!has_only_final(w) || parting_awaits(w, l->awaited_ns)))
            return is_overdue(co, l->awaited_ns);
    return true;
}

/* A worker that was removed may still be sending into its old push. */
static void
remove_missing(struct coordinator *co)
{
    EACH_SLOT (w, co) {
        if (goes_on(w) && !has_arrived(w))
            coordinator_worker_dismiss(
                co, w,
                has_only_final(w)
                    ? "it has rested, and is late for the next training"
                    : "it has not come to the next training; "
                      "--join-limit gives it more time");
        else if (!goes_on(w) && slot_is(w, SLOT_IN_RUN))
            coordinator_worker_dismiss(co, w, MISSED);
        if (!goes_on(w))
            slot_detach(w);
    }
    co->lockstep->awaited_ns = 0;
}

/* ---- the next training --------------------------------------------------- */

/* A worker keeps the shared memory that it has inherited. */
static int
renew_slot(struct worker_slot *w, struct err *err)
{
    size_t n_bytes = w->model->t->n_floats * sizeof(float);

    lockstep_release_slot(w);
    w->lockstep->held = (struct slot_state_held){0};
    w->lockstep->rank.proven = 0;
    mem_free(w->order.absent);
    w->order.absent = NULL;
    if (!w->shared.base)
        return slot_free_push(w, err);
    if (shm_renew(&w->shared, n_bytes, err) != 0)
        return -1;
    w->push = (void *)w->shared.base;
    return 0;
}

static int
renew_model(struct coordinator *co, struct err *err)
{
    struct run_lockstep *l = co->lockstep;

    windows_reset(co);
    lockstep_close_sum(co);
    if (program_renew_model(&co->slot[co->lead], err) != 0)
        return -1;
    EACH_SLOT (w, co)
        if (renew_slot(w, err) != 0)
            return -1;
    notes_unref(l->last_step.note);
    l->last_step.note = NULL;
    l->last_step.epoch = l->last_step.steps = l->total = l->from = 0;
    l->is_whole = false;
    l->state.read_id = 0;
    co->model->eval.peak = SCORE_NONE;
    l->began.samples = co->model->ledger.samples;
    l->began.version = store_get_version(co->model->ledger.store);
    return lockstep_open_sum(co, err);
}

static void
accept_models(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (renew_model(co, &err) != 0) {
        coordinator_fail(co, &err);
        return;
    }
    if (co->c.servers > 0 && co->model->earlier_trainings == 1)
        log_warn(co->c.log, "servers",
                 "the parameter servers serve only the first training, so the "
                 "coordinator adds up the gradients from now on");
    co->lockstep->stage = STAGE_ENTERING;
    co->program->holds_models = false;
    program_retry_models(co);
}

/* A worker that the policy would hold enters as a newcomer instead. */
static void
admit_all(struct coordinator *co, struct blob *state)
{
    struct run_lockstep *l = co->lockstep;

    log_info(co->c.log, "run", "training %llu begins",
             (unsigned long long)co->model->earlier_trainings + 1);
    EACH_SLOT (w, co) {
        bool has_stayed =
            policy_host_get_state(co->host, w->rank) == POLICY_HOST_RUNNING;

        if (!goes_on(w) ||
            (w->rank != co->lead && !has_stayed && !program_is_proven(co)))
            continue;
        if (w->lockstep->call.uncut > l->from)
            l->from = w->lockstep->call.uncut;
        member_set_state(w, MEMBER_ACTIVE);
        w->lockstep->newcomer = (struct slot_newcomer){0};
        w->lockstep->rank.rest_end_ns = 0;
        if (has_stayed)
            slot_set_state(w, SLOT_READY);
        else
            slot_become_ready(w);
    }
    EACH_SLOT (w, co)
        if (goes_on(w) && !lockstep_is_member(w))
            member_set_state(w, MEMBER_OUTSIDE);
    l->stage = STAGE_TRAINING;
    l->newcomers = (struct run_newcomers){.began_ns = clock_now_ns()};
    l->n_calls++;
    EACH_MEMBER (w, co) {
        lockstep_send(w,
                      &(struct result){.flags = state ? EBSP_RESULT_STATE : 0,
                                       .has_members = true,
                                       .blob = state});
        lockstep_end_call(w);
    }
}

static void
begin_training(struct coordinator *co)
{
    struct err err = ERR_INIT;
    struct blob *state = NULL;

    if (lockstep_find_checkpoint(co) && lockstep_recover(co, &state, &err) != 0)
        coordinator_fail(co, &err);
    else
        admit_all(co, state);
    blob_drop(&state);
}

/* The thread that reads a checkpoint uses the table of tensors.  A checkpoint
 * that waits for the writer would be replaced by the next one. */
static bool
are_checkpoints_ready(struct coordinator *co)
{
    if (co->lockstep->stage == STAGE_OPENING)
        return !co->lockstep->state.reading &&
               !checkpoint_writer_has_queue(co->model->writer);
    return !lockstep_find_checkpoint(co) || lockstep_prepare_recovery(co);
}

/* The run would otherwise wait for joiners, or for hosts that are away. */
static void
give_up_if_deserted(struct coordinator *co)
{
    struct err err = ERR_INIT;

    EACH_SLOT (w, co)
        if (!lockstep_has_missed_training(w))
            return;
    if (coordinator_count(co, SLOT_REMAINING) == 0)
        return;
    err_set(&err, ERR_WORKERS,
            "0 workers left that have the results of the earlier trainings");
    coordinator_give_up_workers(co, &err);
}

static bool
have_members_left(const struct coordinator *co)
{
    if (!coordinator_is_past_first_training(co) ||
        !coordinator_has_leavers(co) || co->lockstep->stop.asked_ns)
        return false;
    return lockstep_is_between(co) ? coordinator_count(co, SLOT_REMAINING) == 0
                                   : lockstep_count_members(co) == 0;
}

void
lockstep_advance_trainings(struct coordinator *co)
{
    if (have_members_left(co)) {
        struct err err = ERR_INIT;

        err_set(&err, ERR_WORKERS,
                "the workers have to take back steps of training %llu",
                (unsigned long long)co->model->earlier_trainings + 1);
        coordinator_give_up_workers(co, &err);
        return;
    }
    give_up_if_deserted(co);
    if (!lockstep_is_between(co) || !are_checkpoints_ready(co) ||
        !have_all_arrived(co))
        return;
    remove_missing(co);
    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    if (co->lockstep->stage == STAGE_OPENING)
        accept_models(co);
    else
        begin_training(co);
}
