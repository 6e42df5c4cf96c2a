/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/trained_model.h"

#include "base/mem.h"
#include "core/ledger/recalibration.h"
#include "live/coordinator/coordinator_impl.h"
#include "nn/tensors.h"

#include <math.h>
#include <stdarg.h>

/* Published vectors besides one for each worker: the newest one and those being
 * evaluated or saved. */
#define SPARE_SLOTS 4

/* ---- life ---------------------------------------------------------------- */

void
trained_model_init(struct trained_model *m, struct coordinator *co,
                   const struct trained_model_config *c,
                   struct training_state *state)
{
    m->coordinator = co;
    m->c = *c;
    m->state = state;
    m->t = job_get_segments(c->job);
    m->eval.accuracy = m->eval.best_accuracy = m->eval.loss = NAN;
    m->eval.own.accuracy = m->eval.worst = NAN;
    m->eval.peak = m->kept.score = m->kept.test = SCORE_NONE;
}

int
trained_model_load(struct trained_model *m, bool share, int reserved_fd,
                   struct err *err)
{
    const struct job *job = m->c.job;
    struct store_options store = {
        .n_slots = share ? m->coordinator->n_slots + SPARE_SLOTS : 0,
        .reserved = reserved_fd >= 0 ? &reserved_fd : NULL,
        .threads = store_choose_threads(m->t->n_floats),
        .is_remote = m->coordinator->placement->is_bypassed,
    };

    if (ledger_init(&m->ledger, job, m->c.data, &store, err) != 0)
        return -1;
    m->ledger.suspicion.log = m->c.log;
    if (share && store_get_fd(m->ledger.store) < 0) {
        m->coordinator->c.share = false;
        log_warn(m->c.log, "run",
                 "no shared memory for the parameters, see \"ulimit -f\"; "
                 "workers here use connections");
    }
    /* In these cases the checkpoint may have another training's tensors. */
    if (!m->c.resume || m->earlier_trainings > 0 ||
        m->before.earlier_trainings > 0)
        return ledger_init_from(&m->ledger, err);
    if (checkpoint_load(m->c.resume, job, m->ledger.store, m->ledger.assign,
                        &m->before, err) != 0)
        return err_wrap(err, "resume");
    /* Older checkpoints have the accuracy 0 for data without classes. */
    if (!m->c.data || m->c.data->n_classes > 0)
        m->eval.best_accuracy = m->before.best_accuracy;
    m->ledger.samples = m->before.samples;
    m->ledger.steps = m->before.steps;
    m->ledger.scaling.cancels = m->before.cancels_weights;
    m->samples_before = ledger_get_samples(&m->ledger);
    trained_model_recall_peak(m);
    m->has_params = true;
    return 0;
}

int
trained_model_open_writer(struct trained_model *m, struct err *err)
{
    const struct trained_model_config *c = &m->c;
    struct checkpoint_writer *writer =
        checkpoint_writer_new(m->coordinator->loop, c->dir, c->job,
                              c->data ? c->data->encoding : NULL, c->resume,
                              &trained_model_writer_handlers, m, err);

    if (!writer)
        return -1;
    checkpoint_writer_close(m->writer);
    m->writer = writer;
    return 0;
}

int
trained_model_open(struct trained_model *m, struct err *err)
{
    double epochs = ledger_epochs(&m->ledger);

    epoch_timer_start(&m->eval.timer, m->c.job->eval_every, epochs);
    epoch_timer_start(&m->saved.timer, m->c.job->checkpoint_every, epochs);
    m->saved.clock.wanted = 60 * m->c.job->checkpoint_minutes;
    return trained_model_open_writer(m, err);
}

void
trained_model_close(struct trained_model *m)
{
    eval_thread_close(m->eval_thread);
    m->eval_thread = NULL;
    best_free(m->kept.best);
    m->kept.best = NULL;
    checkpoint_writer_close(m->writer);
}

void
trained_model_release(struct trained_model *m)
{
    ledger_release(&m->ledger);
    mem_free(m->saved.path);
}

/* ---- training ------------------------------------------------------------ */

int
trained_model_save_start(const struct trained_model *m, const char *path,
                         struct err *err)
{
    const json_t *encoding = m->c.data ? m->c.data->encoding : NULL;
    struct buf text = BUF_INIT(JSON_MAX_BYTES * 2);
    int r = encoding ? json_dump(encoding, 0, &text, err) : 0;
    const struct tensors_meta meta[] = {{"format", "pt"},
                                        {"ebsp_data", text.data}};

    if (r == 0)
        r = tensors_save(path, m->t, store_peek(m->ledger.store), meta,
                         encoding ? 2 : 1, err);
    buf_release(&text);
    return r;
}

double
trained_model_epoch_of(const struct trained_model *m, uint64_t samples)
{
    uint64_t per_epoch = ledger_get_per_epoch(&m->ledger);

    return per_epoch ? (double)samples / (double)per_epoch : 0;
}

void
trained_model_start_due(struct trained_model *m, double epochs)
{
    if (epoch_timer_is_due(&m->eval.timer, epochs))
        trained_model_evaluate(m, false);
    /* After a failure the writer asks for the next checkpoint itself. */
    if (epoch_timer_is_due(&m->saved.timer, epochs) &&
        !checkpoint_writer_is_holding_off(m->writer))
        trained_model_save_checkpoint(m, false);
}

/* ---- the end ------------------------------------------------------------- */

/* A failure is no reason to lose the trained parameters. */
static void
recalibrate(struct trained_model *m)
{
    struct recalibration r = {
        .job = m->c.job, .data = m->c.data, .augment = m->c.augment};
    struct err err = ERR_INIT;

    m->is_recalibrated = recalibration_apply(&r, m->ledger.store, &err) == 0;
    if (!m->is_recalibrated)
        log_warn(m->c.log, "run", "not recalibrated: %s", err.text);
    recalibration_release(&r);
}

void
trained_model_end_training(struct trained_model *m, int64_t at_ns)
{
    if (m->c.job->recalibrate > 0 && !m->state->hasty)
        recalibrate(m);
    shared_warn_if_unused(m);
    training_state_begin_end_event(m->state, m->c.events, at_ns);
    CALL_OPTIONAL(m->coordinator->placement->describe_loss, m->coordinator,
                  NULL);
    events_uint(m->c.events, "samples",
                ledger_get_samples(&m->ledger) -
                    batch_list_get_samples(&m->ledger.unsaved));
    events_uint(m->c.events, "updates", store_get_version(m->ledger.store));
    if (m->is_recalibrated)
        events_int(m->c.events, "recalibrated", 1);
    events_hex(m->c.events, "params_hash", ledger_params_hash(&m->ledger));
    events_end(m->c.events);
}

void
trained_model_conclude(struct trained_model *m)
{
    struct err err = ERR_INIT;

    m->state->concluded = true;
    store_discard(m->ledger.store);
    if (ledger_undo(&m->ledger, &err) != 0)
        m->c.handlers->fail(m, &err);
    if (!m->state->hasty && m->eval_thread)
        trained_model_evaluate(m, true);
    if (!m->state->hasty && m->kept.best &&
        eval_thread_test_best(m->eval_thread, &err) != 0)
        m->c.handlers->fail(m, &err);
    m->c.handlers->on_news(m);
    if (m->state->phase == COORDINATOR_ENDING && m->has_params)
        trained_model_save_checkpoint(m, true);
    m->c.handlers->check_over(m);
}

/* After an interruption the evaluations do not count. */
bool
trained_model_is_busy(const struct trained_model *m)
{
    return checkpoint_writer_is_busy(m->writer) ||
           (!m->state->hasty && m->eval_thread &&
            eval_thread_get_pending(m->eval_thread) > 0);
}

void
trained_model_failf(struct trained_model *m, enum err_code code,
                    const char *fmt, ...)
{
    struct err err = ERR_INIT;
    va_list ap;

    va_start(ap, fmt);
    err_vset(&err, code, fmt, ap);
    va_end(ap);
    m->c.handlers->fail(m, &err);
}

/* ---- the only model of a run --------------------------------------------- */

static void
notify_run(struct trained_model *m)
{
    coordinator_notify(m->coordinator);
}

static void
end_run(struct trained_model *m, const char *why)
{
    coordinator_begin_ending(m->coordinator, why);
}

static void
check_run_over(struct trained_model *m)
{
    coordinator_check_over(m->coordinator);
}

/* Programs may finish and save even if the last checkpoint has failed. */
static void
fail_run(struct trained_model *m, const struct err *why)
{
    if (m->c.job->program.argv && m->state->concluded)
        coordinator_remember_failure(m->coordinator, why);
    else
        coordinator_fail(m->coordinator, why);
}

void
trained_model_init_only(struct coordinator *co)
{
    static const struct trained_model_handlers handlers = {
        .on_news = notify_run,
        .end = end_run,
        .check_over = check_run_over,
        .fail = fail_run};
    const struct trained_model_config c = {.job = co->c.job,
                                           .data = co->c.data,
                                           .augment = co->c.augment,
                                           .dir = co->c.run,
                                           .resume = co->c.resume,
                                           .events = co->c.events,
                                           .log = co->c.log,
                                           .handlers = &handlers};

    trained_model_init(co->model, co, &c, &co->state);
}
