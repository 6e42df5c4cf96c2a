/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a run, successful or not, and its evaluations. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "coordinator/coordinator_impl.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>

#define SNAPSHOT_BYTES ((size_t)1 << 30) /* limit for waiting snapshots */

void
coordinator_notify(struct coordinator *co)
{
    if (co->news)
        co->news(co->news_ctx);
}

static void
over(struct coordinator *co)
{
    if (co->phase == COORDINATOR_OVER)
        return;
    co->phase = COORDINATOR_OVER;
    uv_timer_stop(&co->tick);
    uv_timer_stop(&co->timer);
    coordinator_notify(co);
    uv_stop(co->loop);
}

void
coordinator_remember_failure(struct coordinator *co, const struct err *why)
{
    if (co->failure.code != ERR_OK)
        return;
    co->failure = *why;
    log_line(co->c.log, LOG_DEBUG, "server", "failed: %s", why->text);
    events_begin(co->c.events, clock_now_ns(), "failure");
    events_int(co->c.events, "code", why->code);
    events_str(co->c.events, "text", why->text);
    events_end(co->c.events);
}

void
coordinator_give_up(struct coordinator *co, const struct err *why)
{
    param_servers_settle(co->servers);
    if (co->phase != COORDINATOR_TRAINING) {
        coordinator_fail(co, why);
        return;
    }
    coordinator_remember_failure(co, why);
    co->hasty = true;
    co->peering.is_granting |=
        why->code == ERR_POLICY; /* it names no snapshot */
    coordinator_begin_ending(co, why->text);
}

void
coordinator_fail(struct coordinator *co, const struct err *why)
{
    param_servers_settle(co->servers);
    /* The policy failed; the parameters trained under it are sound. */
    if (why->code == ERR_POLICY && co->phase == COORDINATOR_TRAINING) {
        coordinator_give_up(co, why);
        return;
    }
    coordinator_remember_failure(co, why);
    if (co->phase == COORDINATOR_TRAINING)
        co->clock.end_ns = clock_now_ns();
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].conn)
            conn_close(co->slot[i].conn, false);
    over(co);
}

int
coordinator_failf(struct coordinator *co, enum err_code code, const char *fmt,
                  ...)
{
    struct err err = ERR_INIT;
    va_list ap;

    va_start(ap, fmt);
    err_vset(&err, code, fmt, ap);
    va_end(ap);
    coordinator_fail(co, &err);
    return -1;
}

/* Ends the run when all workers are gone, the last checkpoint is written and,
 * unless the run was interrupted, every snapshot is evaluated. */
void
coordinator_check_over(struct coordinator *co)
{
    if (co->phase != COORDINATOR_ENDING || !co->concluded ||
        checkpoint_writer_is_busy(co->writer) ||
        (!co->hasty && co->eval_thread &&
         eval_thread_get_pending(co->eval_thread) > 0))
        return;
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].state != SLOT_ABSENT)
            return;
    over(co);
}

void
coordinator_submit_snapshot(struct coordinator *co, bool final)
{
    struct err err = ERR_INIT;
    size_t bytes = co->t->n_floats * sizeof(float);
    struct params *p;

    if (peering_defer(co, WISH_EVALUATION, NULL))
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
    if (store_is_remote(co->ledger.store)) {
        if (remote_store_evaluate(co, clock_now_ns(), &err) != 0)
            coordinator_fail(co, &err);
        return;
    }
    p = store_ref(co->ledger.store);
    if (peering_evaluate(co, final, &err) != 0 ||
        eval_thread_submit(co->eval_thread, p,
                           assign_get_done(co->ledger.assign), clock_now_ns(),
                           &err) != 0) {
        store_unref(p);
        coordinator_fail(co, &err);
    }
}

/* at_ns: when the final parameters were known. */
static void
end_event(struct coordinator *co, int64_t at_ns)
{
    events_begin(co->c.events, at_ns, "end");
    if (*co->stopped || co->failure.code)
        events_str(co->c.events, "why",
                   *co->stopped ? co->stopped : co->failure.text);
    peering_tell_undone(co);
    events_uint(co->c.events, "samples",
                ledger_get_samples(&co->ledger) - co->ledger.unsaved.samples);
    events_uint(co->c.events, "updates", store_get_version(co->ledger.store));
    events_hex(co->c.events, "params_hash", ledger_params_hash(&co->ledger));
    events_end(co->c.events);
}

static void
conclude(struct coordinator *co)
{
    struct err err = ERR_INIT;

    co->concluded = true;
    store_discard(co->ledger.store);
    if (ledger_undo(&co->ledger, &err) != 0)
        coordinator_fail(co, &err);
    if (!co->hasty && co->eval_thread)
        coordinator_submit_snapshot(co, true);
    if (!co->hasty && co->kept.best &&
        eval_thread_test_best(co->eval_thread, &err) != 0)
        coordinator_fail(co, &err);
    coordinator_notify(co);
    if (co->phase == COORDINATOR_ENDING && co->has_params)
        coordinator_save_checkpoint(co, true);
    coordinator_check_over(co);
}

void
coordinator_take_final_params(struct coordinator *co)
{
    end_event(co, clock_now_ns());
    conclude(co);
}

void
coordinator_begin_ending(struct coordinator *co, const char *why)
{
    struct err err = ERR_INIT;

    if (co->phase != COORDINATOR_TRAINING && co->phase != COORDINATOR_STARTING)
        return;
    if (peering_defer(co, WISH_STOP, why))
        return;
    co->clock.end_ns = co->clock.ending_since_ns = clock_now_ns();
    if (why && co->failure.code == ERR_OK)
        snprintf(co->stopped, sizeof co->stopped, "%s", why);
    if (co->phase == COORDINATOR_STARTING) /* nothing was trained */
        co->clock.start_ns = co->clock.end_ns;
    co->phase = COORDINATOR_ENDING;
    if (!param_servers_is_ready(co->servers)) {
        /* The store has the final parameters. */
        store_make_local(co->ledger.store);
        end_event(co, co->clock.end_ns);
    }
    peering_tell_cuts(co);
    log_info(co->c.log, "server", "ending: %s", why ? why : "all epochs done");
    if (!co->hasty)
        CALL_OPTIONAL(co->engine->let_finish, co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (!co->slot[i].may_finish)
            slot_stop(&co->slot[i]);
    coordinator_close_listeners(co);
    if (!store_is_remote(co->ledger.store))
        conclude(co);
    else if (remote_store_end(co, &err) != 0)
        coordinator_fail(co, &err);
}

void
coordinator_stop(struct coordinator *co, const char *why)
{
    if (co->clock.stop_asked_ns == 0)
        co->clock.stop_asked_ns = clock_now_ns();
    if (co->phase == COORDINATOR_STARTING) /* nothing was trained */
        co->hasty = true;
    coordinator_begin_ending(co, why);
}

void
coordinator_interrupt(struct coordinator *co, const char *why)
{
    co->hasty = true;
    coordinator_begin_ending(co, why);
}

/* The kept model on the test samples. */
static void
on_tested(struct coordinator *co, const struct eval_thread_result *r)
{
    co->kept.score = r->best;
    co->kept.test =
        (struct score){r->eval.accuracy, r->eval.loss, r->best.samples};
    events_begin(co->c.events, clock_now_ns(), "best");
    events_uint(co->c.events, "samples", r->best.samples);
    events_num(co->c.events, "loss", r->eval.loss);
    events_num(co->c.events, "accuracy", r->eval.accuracy);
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
    struct run_peering *p = &co->peering;

    events_begin(co->c.events, clock_now_ns(), "eval");
    events_uint(co->c.events, "samples", r->samples);
    events_seconds(co->c.events, "at", r->taken_ns - co->clock.start_ns);
    events_num(co->c.events, "loss", r->eval.loss);
    events_num(co->c.events, "accuracy", r->eval.accuracy);
    events_seconds(co->c.events, "took", r->cost_ns);
    if (coordinator_has_validation(co))
        events_str(co->c.events, "of", "validation");
    if (r->is_own) {
        events_uint(co->c.events, "rank", r->rank);
        p->own_sum += r->eval.accuracy;
        p->n_own++;
    } else if (p->n_own > 0) {
        p->own_accuracy = p->own_sum / p->n_own;
        events_num(co->c.events, "own_accuracy", p->own_accuracy);
        p->own_sum = p->n_own = 0;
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
        coordinator_begin_ending(co, "target accuracy reached");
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
