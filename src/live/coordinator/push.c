/* SPDX-License-Identifier: Apache-2.0 */
/* The way of a push, from its frame to the policy.  The policy then answers
 * with ADD, COMMIT and RELEASE, which actions.c carries out. */
#include "base/clock.h"
#include "base/str.h"
#include "core/ledger/measures.h"
#include "core/rundir/event.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/scripted.h"

#include <ebsp/policy.h>

#include <math.h>

#define MEASURE_CAP 32 /* holds a double with all its digits */

/* ---- 1. The message has arrived ------------------------------------------ */

static int
read_push(struct worker_slot *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    const struct coordinator *co = w->coordinator;
    struct msg_push *m = &w->push_msg;
    int64_t since_ns =
        policy_host_overlaps(co->host) ? w->earlier_ns : w->ordered_ns;

    if (msg_get_push(m, body, h->body_len, err) != 0)
        return -1;
    if (m->iteration != w->order.iteration || m->version != w->order.version ||
        !co->engine->take_answer(w))
        return err_set(err, ERR_PROTO, "push does not answer its order");
    work_times_clamp(&m->times, clock_now_ns() - co->clock.made_ns);
    slot_limit_time(&m->times.data_ns, since_ns);
    slot_limit_time(&m->times.compute_ns, since_ns);
    return transfer_take_push(w, m, h, err);
}

static int
take_contribution(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    if (read_push(w, h, body, err) != 0)
        return -1;
    w->pushed = true;
    push_complete(w);
    return 0;
}

/* A PUSH has a contribution.  Seldom it has the model that a MIX waits for, or
 * comes when the worker is being stopped. */
int
push_on_frame(struct worker_slot *w, const struct frame_head *h,
              const void *body, struct err *err)
{
    bool is_late = w->state == SLOT_STOPPING;

    if (!is_late && !w->owes_model)
        return take_contribution(w, h, body, err);
    if (!is_late)
        return read_push(w, h, body, err) == 0 ? mixing_take_model(w, err) : -1;
    w->pushed = true;
    push_complete(w);
    return 0;
}

/* ---- 2. All its numbers have arrived ------------------------------------- */

void
push_complete(struct worker_slot *w)
{
    if (!w->pushed || ASK_OPTIONAL(w->coordinator->placement->is_incomplete, w))
        return;
    w->pushed = false;
    if (w->state == SLOT_STOPPING) {
        CALL_OPTIONAL(w->coordinator->engine->on_late_push, w);
        return;
    }
    w->sums.iterations++;
    w->cuts = 0;
    liars_measure(w);
    push_judge(w);
}

/* ---- 3. It is good or bad ------------------------------------------------ */

void
push_judge(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (co->state.phase != COORDINATOR_TRAINING ||
        mixing_defer(w, DEFERRED_PUSH))
        return;
    co->clock.now_ns = co->clock.last_event_ns = clock_now_ns();
    adaptive_timeout_add(&w->steps, co->clock.now_ns - w->ordered_ns);
    if (coordinator_judge(co, w))
        push_prove(w);
    coordinator_settle(co);
}

void
push_prove(struct worker_slot *w)
{
    if (!mixing_defer(w, DEFERRED_PUSH) && !liars_verify(w))
        push_accept(w);
}

/* ---- 4. The policy gets it ----------------------------------------------- */

/* Returns JSON. */
static const char *
show_measure(char to[MEASURE_CAP], double value, uint64_t version)
{
    str_printf(to, MEASURE_CAP, "%.*g", measures_count_digits(version), value);
    return isfinite(value) ? to : "null";
}

/* What the events "push" and "passed" have in common. */
static void
describe_answer(const struct worker_slot *w,
                const struct policy_host_push *push)
{
    struct events *e = w->model->c.events;
    const struct msg_push *m = &w->push_msg;
    char factor[24], text[MEASURE_CAP];

    events_uint(e, "rank", w->rank);
    events_uint(e, "iteration", m->iteration);
    events_task(e, w->order.task);
    events_uint(e, "base", m->version);
    events_uint(e, "version", store_get_version(w->model->ledger.store));
    events_uint(e, "samples", m->samples);
    if (!w->lacks_loss)
        events_json(e, "loss", show_measure(text, m->loss, w->order.version));
    if (!isnan(m->norm)) /* else it was not measured */
        events_json(e, "norm", show_measure(text, m->norm, w->order.version));
    events_seconds(e, "data", m->times.data_ns);
    events_seconds(e, "compute", m->times.compute_ns);
    events_seconds(e, "push", m->times.push_ns);
    events_seconds(e, "pull", m->times.pull_ns);
    events_seconds(e, "push_hidden", m->times.push_hidden_ns);
    events_seconds(e, "pull_hidden", m->times.pull_hidden_ns);
    if (push->bytes > 0 || push->transfer_ns > 0) {
        events_uint(e, "bytes", push->bytes);
        events_seconds(e, "transfer", push->transfer_ns);
    }
    if (m->factor &&
        str_printf(factor, sizeof factor, "%.10g", m->factor / 1000.0))
        events_json(e, "factor", factor); /* emulated slowness */
    scripted_describe_stated(w, push);
}

static void
push_event(struct coordinator *co, const struct worker_slot *w,
           const struct policy_host_push *push)
{
    struct events *e = w->model->c.events;
    const struct msg_push *m = &w->push_msg;

    events_begin(e, co->clock.now_ns, "push");
    describe_answer(w, push);
    if (m->is_long) {
        events_uint(e, "steps", m->n_steps);
        events_num(e, "distance", push->distance);
    }
    if (push->spread > 0)
        events_num(e, "spread", push->spread);
    if (push->begin > 0)
        events_num(e, "begin", push->begin);
    CALL_OPTIONAL(co->engine->describe_push, w, e);
    events_end(e);
}

static void
passed_event(struct coordinator *co, const struct worker_slot *w,
             const struct policy_host_push *push)
{
    events_begin(co->c.events, co->clock.now_ns, "passed");
    describe_answer(w, push);
    events_end(co->c.events);
}

/* Updates the fading mean of the training loss. */
static void
count_loss(struct trained_model *m, double loss)
{
    m->loss_sum = EVENT_LOSS_FADE * m->loss_sum + (1 - EVENT_LOSS_FADE) * loss;
    m->loss_weight = EVENT_LOSS_FADE * m->loss_weight + (1 - EVENT_LOSS_FADE);
}

/* Times that a program or the emulation has computed are finer than the clock's
 * microseconds, and their last digits would only take room in the events. */
static void
round_times(struct worker_slot *w)
{
    struct work_times *t = &w->push_msg.times;
    int64_t *all[] = {&t->data_ns, &t->compute_ns,     &t->push_ns,
                      &t->pull_ns, &t->push_hidden_ns, &t->pull_hidden_ns,
                      &w->away_ns};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        *all[i] -= *all[i] % 1000;
}

void
push_accept(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct policy_host_push push;
    struct err err = ERR_INIT;

    round_times(w);
    push = order_take_push(&w->order, w->model->t, &w->push_msg);
    push.away_ns = w->away_ns;
    link_meter_amend_push(w, &push);
    CALL_OPTIONAL(co->engine->amend_push, w, &push);
    scripted_amend_push(w, &push);
    if (ASK_OPTIONAL(co->engine->measure_push, w, &push, &err) != 0) {
        coordinator_fail(co, &err);
        return;
    }
    w->held_since_ns = co->clock.now_ns;
    if (w->order.contribution == EBSP_PUSH_PASS) {
        passed_event(co, w, &push);
    } else {
        push_event(co, w, &push);
        w->sums.samples += w->push_msg.samples;
    }
    if (!w->lacks_loss)
        count_loss(w->model, push.loss);
    if (co->engine->accept(w, &err) != 0 ||
        policy_host_push(co->host, co->clock.now_ns, w->rank, &push, &err) != 0)
        coordinator_fail(co, &err);
}
