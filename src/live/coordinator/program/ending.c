/* SPDX-License-Identifier: Apache-2.0 */
/* How programs end: early by themselves, or after the run has ended. */
#include "base/clock.h"
#include "live/coordinator/program/program.h"
#include "live/coordinator/waits/waits.h"

#define FINISH_S 30 /* seconds for a program to finish after a user's stop */

#define ENDED "its program has ended"

/* Without a known end, programs finish their loops one after the other. */
static bool
has_known_end(const struct coordinator *co)
{
    return !program_has_own_data(co) && co->c.job->epochs != PROGRAM_ENDLESS;
}

/* A handler of the program gets a signal.  That explains an end of the program
 * until it has trained for a whole epoch since. */
void
program_note_signal(struct worker_slot *w)
{
    w->program->signal_until = w->program->epochs_begun + 2;
}

/* The program has ended without an error while the run trains.  If it is the
 * lead, it has stopped early, and the run has to end, too. */
static void
note_early_end(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (!w->program->has_ended)
        co->program->ends_by_signal =
            w->program->epochs_begun < w->program->signal_until;
    co->program->may_not_return = true;
    if (w->program->place.leads) {
        co->program->lead_has_ended = true;
        co->lacks_saver = false;
    }
    if (w->rank != co->lead || !has_known_end(co))
        return;
    if (co->program->has_local_work && !co->program->lead_has_ended)
        log_warn(co->c.log, "run",
                 "the program has stopped early, so what it has saved is its "
                 "worker's own model; the checkpoint has the run's, see "
                 "`ebsp.load`");
    co->program->lead_has_ended = true;
}

/* NULL: the training is complete. */
static const char *
explain_end(const struct coordinator *co)
{
    if (co->c.job->epochs != PROGRAM_ENDLESS)
        return "the programs have ended before their last epoch";
    return co->program->ends_by_signal
               ? "the programs have ended after a signal"
               : NULL;
}

static void
follow_lead(struct coordinator *co)
{
    if (co->program->lead_has_ended && co->state.phase == COORDINATOR_TRAINING)
        coordinator_begin_ending(
            co, has_known_end(co)
                    ? "the evaluating program has ended before its last epoch"
                    : explain_end(co));
}

int
program_on_bye(struct worker_slot *w, const struct frame_head *h,
               const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;

    if (slot_read_bye(w, h, body, err) != 0)
        return -1;
    if (co->state.phase == COORDINATOR_TRAINING && w->state != SLOT_STOPPING) {
        note_early_end(w);
        slot_detach(w);
        program_forget(w);
        coordinator_leave_policy(co, w, ENDED);
    }
    coordinator_worker_left(co, w);
    follow_lead(co);
    coordinator_settle(co);
    return 0;
}

/* The worker stays at first.  When all programs stop early at the same place,
 * the lead is often the last of them, and the run's model needs the others. */
void
program_on_ended(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    note_early_end(w);
    w->program->is_finished = w->program->has_ended = true;
    program_take_back(w);
    program_withdraw(w, ENDED);
    follow_lead(co);
}

/* The lead has not stopped with a program if it pushes more often than its
 * current step and the mini-batches that it had read ahead explain.  That
 * worker then has to go, because its aging model would stay in the mean. */
void
program_dismiss_ended(const struct worker_slot *lead)
{
    struct coordinator *co = lead->coordinator;

    if (!has_known_end(co) || co->state.phase != COORDINATOR_TRAINING)
        return;
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        if (!w->program->has_ended ||
            w->program->outlived++ <= lead->program->ahead)
            continue;
        program_forget(w);
        slot_stop(w);
        coordinator_leave_policy(co, w, ENDED);
    }
}

/* Without a known end, the run cannot tell that the lead was in its last
 * evaluation.  Its successor will save if it takes a step, gets the final
 * parameters, or says that it evaluates. */
void
program_on_lost(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (w->rank == co->lead && w->program->has_trained &&
        !w->program->has_ended)
        co->lacks_saver = true;
    program_forget(w);
}

/* The policy may still collect the work of a finished program.  Among peers the
 * end then waits for a snapshot. */
bool
program_end_if_done(struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        if (slot_is(w, SLOT_IN_RUN) &&
            (!w->program->is_finished || w->state == SLOT_READY))
            return false;
    }
    if (co->model->ledger.has_peers && !policy_host_is_drained(co->host))
        return false;
    coordinator_begin_ending(co, explain_end(co));
    return co->state.phase != COORDINATOR_TRAINING;
}

/* The last checkpoint may have taken long since the user has asked. */
static bool
has_outstayed_stop(const struct worker_slot *w, int64_t now)
{
    const struct coordinator *co = w->coordinator;
    int64_t asked = co->clock.stop_asked_ns, ended = co->clock.ending_since_ns;

    return deadline_get_elapsed(co, asked > ended ? asked : ended, now) >
               FINISH_S * NS_PER_S &&
           !waits_is_saving(w, now);
}

/* After the training a program tests and saves, for as long as it likes unless
 * a user has asked for the end. */
void
program_check_finishing(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;
    int64_t asked = co->clock.stop_asked_ns;

    program_answer_totals(co); /* an ending run is no longer settled */
    if (co->state.hasty) {
        slot_stop(w);
    } else if (asked && has_outstayed_stop(w, now)) {
        log_warn(co->c.log, "run",
                 "worker %u (%s): its program is ended: it still runs %d s "
                 "after the stop",
                 w->rank, w->host, FINISH_S);
        slot_stop(w);
    } else if (w->conn && !deadline_is_silent(co, w, now)) {
        if (!asked)
            stalls_check_finishing(w, now);
        if (w->program->is_working)
            (void)deadline_is_stuck(co, w, now);
    }
}

/* Can the loss of a host have ended this worker?  That may be its own host, or
 * one with a parameter server. */
static bool
may_have_lost_host(const struct worker_slot *w, enum err_code code)
{
    const struct coordinator_config *c = &w->coordinator->c;

    return (code == ERR_WORKERS || code == ERR_SYS) && !w->seat &&
           (c->servers > 0 || !c->starter->is_here(c->starter_ctx, w->rank));
}

/* A program that fails after the training may not have saved its model. */
void
program_on_exit(struct worker_slot *w, enum err_code code, const char *how)
{
    struct coordinator *co = w->coordinator;
    struct err err = {.code = ERR_FAIL};

    if (!w->may_finish || w->has_bye)
        return;
    co->lacks_saver |= w->rank == co->lead;
    if (w->rank == co->lead && !co->program->lead_has_ended &&
        may_have_lost_host(w, code))
        coordinator_note_setback(
            co, (struct coordinator_setback){.kind = SETBACK_SAVER});
    slot_describe(w, how, err.text, sizeof err.text);
    if (code == ERR_FAIL || w->rank == co->lead)
        coordinator_remember_failure(co, &err);
    else
        log_warn(co->c.log, "run", "after the training: %s", err.text);
}
