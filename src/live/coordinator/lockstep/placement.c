/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which programs hold the parameters.  A checkpoint or an
 * early end has to wait until they are between two steps and give their state.
 */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/routes/survey.h"

/* How long an early end waits for that, and how long if a program evaluates. */
#define STOP_NS      clock_limit(120 * NS_PER_S)
#define STOP_AWAY_NS clock_limit(900 * NS_PER_S)

/* ---- the end ------------------------------------------------------------- */

void
lockstep_end_run(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;

    l->stop.is_due = true;
    coordinator_begin_ending(co, *l->stop.why ? l->stop.why : NULL);
}

static bool
has_script_ended_well(const struct coordinator *co)
{
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;

    return lockstep_is_member(&co->slot[co->lead]) &&
           lead->call.kind == EBSP_COLLECT_END &&
           !co->lockstep->stop.asked_ns && !*co->lockstep->stop.why &&
           !co->lockstep->lacks_saver;
}

/* The lead gives its state with the last call, if it gets that far. */
void
lockstep_on_ending(struct coordinator *co)
{
    const struct trained_model *m = co->model;
    char unsaved[WIRE_TEXT_CAP];

    windows_end(co);
    lockstep_conclude(co);
    saving_give_up(co, "the run ends");
    saving_end_pause(co);
    if (m->has_params || trained_model_count_unsaved(m) == 0 ||
        co->setback.kind == SETBACK_STEPS)
        return;
    if (has_script_ended_well(co))
        log_warn(co->c.log, "checkpoint",
                 "the run ends without a new checkpoint, so the trained model "
                 "is only in the files that the script has saved");
    else if (!checkpoint_writer_is_busy(m->writer))
        log_warn(co->c.log, "checkpoint",
                 "the run ends without a new checkpoint: %s are lost",
                 trained_model_describe_unsaved(m, unsaved, sizeof unsaved));
    else if (m->ledger.samples > m->saved.taken.samples)
        log_warn(
            co->c.log, "checkpoint",
            "%llu samples since the checkpoint that is being written are lost",
            (unsigned long long)(m->ledger.samples - m->saved.taken.samples));
}

/* Between two trainings the checkpoint of the earlier one may still travel. */
static bool
can_get_state(const struct coordinator *co)
{
    return lockstep_count_members(co) > 0 || lockstep_awaits_return(co) ||
           (lockstep_is_between(co) && co->lockstep->state.snapshot);
}

/* A failure that spoils the model ends the run at once, and does not come here.
 * After any other the members finish their step, which needs the policy. */
static bool
is_worth_saving(const struct coordinator *co)
{
    enum err_code failure = co->state.failure.code;

    return failure == ERR_OK ||
           (failure != ERR_POLICY && lockstep_count_members(co) > 0 &&
            trained_model_count_unsaved(co->model) > 0);
}

static bool
awaits_state(const struct coordinator *co)
{
    if (saving_has_orphan(co) && co->state.failure.code != ERR_POLICY)
        return true;
    return !co->lockstep->stop.is_due && is_worth_saving(co) &&
           can_get_state(co);
}

static bool
defer_stop(struct coordinator *co, const char *why)
{
    struct run_lockstep *l = co->lockstep;

    if (co->state.phase != COORDINATOR_TRAINING || !awaits_state(co))
        return false;
    if (l->stop.asked_ns == 0) {
        l->stop.asked_ns = clock_now_ns();
        if (why != l->stop.why)
            str_printf(l->stop.why, sizeof l->stop.why, "%s", why ? why : "");
    }
    return true;
}

bool
lockstep_defer(struct coordinator *co, enum snapshot_request what,
               const char *why)
{
    struct run_lockstep *l = co->lockstep;

    if (what == REQUEST_STOP)
        return defer_stop(co, why);
    l->state.wants_checkpoint = !l->state.saved;
    return l->state.wants_checkpoint;
}

/* An evaluation comes to an end, and so does the transfer of a state.  The step
 * that follows either gets the usual time, and so does a sum that was overdue
 * and is made again. */
static void
extend_stop(struct coordinator *co, int64_t now)
{
    const struct worker_slot *lead = &co->slot[co->lead];
    const struct routes_wait *sum = &co->lockstep->routes.wait;
    bool is_away = stalls_is_away(lead) &&
                   now - co->clock.stop_waits_ns < STOP_AWAY_NS - STOP_NS;

    if (blobs_are_moving(co) || is_away)
        co->lockstep->stop.asked_ns = now;
    else if (sum->trusts_none && sum->round_ns > co->lockstep->stop.asked_ns)
        co->lockstep->stop.asked_ns = sum->round_ns;
}

static bool
is_stop_overdue(struct coordinator *co)
{
    int64_t now = clock_now_ns();

    if (co->lockstep->stop.asked_ns == 0)
        return false;
    extend_stop(co, now);
    return !can_get_state(co) ||
           deadline_get_elapsed(co, co->lockstep->stop.asked_ns, now) > STOP_NS;
}

bool
lockstep_end_if_done(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (!is_stop_overdue(co) && coordinator_count(co, SLOT_REMAINING) > 0)
        return false;
    if (co->lockstep->lacks_saver && co->lockstep->stop.asked_ns == 0) {
        err_set(&err, ERR_WORKERS,
                "the program that evaluates and saves was lost after the last "
                "step: %s",
                co->first_loss.text);
        coordinator_remember_failure(co, &err);
    }
    lockstep_end_run(co);
    return true;
}

/* The members go on to the end of their programs, and so do the workers that
 * have got the final state.  The others get STOP. */
void
lockstep_let_finish(struct coordinator *co)
{
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        bool has_model = lockstep_is_member(w) || w->state == SLOT_STOPPING;

        if (!w->conn ||
            !(has_model || (w->has_sent_ready && !lockstep_is_between(co))))
            continue;
        slot_set_state(w, SLOT_STOPPING);
        w->may_finish = has_model;
        if (has_model && w->lockstep->has_called)
            lockstep_answer(w, EBSP_RESULT_OVER);
    }
}

/* ---- the table ----------------------------------------------------------- */

/* The worker becomes ready for the policy only when it is admitted. */
void
lockstep_on_ready(struct worker_slot *w)
{
    conn_set_limits(w->conn, FRAME_MAX_BODY, FRAME_MAX_BULK);
}

static const struct slot_frame frames[] = {
    SURVEY_FRAMES,
    {0},
};

static bool
has_routes(const struct coordinator *co)
{
    (void)co;
    return true;
}

static void
on_tick(struct coordinator *co, int64_t now_ns)
{
    if (co->survey && co->state.phase == COORDINATOR_TRAINING)
        routes_name_silent(co, now_ns);
    survey_on_tick(co, now_ns);
    blobs_on_tick(co, now_ns);
}

/* The samples of a stream tell no epoch, so the lead's passes over its loader
 * stand for them.  A resumed run learns their number from its first step. */
void
lockstep_start_due(struct coordinator *co)
{
    struct trained_model *m = co->model;
    struct run_lockstep *l = co->lockstep;
    double passes = (double)l->last_step.epoch;

    if (ledger_get_per_epoch(&m->ledger) > 0) {
        central_start_due(co);
    } else if (l->counts_passes) {
        trained_model_start_due(m, passes);
    } else if (m->ledger.samples > m->samples_before) {
        epoch_timer_start(&m->saved.timer, co->c.job->checkpoint_every, passes);
        l->counts_passes = true;
    }
}

const struct placement_ops programs_placement = {
    SURVEY_OPS,
    .open = central_open,
    .advance = lockstep_advance,
    .on_tick = on_tick,
    .start_due = lockstep_start_due,

    .prepare = slot_prepare,
    .on_ready = lockstep_on_ready,
    .frames = frames,

    .is_bypassed = true,
    .makes_sums = true,
    .has_routes = has_routes,
    .get_routes = routes_get_summary,
    .find_bottleneck = routes_find_bottleneck,

    .defer = lockstep_defer,
    .save = lockstep_save,
    .on_ending = lockstep_hash_final_state,
};
