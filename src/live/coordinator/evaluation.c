/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluations of a model: starting one, and handling the result. */
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/outcome/setback.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

#define SNAPSHOT_BYTES ((size_t)1 << 30) /* limit for waiting snapshots */

/* The last evaluation of a session ends after its last checkpoint, so only its
 * summary has it. */
void
trained_model_recall_peak(struct trained_model *m)
{
    char *path = fs_join(m->c.dir, "summary.json");
    struct json_doc doc = {0};

    if (m->before.peak.samples)
        m->eval.peak = m->before.peak;
    if (path && json_doc_load(&doc, path, NULL) == 0) {
        struct jcur root = jcur_root(&doc);
        struct score last = SCORE_NONE;

        last.samples =
            (uint64_t)json_integer_value(jcur_key(&root, "samples").v);
        (void)jcur_num_or(&root, "test_accuracy", 0, 1, &last.accuracy, NULL);
        (void)jcur_num_or(&root, "test_loss", -INFINITY, INFINITY, &last.loss,
                          NULL);
        /* The test of a kept model is not one of the evaluations. */
        if (last.samples <= m->samples_before &&
            !json_is_object(jcur_key(&root, "best_model").v))
            setback_update_peak(&m->eval.peak, m->c.data, &last);
    }
    json_doc_release(&doc);
    mem_free(path);
}

void
trained_model_evaluate(struct trained_model *m, bool final)
{
    struct err err = ERR_INIT;
    size_t bytes = m->t->n_floats * sizeof(float);

    if (ASK_OPTIONAL(m->coordinator->placement->defer, m->coordinator,
                     REQUEST_EVALUATION, NULL))
        return;
    if (!final &&
        eval_thread_get_pending(m->eval_thread) * bytes > SNAPSHOT_BYTES) {
        log_warn(m->c.log, "evaluation",
                 "falls behind, the snapshot after %.2f epochs is left out",
                 ledger_epochs(&m->ledger));
        return;
    }
    events_begin(m->c.events, clock_now_ns(), "snapshot");
    events_str(m->c.events, "of", "evaluation");
    events_uint(m->c.events, "version", store_get_version(m->ledger.store));
    events_end(m->c.events);
    if (m->coordinator->placement->evaluate(m, final, &err) != 0)
        m->c.handlers->fail(m, &err);
}

static void
describe_scores(const struct trained_model *m, const struct evaluation *v)
{
    struct events *e = m->c.events;
    double error = evaluation_get_error(m->c.data, v->loss);

    events_num(e, "loss", v->loss);
    events_num(e, "accuracy", v->accuracy);
    if (!isnan(v->worst))
        events_num(e, "worst", v->worst);
    if (!isnan(error))
        events_num(e, "error", error);
}

/* The kept model on the test samples. */
static void
on_tested(struct trained_model *m, const struct eval_thread_result *r)
{
    m->kept.score = r->best;
    m->kept.test = (struct score){r->eval.accuracy, r->eval.loss,
                                  r->best.samples, r->eval.worst};
    events_begin(m->c.events, clock_now_ns(), "best");
    events_uint(m->c.events, "samples", r->best.samples);
    describe_scores(m, &r->eval);
    events_seconds(m->c.events, "took", r->cost_ns);
    events_end(m->c.events);
    log_info(m->c.log, "evaluation",
             "best model: samples=%llu test accuracy=%.4f loss=%.4f",
             (unsigned long long)r->best.samples, r->eval.accuracy,
             r->eval.loss);
}

/* Ends the training if this evaluation was one too many without a better one.
 * Where a short training is faster than its evaluations, it is over already:
 * what it did since then does not count, and the run says the same. */
static void
take_best(struct trained_model *m, const struct eval_thread_result *r)
{
    char why[96];

    if (r->not_kept.code != ERR_OK)
        log_warn(m->c.log, "evaluation", "the best model is not kept: %s",
                 r->not_kept.text);
    m->kept.score = r->best;
    m->kept.patience = r->patience;
    if (!r->is_over)
        return;
    str_printf(why, sizeof why, "after epoch %.4g, no better since epoch %.4g",
               trained_model_epoch_of(m, r->samples),
               trained_model_epoch_of(m, r->patience.best.samples));
    if (m->state->phase == COORDINATOR_TRAINING)
        m->c.handlers->end(m, why);
    else if (!*m->state->stopped)
        str_printf(m->state->stopped, sizeof m->state->stopped, "%s", why);
}

/* The workers' own models come before the run's, which tells their mean. */
static void
eval_event(struct trained_model *m, const struct eval_thread_result *r)
{
    events_begin(m->c.events, clock_now_ns(), "eval");
    events_uint(m->c.events, "samples", r->samples);
    events_seconds(m->c.events, "at", r->taken_ns - m->state->start_ns);
    describe_scores(m, &r->eval);
    events_seconds(m->c.events, "took", r->cost_ns);
    if (trained_model_has_validation(m))
        events_str(m->c.events, "of", "validation");
    if (r->is_own) {
        events_uint(m->c.events, "rank", r->rank);
        m->eval.own.sum += r->eval.accuracy;
        m->eval.own.n++;
    } else if (m->eval.own.n > 0) {
        m->eval.own.accuracy = m->eval.own.sum / m->eval.own.n;
        events_num(m->c.events, "own_accuracy", m->eval.own.accuracy);
        m->eval.own.sum = m->eval.own.n = 0;
    }
    events_end(m->c.events);
}

void
trained_model_take_evaluation(struct trained_model *m,
                              const struct eval_thread_result *r,
                              uint64_t version)
{
    struct score now = {r->eval.accuracy, r->eval.loss, r->samples, NAN};

    setback_update_peak(&m->eval.peak, m->c.data, &now);
    m->eval.accuracy = r->eval.accuracy;
    m->eval.loss = r->eval.loss;
    m->eval.worst = r->eval.worst;
    m->eval.samples = r->samples;
    m->eval.version = version;
    m->eval.best_accuracy = fmax(m->eval.best_accuracy, m->eval.accuracy);
    eval_event(m, r);
    log_info(m->c.log, "evaluation",
             "samples=%llu accuracy=%.4f loss=%.4f took=%.3fs",
             (unsigned long long)r->samples, r->eval.accuracy, r->eval.loss,
             (double)r->cost_ns / (double)NS_PER_S);
    m->c.handlers->on_news(m);
    if (m->state->phase == COORDINATOR_TRAINING &&
        m->c.job->target_accuracy > 0 &&
        m->eval.accuracy >= m->c.job->target_accuracy)
        m->c.handlers->end(m, COORDINATOR_TARGET_REACHED);
}

void
trained_model_on_evaluated(void *ctx, const struct eval_thread_result *r)
{
    struct trained_model *m = ctx;
    uint64_t version = r->params ? r->params->version : 0;

    if (r->params)
        store_unref(r->params);
    /* A result from coordinator_close comes too late. */
    if (m->state->phase == COORDINATOR_OVER)
        return;
    if (r->err.code != ERR_OK) {
        m->c.handlers->fail(m, &r->err);
        return;
    }
    m->eval.ns += r->cost_ns;
    if (!r->params)
        on_tested(m, r);
    else if (r->is_own && !r->is_late)
        eval_event(m, r);
    else if (!r->is_late)
        trained_model_take_evaluation(m, r, version);
    if (m->kept.best && r->params && !r->is_own && !r->is_late)
        take_best(m, r);
    m->c.handlers->check_over(m);
}
