/* SPDX-License-Identifier: Apache-2.0 */
/* The frames of an agent whose program runs in lockstep. */
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* Only the lead's note may be longer: it can hold a whole optimizer. */
#define MAX_NOTE ((uint64_t)64 << 20)

/* One script may choose another model in each worker.  Where the scripts
 * or commands differ, another model is a mistake. */
static bool
has_chosen_otherwise(const struct worker_slot *w, const struct err *err)
{
    const struct coordinator *co = w->coordinator;

    if (err->code != ERR_CONFIG)
        return false;
    return coordinator_is_past_first_training(co) ||
           (w->program->has_same_code && !w->seat &&
            co->program->dealer.queue && !co->c.job->program.is_ddp &&
            co->state.phase == COORDINATOR_STARTING);
}

int
lockstep_on_model(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;

    if (lockstep_has_missed_training(w)) {
        coordinator_worker_dismiss(co, w, COORDINATOR_NO_NEWCOMERS);
        return 0;
    }
    if (co->lockstep->stage == STAGE_OPENING) /* it has left the old tensors */
        w->has_sent_ready = w->program->is_accepted = false;
    if (program_put_off_model(w, h, body, lockstep_on_model)) {
        coordinator_settle(co);
        return 0;
    }
    if (program_read_model(w, h, body, err) != 0) {
        if (!has_chosen_otherwise(w, err))
            return -1;
        lockstep_send_away(w, err->text);
        err_clear(err);
        return 0;
    }
    w->lockstep->signal.number = 0; /* this is a new process */
    if (lockstep_open_sum(co, err) != 0) {
        coordinator_fail(co, err);
        return -1;
    }
    if (!w->lockstep->present)
        w->lockstep->present = mem_alloc(co->model->t->n, 1);
    if (!w->lockstep->present)
        return err_nomem(err);
    if (program_send_accept(w, err) != 0)
        return -1;
    if (w->rank == co->program->owner)
        program_retry_models(co);
    return 0;
}

/* ---- a call -------------------------------------------------------------- */

bool
lockstep_may_call(const struct worker_slot *w)
{
    return w->has_sent_ready && !w->lockstep->has_called;
}

/* A lead that has lost its connection repeats its call. */
static bool
may_give_state(const struct worker_slot *w)
{
    return w->rank == w->coordinator->lead ||
           (lockstep_may_return(w) && w->lockstep->held.was_lead);
}

int
lockstep_place_note(struct worker_slot *w, const struct frame_head *h,
                    const void *body, void **bulk, struct err *err)
{
    const struct coordinator *co = w->coordinator;
    struct slot_lockstep *s = w->lockstep;
    struct msg_collect *m = &s->call;

    if (msg_get_collect(m, body, h->body_len, err) != 0)
        return -1;
    if (m->n_tensors != co->model->t->n ||
        h->bulk_len != msg_pad_note(m->n_note))
        return slot_fail_unexpected(h, err);
    if (m->n_note > MAX_NOTE && !may_give_state(w))
        return err_set(err, ERR_CONFIG,
                       "%s passes %llu bytes to the others, but the limit is "
                       "64 MiB",
                       m->what, (unsigned long long)m->n_note);
    m->present = memcpy(s->present, m->present, m->n_tensors);
    notes_unref(s->note);
    s->note = m->n_note > 0 ? notes_new(m->n_note) : NULL;
    if (s->note)
        *bulk = s->note->bytes;
    return s->note || m->n_note == 0 ? 0 : err_nomem(err);
}

int
lockstep_on_collect(struct worker_slot *w, const struct frame_head *h,
                    const void *body, struct err *err)
{
    (void)h, (void)body, (void)err;
    w->program->has_trained = true;
    program_check_needs(w);
    lockstep_take_call(w);
    coordinator_settle(w->coordinator);
    return 0;
}

/* ---- the other frames ---------------------------------------------------- */

/* The members have got past what a newcomer fails at, so the run goes on
 * without it. */
static bool
fails_alone(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return (w->lockstep->is_newcomer || !lockstep_is_member(w)) && !w->seat &&
           w->rank != co->lead && lockstep_count_members(co) > 0;
}

/* The members hear of it in their next result. */
static void
choose_other_way(struct coordinator *co, const struct msg_report *m)
{
    struct err err = ERR_INIT;
    char cause[sizeof m->text];

    if (co->c.job->program.mini_batches != PROGRAM_AUTO)
        return;
    co->lockstep->starts_again = true;
    if (m->samples & EBSP_RESULT_NO_CUTS) {
        co->lockstep->avoided |= EBSP_RESULT_NO_CUTS;
        co->lockstep->undoes_cuts = co->lockstep->has_failed_cut = true;
        return;
    }
    if (program_set_split(co->c.job, (uint32_t)co->model->earlier_trainings,
                          &err) != 0) {
        coordinator_fail(co, &err);
        return;
    }
    str_escape(cause, sizeof cause, m->text, strlen(m->text));
    log_line(co->c.log, LOG_NOTE, "run",
             "the workers start again and split calls, because %s; "
             "--mini-batches split does so at once",
             cause);
}

static void
take_report(struct worker_slot *w, const struct msg_report *m)
{
    if (m->kind == EBSP_REPORT_HOPELESS && fails_alone(w)) {
        w->tries = coordinator_faults(w->coordinator)->max_restarts;
        return;
    }
    if (m->kind == EBSP_REPORT_NO_MEMORY && w->lockstep->window.lacks_memory)
        w->has_new_limit = w->lockstep->window.has_new_limit;
    else if (m->kind == EBSP_REPORT_NO_MEMORY)
        lockstep_limit_share(w, m->samples);
    if (m->kind == EBSP_REPORT_BAD_SHARE)
        w->coordinator->lockstep->avoided |=
            (uint32_t)m->samples &
            (EBSP_RESULT_NO_SINGLES | EBSP_RESULT_NO_SLICES |
             EBSP_RESULT_NO_CUTS);
    if (m->kind == EBSP_REPORT_SPLITS)
        choose_other_way(w->coordinator, m);
    if (m->kind == MSG_REPORT_SIGNAL)
        lockstep_note_signal(w, m->samples);
    lockstep_judge_report(w->coordinator, m);
    w->is_too_far |= m->kind == EBSP_REPORT_TOO_FAR && lockstep_is_member(w);
    if (m->kind == EBSP_REPORT_TOO_FAR && lockstep_is_member(w) &&
        w->coordinator->lockstep->avoided)
        w->coordinator->lockstep->starts_again = true;
    program_take_report(w, m);
}

int
lockstep_on_report(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err)
{
    struct msg_report m;

    if (msg_get_report(&m, body, h->body_len, err) != 0)
        return -1;
    take_report(w, &m);
    return 0;
}

/* Unlike a rank of DDP, this worker may leave over what it has chosen. */
static int
on_report(struct worker_slot *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    char text[WIRE_TEXT_CAP];
    struct msg_report m;

    if (msg_get_report(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.kind != EBSP_REPORT_OTHER_CHOICE || w->state == SLOT_STOPPING) {
        take_report(w, &m);
        return 0;
    }
    str_escape(text, sizeof text, m.text, strlen(m.text));
    if (m.samples & EBSP_CHOICE_FORCED)
        coordinator_worker_dismiss(w->coordinator, w, text);
    else
        lockstep_send_away(w, text);
    coordinator_settle(w->coordinator);
    return 0;
}

/* In an outage of all members the lead passes from one to the next while they
 * are cut off.  The first may still go on, unless a successor has written. */
static int
on_journal(struct worker_slot *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    const struct coordinator *co = w->coordinator;
    bool may_lead_again = may_give_state(w) &&
                          co->program->journal.writer == w &&
                          lockstep_count_members(co) == 0;

    return program_take_journal(w, h, body,
                                w->rank == co->lead || may_lead_again, err);
}

/* True if no worker is left, although the training has not come to an end. */
static bool
is_deserted(const struct coordinator *co)
{
    return coordinator_count(co, SLOT_REMAINING) == 0 &&
           !co->lockstep->lacks_saver && co->lockstep->stop.asked_ns == 0;
}

/* A member's program may end without END.  If it is the lead's, the run ends,
 * unless a signal was the cause and other members go on. */
static int
on_bye(struct worker_slot *w, const struct frame_head *h, const void *body,
       struct err *err)
{
    struct coordinator *co = w->coordinator;
    bool is_training = co->state.phase == COORDINATOR_TRAINING;
    bool is_signalled = is_training && lockstep_is_signalled(w);
    bool has_led = is_training && lockstep_is_member(w) && w->rank == co->lead;
    bool had_state = lockstep_is_member(w) || lockstep_may_return(w);
    bool is_last_training = is_training && lockstep_is_between(co) &&
                            lockstep_has_state(w) && w->rank == co->lead;

    if (slot_read_bye(w, h, body, err) != 0)
        return -1;
    if (is_last_training) /* it stays the lead */
        lockstep_on_cut(w);
    else
        lockstep_on_gone(w);
    coordinator_leave_policy(co, w, "its program has ended");
    coordinator_worker_left(co, w);
    if (is_signalled && lockstep_count_members(co) > 0) {
        lockstep_tell_of_signal(w);
    } else if (is_signalled) {
        lockstep_blame_signal(w);
        lockstep_end_run(co);
    } else if (is_last_training) {
        lockstep_end_run(co);
    } else if (has_led) {
        log_warn(co->c.log, "checkpoint",
                 "the program of worker %u has ended abruptly, as with "
                 "os._exit(), and has not given its state",
                 w->rank);
        lockstep_end_run(co);
    } else if (!had_state && is_deserted(co)) {
        coordinator_check_enough(co);
    }
    coordinator_settle(co);
    return 0;
}

/* Pieces may still come when their training has ended, or their worker is
 * removed. */
static bool
may_move_blob(const struct worker_slot *w)
{
    return w->program->has_trained || w->has_sent_ready;
}

const struct slot_frame lockstep_frames[] = {
    {MSG_COLLECT, lockstep_may_call, lockstep_place_note, lockstep_on_collect},
    {MSG_PASSES, lockstep_may_call, NULL, windows_on_passes},
    {MSG_BLOB, may_move_blob, blobs_place, blobs_on_frame},
    {MSG_PIECES, routes_may_send, routes_place_pieces, routes_on_pieces},
    {MSG_RECEIPT, routes_may_send, NULL, routes_on_receipt},
    {MSG_REPEAT, routes_may_send, NULL, routes_on_repeat},
    {MSG_TELL, program_is_accepted, NULL, program_on_tell},
    {MSG_JOURNAL, program_may_use_journal, NULL, on_journal},
    {MSG_REPORT, program_is_accepted, NULL, on_report},
    {MSG_SCRIPT, program_is_joined, NULL, program_on_script},
    {MSG_TRAINER, program_is_joined, NULL, program_on_trainer},
    {MSG_MODEL, program_is_joined, NULL, lockstep_on_model},
    {MSG_READY, program_may_be_ready, NULL, program_on_ready},
    {MSG_BYE, program_may_say_bye, NULL, on_bye},
    {0},
};
