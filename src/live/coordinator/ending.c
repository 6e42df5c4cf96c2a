/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a run, successful or not. */
#include "base/clock.h"
#include "core/ledger/recalibration.h"
#include "live/coordinator/coordinator_impl.h"

#include <stdarg.h>
#include <stdio.h>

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
    CALL_OPTIONAL(co->placement->on_over, co);
    coordinator_notify(co);
    uv_stop(co->loop);
}

void
coordinator_remember_failure(struct coordinator *co, const struct err *why)
{
    if (co->failure.code != ERR_OK)
        return;
    co->failure = *why;
    log_line(co->c.log, LOG_DEBUG, "run", "failed: %s", why->text);
    events_begin(co->c.events, clock_now_ns(), "failure");
    events_int(co->c.events, "code", why->code);
    events_str(co->c.events, "text", why->text);
    events_end(co->c.events);
}

void
coordinator_give_up(struct coordinator *co, const struct err *why)
{
    CALL_OPTIONAL(co->placement->on_failure, co, why);
    if (co->phase != COORDINATOR_TRAINING) {
        coordinator_fail(co, why);
        return;
    }
    coordinator_remember_failure(co, why);
    co->hasty = true;
    coordinator_begin_ending(co, why->text);
}

void
coordinator_fail(struct coordinator *co, const struct err *why)
{
    CALL_OPTIONAL(co->placement->on_failure, co, why);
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

/* A failure is no reason to lose the trained parameters. */
static void
recalibrate(struct coordinator *co)
{
    struct recalibration r = {
        .job = co->c.job, .data = co->c.data, .augment = co->c.augment};
    struct err err = ERR_INIT;

    co->is_recalibrated = recalibration_apply(&r, co->ledger.store, &err) == 0;
    if (!co->is_recalibrated)
        log_warn(co->c.log, "run", "not recalibrated: %s", err.text);
    recalibration_release(&r);
}

/* Completes the final parameters, and records them.  at_ns: when they were
 * known. */
static void
end_training(struct coordinator *co, int64_t at_ns)
{
    if (co->c.job->recalibrate > 0 && !co->hasty)
        recalibrate(co);
    shared_warn_if_unused(co);
    events_begin(co->c.events, at_ns, "end");
    if (*co->stopped || co->failure.code)
        events_str(co->c.events, "why",
                   *co->stopped ? co->stopped : co->failure.text);
    CALL_OPTIONAL(co->placement->describe_loss, co, NULL);
    events_uint(co->c.events, "samples",
                ledger_get_samples(&co->ledger) -
                    batch_list_get_samples(&co->ledger.unsaved));
    events_uint(co->c.events, "updates", store_get_version(co->ledger.store));
    if (co->is_recalibrated)
        events_int(co->c.events, "recalibrated", 1);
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
        coordinator_evaluate(co, true);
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
    end_training(co, clock_now_ns());
    conclude(co);
}

void
coordinator_begin_ending(struct coordinator *co, const char *why)
{
    bool is_gathering;

    if (co->phase != COORDINATOR_TRAINING && co->phase != COORDINATOR_STARTING)
        return;
    if (ASK_OPTIONAL(co->placement->defer, co, REQUEST_STOP, why))
        return;
    co->clock.end_ns = co->clock.ending_since_ns = clock_now_ns();
    if (why && co->failure.code == ERR_OK)
        snprintf(co->stopped, sizeof co->stopped, "%s", why);
    if (co->phase == COORDINATOR_STARTING) /* nothing was trained */
        co->clock.start_ns = co->clock.end_ns;
    co->phase = COORDINATOR_ENDING;
    is_gathering = ASK_OPTIONAL(co->placement->on_ending, co);
    if (co->phase != COORDINATOR_ENDING) /* the placement has failed */
        return;
    if (!is_gathering)
        end_training(co, co->clock.end_ns);
    log_info(co->c.log, "run", "ending: %s", why ? why : "all epochs done");
    if (!co->hasty)
        CALL_OPTIONAL(co->engine->let_finish, co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (!co->slot[i].may_finish)
            slot_stop(&co->slot[i]);
    coordinator_close_listeners(co);
    if (!is_gathering)
        conclude(co);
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
