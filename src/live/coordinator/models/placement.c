/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of a run with several models: it has them evaluated and saved,
 * ends them, and ends with the last one. */
#include "base/clock.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/models/models.h"

/* ---- the end of the run -------------------------------------------------- */

/* Have all models reached this phase? */
static bool
have_reached(const struct coordinator *co, enum coordinator_phase phase)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        if (co->model[m].state->phase < phase)
            return false;
    return true;
}

/* All models are evaluated and saved. */
static void
conclude(struct coordinator *co)
{
    struct events *e = co->c.events;

    training_state_begin_end_event(&co->state, e, clock_now_ns());
    events_uint(e, "samples", coordinator_count_samples(co));
    events_uint(e, "updates", coordinator_count_updates(co));
    events_hex(e, "params_hash", coordinator_hash_params(co));
    events_end(e);
    co->state.concluded = true;
    coordinator_notify(co);
    coordinator_check_over(co);
}

/* ---- what a model asks of the run ---------------------------------------- */

static void
on_news(struct trained_model *m)
{
    struct coordinator *co = m->coordinator;

    coordinator_notify(co);
    if (co->state.phase == COORDINATOR_TRAINING &&
        have_reached(co, COORDINATOR_ENDING))
        coordinator_begin_ending(co, NULL);
    else if (co->state.phase == COORDINATOR_ENDING && !co->state.concluded &&
             have_reached(co, COORDINATOR_OVER))
        conclude(co);
}

static void
end_model(struct trained_model *m, const char *why)
{
    if (m->state->phase >= COORDINATOR_ENDING)
        return;
    training_state_begin_ending(m->state, why);
    ledger_end(&m->ledger);
    trained_model_end_training(m, m->state->end_ns);
    log_info(m->c.log, "run", "ending: %s", why ? why : "all epochs done");
    trained_model_conclude(m);
}

static void
check_over(struct trained_model *m)
{
    if (m->state->phase != COORDINATOR_ENDING || !m->state->concluded ||
        trained_model_is_busy(m))
        return;
    m->state->phase = COORDINATOR_OVER;
    on_news(m);
}

static void
fail(struct trained_model *m, const struct err *why)
{
    struct err named = *why;

    err_wrap(&named, "model %s", m->c.job->name);
    coordinator_fail(m->coordinator, &named);
}

const struct trained_model_handlers models_handlers = {
    .on_news = on_news,
    .end = end_model,
    .check_over = check_over,
    .fail = fail,
};

/* ---- the table ----------------------------------------------------------- */

/* When the checkpoint of one model is due, all are saved. */
static void
start_due(struct coordinator *co)
{
    bool is_due = false;

    for (struct trained_model *m = co->model; m < co->model + co->n_models;
         m++) {
        double epochs = ledger_epochs(&m->ledger);

        if (m->state->phase != COORDINATOR_TRAINING)
            continue;
        if (epoch_timer_is_due(&m->eval.timer, epochs))
            trained_model_evaluate(m, false);
        is_due |= epoch_timer_is_due(&m->saved.timer, epochs) &&
                  !checkpoint_writer_is_holding_off(m->writer);
    }
    if (is_due)
        coordinator_save_checkpoints(co);
}

/* An evaluation ends a model that reaches its target, so only a resumed run
 * finds one here. */
static bool
end_if_done(struct coordinator *co)
{
    for (struct trained_model *m = co->model; m < co->model + co->n_models;
         m++) {
        double target = m->c.job->target_accuracy;

        if (m->state->phase != COORDINATOR_TRAINING)
            continue;
        if (ledger_is_done(&m->ledger))
            end_model(m, NULL);
        else if (target > 0 && m->eval.best_accuracy >= target)
            end_model(m, COORDINATOR_TARGET_REACHED);
    }
    return co->state.phase != COORDINATOR_TRAINING;
}

/* At least one model has yet to write its last checkpoint, so on_news concludes
 * the run later. */
static bool
on_ending(struct coordinator *co)
{
    const struct training_state *s = &co->state;

    for (struct trained_model *m = co->model; m < co->model + co->n_models;
         m++) {
        if (m->state->phase < COORDINATOR_ENDING)
            m->state->hasty = s->hasty;
        end_model(m, s->failure.code ? s->failure.text : s->stopped);
    }
    return true;
}

/* After a failure of the run its models have failed, too. */
static void
on_over(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->n_models; m++) {
        struct training_state *s = co->model[m].state;

        if (s->phase == COORDINATOR_OVER)
            continue;
        if (s->phase == COORDINATOR_TRAINING)
            s->end_ns = co->state.end_ns;
        s->failure = co->state.failure;
        s->phase = COORDINATOR_OVER;
    }
}

const struct placement_ops models_placement = {
    .open = central_open,
    .end_if_done = end_if_done,
    .start_due = start_due,
    .on_over = on_over,

    .prepare = slot_prepare,
    .on_ready = slot_become_ready,

    .pull = slot_pull,

    .evaluate = central_evaluate,
    .save = central_save,
    .on_ending = on_ending,
};
