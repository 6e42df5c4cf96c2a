/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a run, successful or not. */
#include "base/clock.h"
#include "core/checkpoint/trainings.h"
#include "live/coordinator/coordinator_impl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void
training_state_begin_ending(struct training_state *s, const char *why)
{
    s->end_ns = clock_now_ns();
    if (why && s->failure.code == ERR_OK)
        snprintf(s->stopped, sizeof s->stopped, "%s", why);
    if (s->phase == COORDINATOR_STARTING) /* nothing was trained */
        s->start_ns = s->end_ns;
    s->phase = COORDINATOR_ENDING;
}

void
training_state_begin_end_event(const struct training_state *s, struct events *e,
                               int64_t at_ns)
{
    events_begin(e, at_ns, "end");
    if (*s->stopped || s->failure.code)
        events_str(e, "why", *s->stopped ? s->stopped : s->failure.text);
}

void
coordinator_notify(struct coordinator *co)
{
    if (co->news)
        co->news(co->news_ctx);
}

static void
over(struct coordinator *co)
{
    if (co->state.phase == COORDINATOR_OVER)
        return;
    co->state.phase = COORDINATOR_OVER;
    uv_timer_stop(&co->tick);
    uv_timer_stop(&co->timer);
    CALL_OPTIONAL(co->placement->on_over, co);
    coordinator_notify(co);
    uv_stop(co->loop);
}

void
coordinator_remember_failure(struct coordinator *co, const struct err *why)
{
    if (co->state.failure.code != ERR_OK)
        return;
    co->state.failure = *why;
    log_line(co->c.log, LOG_DEBUG, "run", "failed: %s", why->text);
    events_begin(co->c.events, clock_now_ns(), "failure");
    events_int(co->c.events, "code", why->code);
    events_str(co->c.events, "text", why->text);
    events_end(co->c.events);
}

void
coordinator_note_setback(struct coordinator *co, struct coordinator_setback s)
{
    if (co->state.failure.code == ERR_OK)
        co->setback = s;
}

bool
coordinator_awaits_saver(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];

    return co->state.failure.code == ERR_OK && lead->may_finish &&
           !lead->has_bye && lead->has_process && !lead->seat;
}

bool
coordinator_is_stop_asked(const struct coordinator *co)
{
    return co->clock.stop_asked_ns != 0;
}

/* A later training may lack the checkpoints that a new start needs. */
struct coordinator_setback
coordinator_get_setback(const struct coordinator *co)
{
    if ((coordinator_is_past_first_training(co) &&
         !checkpoint_trainings_are_kept(co->c.run)) ||
        (co->setback.kind == SETBACK_SAVER && !coordinator_lacks_saver(co)))
        return (struct coordinator_setback){.kind = SETBACK_NONE};
    return co->setback;
}

struct coordinator_findings
coordinator_get_findings(const struct coordinator *co)
{
    struct coordinator_findings f = {.verdict = co->verdict};

    f.verdict.steps = (struct verdict_steps){0};
    memcpy(f.obstacle, co->obstacle, sizeof f.obstacle);
    CALL_OPTIONAL(co->engine->add_findings, co, &f);
    return f;
}

void
coordinator_give_up(struct coordinator *co, const struct err *why)
{
    CALL_OPTIONAL(co->placement->on_failure, co, why);
    if (co->state.phase != COORDINATOR_TRAINING) {
        coordinator_fail(co, why);
        return;
    }
    coordinator_remember_failure(co, why);
    co->state.hasty = true;
    coordinator_begin_ending(co, why->text);
}

void
coordinator_fail(struct coordinator *co, const struct err *why)
{
    CALL_OPTIONAL(co->placement->on_failure, co, why);
    /* The policy failed; the parameters trained under it are sound. */
    if (why->code == ERR_POLICY && co->state.phase == COORDINATOR_TRAINING) {
        coordinator_give_up(co, why);
        return;
    }
    coordinator_remember_failure(co, why);
    if (co->state.phase == COORDINATOR_TRAINING)
        co->state.end_ns = clock_now_ns();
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
    if (co->state.phase != COORDINATOR_ENDING || !co->state.concluded)
        return;
    for (uint32_t m = 0; m < co->n_models; m++)
        if (trained_model_is_busy(&co->model[m]))
            return;
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].state != SLOT_ABSENT)
            return;
    over(co);
}

void
coordinator_take_final_params(struct coordinator *co)
{
    trained_model_end_training(co->model, clock_now_ns());
    trained_model_conclude(co->model);
}

void
coordinator_begin_ending(struct coordinator *co, const char *why)
{
    bool is_gathering;

    if (co->state.phase != COORDINATOR_TRAINING &&
        co->state.phase != COORDINATOR_STARTING)
        return;
    if (ASK_OPTIONAL(co->placement->defer, co, REQUEST_STOP, why)) {
        if (co->clock.stop_waits_ns == 0)
            co->clock.stop_waits_ns = clock_now_ns();
        return;
    }
    CALL_OPTIONAL(co->engine->on_ending, co);
    training_state_begin_ending(&co->state, why);
    co->clock.ending_since_ns = co->state.end_ns;
    is_gathering = ASK_OPTIONAL(co->placement->on_ending, co);
    if (co->state.phase != COORDINATOR_ENDING) /* the placement has failed */
        return;
    if (!is_gathering)
        trained_model_end_training(co->model, co->state.end_ns);
    log_info(co->c.log, "run", "ending: %s", why ? why : "all epochs done");
    if (!co->state.hasty)
        CALL_OPTIONAL(co->engine->let_finish, co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (!co->slot[i].may_finish)
            slot_stop(&co->slot[i]);
    coordinator_close_listeners(co);
    if (!is_gathering)
        trained_model_conclude(co->model);
}

void
coordinator_stop(struct coordinator *co, const char *why)
{
    if (co->clock.stop_asked_ns == 0)
        co->clock.stop_asked_ns = clock_now_ns();
    if (co->state.phase == COORDINATOR_STARTING) /* nothing was trained */
        co->state.hasty = true;
    coordinator_begin_ending(co, why);
}

void
coordinator_interrupt(struct coordinator *co, const char *why)
{
    co->state.hasty = true;
    coordinator_begin_ending(co, why);
}
