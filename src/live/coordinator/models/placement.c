/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of a run with several models: it has them evaluated and saved,
 * ends them, and ends with the last one. */
#include "base/fs.h"
#include "base/mem.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/models/models.h"

/* Have all models reached this phase? */
static bool
have_reached(const struct coordinator *co, enum coordinator_phase phase)
{
    for (uint32_t m = 0; m < co->models->n; m++)
        if (co->models->model[m]->phase < phase)
            return false;
    return true;
}

/* ---- checkpoints --------------------------------------------------------- */

/* A model that has ended has its last checkpoint already. */
static void
save_all(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->models->n; m++)
        if (co->models->model[m]->phase == COORDINATOR_TRAINING)
            coordinator_save_checkpoint(co->models->model[m], false);
}

static bool
defer(struct coordinator *co, enum snapshot_request what, const char *why)
{
    (void)why;
    if (what == REQUEST_CHECKPOINT)
        save_all(co);
    return what == REQUEST_CHECKPOINT;
}

/* When the checkpoint of one model is due, all are saved. */
static void
start_due(struct coordinator *co)
{
    bool is_due = false;

    for (uint32_t m = 0; m < co->models->n; m++) {
        struct coordinator *model = co->models->model[m];
        double epochs = ledger_epochs(&model->ledger);

        if (model->phase != COORDINATOR_TRAINING)
            continue;
        if (epoch_timer_is_due(&model->eval.timer, epochs))
            coordinator_evaluate(model, false);
        is_due |= epoch_timer_is_due(&model->saved.timer, epochs) &&
                  !checkpoint_writer_is_holding_off(model->writer);
    }
    if (is_due)
        save_all(co);
}

/* The checkpoint of the run is the folder of all models, once each has one. */
static void
count_saved(struct coordinator *co)
{
    bool is_whole = true;
    uint64_t n_failed = 0;

    co->saved.version = 0;
    for (uint32_t m = 0; m < co->models->n; m++) {
        const struct coordinator *model = co->models->model[m];

        is_whole &= model->saved.path != NULL;
        co->saved.version += model->saved.version;
        n_failed += model->saved.n_failed;
        if (checkpoint_writer_is_holding_off(model->writer))
            co->saved.error = model->saved.error;
    }
    co->saved.n_failed = n_failed;
    if (is_whole && !co->saved.path)
        co->saved.path = fs_join(co->c.run, MODELS_FOLDER);
}

/* ---- the end ------------------------------------------------------------- */

void
models_on_news(void *ctx)
{
    struct coordinator *co = ctx;

    count_saved(co);
    coordinator_notify(co);
    if (co->phase == COORDINATOR_TRAINING &&
        have_reached(co, COORDINATOR_ENDING))
        coordinator_begin_ending(co, NULL);
    else if (co->phase == COORDINATOR_ENDING && !co->concluded &&
             have_reached(co, COORDINATOR_OVER))
        coordinator_take_final_params(co);
}

/* An evaluation ends a model that reaches its target, so only a resumed run
 * finds one here. */
static bool
end_if_done(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->models->n; m++) {
        struct coordinator *model = co->models->model[m];
        double target = model->c.job->target_accuracy;

        if (model->phase != COORDINATOR_TRAINING)
            continue;
        if (!central_end_if_done(model) && target > 0 &&
            model->eval.best_accuracy >= target)
            coordinator_begin_ending(model, COORDINATOR_TARGET_REACHED);
    }
    return co->phase != COORDINATOR_TRAINING;
}

/* The run has its end when each model is evaluated and saved. */
static bool
on_ending(struct coordinator *co)
{
    const char *why = co->failure.code ? co->failure.text : co->stopped;

    for (uint32_t m = 0; m < co->models->n; m++) {
        struct coordinator *model = co->models->model[m];

        if (model->phase < COORDINATOR_ENDING)
            model->hasty = co->hasty;
        coordinator_begin_ending(model, why);
    }
    return !have_reached(co, COORDINATOR_OVER);
}

/* After a failure of the run its models have failed, too. */
static void
on_over(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->models->n; m++) {
        struct coordinator *model = co->models->model[m];

        if (model->phase == COORDINATOR_OVER)
            continue;
        if (model->phase == COORDINATOR_TRAINING)
            model->clock.end_ns = co->clock.end_ns;
        model->failure = co->failure;
        model->phase = COORDINATOR_OVER;
    }
}

static void
close_models(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->models->n; m++)
        coordinator_close(co->models->model[m]);
}

/* What differs between models is in the list "models". */
static int
amend_summary(const struct coordinator *co, json_t *v)
{
    static const char *const of_model[] = {
        "batch",     "lr_scaling",    "epochs",        "train_loss",
        "test_loss", "test_accuracy", "best_accuracy", "eval_seconds"};
    json_t *list = json_array();
    bool is_resumed = false;
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(of_model); i++)
        (void)json_object_del(v, of_model[i]);
    for (uint32_t m = 0; m < co->models->n; m++) {
        r |= json_array_append_new(list,
                                   coordinator_describe(co->models->model[m]));
        is_resumed |= co->models->model[m]->c.resume != NULL;
    }
    r |= json_object_set_new(v, "resumed", json_boolean(is_resumed));
    return r | json_object_set_new(v, "models", list);
}

const struct coordinator *
coordinator_get_model(const struct coordinator *co, uint32_t m)
{
    return co->models->model[m];
}

const struct placement_ops models_placement = {
    .open = central_open,
    .close = close_models,
    .end_if_done = end_if_done,
    .start_due = start_due,
    .on_over = on_over,
    .amend_summary = amend_summary,
    .prepare = slot_prepare,
    .on_ready = slot_become_ready,
    .pull = slot_pull,
    .defer = defer,
    .on_ending = on_ending,
};
