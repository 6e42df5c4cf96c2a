/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluations of a live run: starting one, and handling the result. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

#define SNAPSHOT_BYTES ((size_t)1 << 30) /* limit for waiting snapshots */

void
coordinator_evaluate(struct coordinator *co, bool final)
{
    struct err err = ERR_INIT;
    size_t bytes = co->t->n_floats * sizeof(float);

    if (ASK_OPTIONAL(co->placement->defer, co, REQUEST_EVALUATION, NULL))
        return;
    if (!final &&
        eval_thread_get_pending(co->eval_thread) * bytes > SNAPSHOT_BYTES) {
        log_warn(co->c.log, "evaluation",
                 "falls behind, the snapshot after %.2f epochs is left out",
                 ledger_epochs(&co->ledger));
        return;
    }
    events_begin(co->c.events, clock_now_ns(), "snapshot");
    events_str(co->c.events, "of", "evaluation");
    events_uint(co->c.events, "version", store_get_version(co->ledger.store));
    events_end(co->c.events);
    if (co->placement->evaluate(co, final, &err) != 0)
        coordinator_fail(co, &err);
}

static void
describe_accuracy(struct events *e, const struct evaluation *v)
{
    events_num(e, "accuracy", v->accuracy);
    if (!isnan(v->worst))
        events_num(e, "worst", v->worst);
}

/* The kept model on the test samples. */
static void
on_tested(struct coordinator *co, const struct eval_thread_result *r)
{
    co->kept.score = r->best;
    co->kept.test = (struct score){r->eval.accuracy, r->eval.loss,
                                   r->best.samples, r->eval.worst};
    events_begin(co->c.events, clock_now_ns(), "best");
    events_uint(co->c.events, "samples", r->best.samples);
    events_num(co->c.events, "loss", r->eval.loss);
    describe_accuracy(co->c.events, &r->eval);
    events_seconds(co->c.events, "took", r->cost_ns);
    events_end(co->c.events);
    log_info(co->c.log, "evaluation",
             "best model: samples=%llu test accuracy=%.4f loss=%.4f",
             (unsigned long long)r->best.samples, r->eval.accuracy,
             r->eval.loss);
}

/* Ends the run if this evaluation was one too many without a better one.  Where
 * a short training is faster than its evaluations, it is over already: what it
 * did since then does not count, and the run says the same. */
static void
take_best(struct coordinator *co, const struct eval_thread_result *r)
{
    char why[96];

    if (r->not_kept.code != ERR_OK)
        log_warn(co->c.log, "evaluation", "the best model is not kept: %s",
                 r->not_kept.text);
    co->kept.score = r->best;
    co->kept.patience = r->patience;
    if (!r->is_over)
        return;
    str_printf(why, sizeof why, "after epoch %.4g, no better since epoch %.4g",
               coordinator_epoch_of(co, r->samples),
               coordinator_epoch_of(co, r->patience.best.samples));
    if (co->phase == COORDINATOR_TRAINING)
        coordinator_begin_ending(co, why);
    else if (!*co->stopped)
        str_printf(co->stopped, sizeof co->stopped, "%s", why);
}

/* The workers' own models come before the run's, which tells their mean. */
static void
eval_event(struct coordinator *co, const struct eval_thread_result *r)
{
    events_begin(co->c.events, clock_now_ns(), "eval");
    events_uint(co->c.events, "samples", r->samples);
    events_seconds(co->c.events, "at", r->taken_ns - co->clock.start_ns);
    events_num(co->c.events, "loss", r->eval.loss);
    describe_accuracy(co->c.events, &r->eval);
    events_seconds(co->c.events, "took", r->cost_ns);
    if (coordinator_has_validation(co))
        events_str(co->c.events, "of", "validation");
    if (r->is_own) {
        events_uint(co->c.events, "rank", r->rank);
        co->eval.own.sum += r->eval.accuracy;
        co->eval.own.n++;
    } else if (co->eval.own.n > 0) {
        co->eval.own.accuracy = co->eval.own.sum / co->eval.own.n;
        events_num(co->c.events, "own_accuracy", co->eval.own.accuracy);
        co->eval.own.sum = co->eval.own.n = 0;
    }
    events_end(co->c.events);
}

void
coordinator_take_evaluation(struct coordinator *co,
                            const struct eval_thread_result *r,
                            uint64_t version)
{
    co->eval.accuracy = r->eval.accuracy;
    co->eval.loss = r->eval.loss;
    co->eval.worst = r->eval.worst;
    co->eval.samples = r->samples;
    co->eval.version = version;
    co->eval.best_accuracy = fmax(co->eval.best_accuracy, co->eval.accuracy);
    eval_event(co, r);
    log_info(co->c.log, "evaluation",
             "samples=%llu accuracy=%.4f loss=%.4f took=%.3fs",
             (unsigned long long)r->samples, r->eval.accuracy, r->eval.loss,
             (double)r->cost_ns / (double)NS_PER_S);
    coordinator_notify(co);
    if (co->phase == COORDINATOR_TRAINING && co->c.job->target_accuracy > 0 &&
        co->eval.accuracy >= co->c.job->target_accuracy)
        coordinator_begin_ending(co, COORDINATOR_TARGET_REACHED);
}

void
coordinator_on_evaluated(void *ctx, const struct eval_thread_result *r)
{
    struct coordinator *co = ctx;
    uint64_t version = r->params ? r->params->version : 0;

    if (r->params)
        store_unref(r->params);
    if (co->phase == COORDINATOR_OVER) /* from coordinator_close: too late */
        return;
    if (r->err.code != ERR_OK) {
        coordinator_fail(co, &r->err);
        return;
    }
    co->eval.ns += r->cost_ns;
    if (!r->params)
        on_tested(co, r);
    else if (r->is_own && !r->is_late)
        eval_event(co, r);
    else if (!r->is_late)
        coordinator_take_evaluation(co, r, version);
    if (co->kept.best && r->params && !r->is_own && !r->is_late)
        take_best(co, r);
    coordinator_check_over(co);
}
