/* SPDX-License-Identifier: Apache-2.0 */
/* What the coordinator does with the actions of a policy. */
#include "base/clock.h"
#include "core/ledger/models.h"
#include "core/rundir/event_release.h"
#include "live/coordinator/coordinator_impl.h"

#include <ebsp/policy.h>

#include <stdio.h>
#include <string.h>

void
coordinator_add_event(const struct worker_slot *w, double weight)
{
    struct events *e = w->model->c.events;

    events_begin(e, w->coordinator->clock.now_ns, "add");
    events_uint(e, "rank", w->rank);
    events_uint(e, "iteration", w->order.iteration);
    events_num(e, "weight", weight);
    if (w->order.contribution == EBSP_PUSH_LOCAL)
        events_int(e, "local", 1);
    events_end(e);
}

void
coordinator_commit_event(const struct trained_model *m, double weight,
                         double lr, uint32_t pushes, uint64_t samples,
                         bool is_covered, uint32_t task)
{
    const struct coordinator *co = m->coordinator;
    struct events *e = m->c.events;

    events_begin(e, co->clock.now_ns, "commit");
    events_uint(e, "version", store_get_version(m->ledger.store));
    events_num(e, "weight", weight);
    events_num(e, "lr", co->engine->show_rate(co, lr));
    events_uint(e, "pushes", pushes);
    events_uint(e, "samples", samples);
    if (is_covered)
        events_int(e, "covered", 1);
    events_task(e, task);
    liars_describe_commit(m);
    events_end(e);
}

static int
driver_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w = &co->slot[worker];

    coordinator_add_event(w, weight);
    CALL_OPTIONAL(co->placement->on_add, w, weight);
    return ledger_add(&w->model->ledger, &w->order, w->push, weight, err);
}

static int
driver_retain(void *ctx, uint32_t worker, struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w = &co->slot[worker];

    events_begin(co->c.events, co->clock.now_ns, "retain");
    events_uint(co->c.events, "rank", worker);
    events_uint(co->c.events, "iteration", w->order.iteration);
    events_end(co->c.events);
    return ledger_retain(&w->model->ledger, &w->order, w->push, err);
}

static int
driver_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct coordinator *co = ctx;
    struct order *s = &co->slot[worker].order;

    events_begin(co->c.events, co->clock.now_ns, "reuse");
    events_uint(co->c.events, "rank", worker);
    events_uint(co->c.events, "iteration", s->retained->order.iteration);
    events_num(co->c.events, "weight", weight);
    events_end(co->c.events);
    return ledger_reuse(&co->model->ledger, s, weight, err);
}

static int
driver_debias(void *ctx, uint32_t rounds, struct err *err)
{
    struct coordinator *co = ctx;

    events_begin(co->c.events, co->clock.now_ns, "debias");
    events_uint(co->c.events, "rounds", rounds);
    events_end(co->c.events);
    return store_debias(co->model->ledger.store, rounds, err);
}

static void
warn_of_cancelling(const struct trained_model *m)
{
    if (m->c.job->lr_scaling != LR_SCALING_NONE && !m->ledger.has_moves)
        log_warn(m->c.log, "run",
                 "an earlier ebsp has begun this run, so its learning rate "
                 "goes on cancelling the policy's weights; in a new run they "
                 "act");
}

static int
driver_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
              bool is_covered, uint32_t task, struct err *err)
{
    struct coordinator *co = ctx;
    struct trained_model *m = co->selected;
    bool had_cancelled = m->ledger.scaling.has_cancelled;
    double lr;

    if (ledger_commit(&m->ledger, weight, pushes, is_covered, &lr, err) != 0)
        return -1;
    if (m->ledger.scaling.has_cancelled && !had_cancelled)
        warn_of_cancelling(m);
    CALL_OPTIONAL(co->placement->on_commit, co);
    coordinator_commit_event(m, weight, lr, pushes, samples, is_covered, task);
    return 0;
}

static int
driver_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w = &co->slot[worker];
    struct events *e = w->model->c.events;

    events_begin(e, co->clock.now_ns, "drop");
    events_uint(e, "rank", worker);
    events_uint(e, "iteration", w->order.iteration);
    events_end(e);
    co->n_given_back += w->order.n + w->order.carried.n;
    CALL_OPTIONAL(co->placement->on_drop, w);
    return ledger_give_back(&w->model->ledger, &w->order, err);
}

static void
release_event(struct coordinator *co, const struct worker_slot *w,
              const struct policy_host_release *how)
{
    struct events *e = w->model->c.events;

    events_begin(e, co->clock.now_ns, "release");
    events_uint(e, "rank", w->rank);
    events_uint(e, "iteration", w->order.iteration);
    events_uint(e, "version", w->order.version);
    events_seconds(e, "held", co->clock.now_ns - w->held_since_ns);
    event_release_write(how, e);
    if (how->batch)
        events_uint(e, "of", w->model->c.job->batch);
    co->engine->describe_order(w, e);
    events_end(e);
}

static int
driver_release(void *ctx, uint32_t worker,
               const struct policy_host_release *how, bool *finished,
               struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w = &co->slot[worker];

    if (slot_order(w, how, finished, err) != 0)
        return -1;
    if (*finished) {
        if (!(w->deferred.what & DEFERRED_LEAVE))
            slot_set_state(w, SLOT_IDLE);
        w->sums.held_ns += co->clock.now_ns - w->held_since_ns;
        events_begin(co->c.events, co->clock.now_ns, "idle");
        events_uint(co->c.events, "rank", worker);
        events_end(co->c.events);
        return 0;
    }
    release_event(co, w, how);
    return 0;
}

static void driver_timer(void *ctx, int64_t at_ns);

static void
on_timer(uv_timer_t *t)
{
    struct coordinator *co = t->data;
    struct err err = ERR_INIT;
    int64_t now_ns = clock_now_ns();

    if (co->state.phase != COORDINATOR_TRAINING ||
        policy_host_is_waiting(co->host))
        return;
    if (now_ns < co->timer_at_ns) { /* the loop's clock is coarser */
        driver_timer(co, co->timer_at_ns);
        return;
    }
    co->clock.now_ns = now_ns;
    events_begin(co->c.events, co->clock.now_ns, "wake");
    events_end(co->c.events);
    if (policy_host_advance(co->host, co->clock.now_ns, &err) != 0)
        coordinator_fail(co, &err);
    else
        coordinator_settle(co);
}

/* Waits for at least one turn of the loop: a timer of 0 ms that starts another
 * one would run again first, and a policy that keeps asking for them would
 * block sockets and signals. */
static void
driver_timer(void *ctx, int64_t at_ns)
{
    struct coordinator *co = ctx;
    int64_t wait_ns;

    co->timer_at_ns = at_ns;
    uv_timer_stop(&co->timer);
    if (at_ns == INT64_MAX)
        return;
    wait_ns = at_ns - clock_now_ns();
    uv_timer_start(&co->timer, on_timer,
                   wait_ns > 0 ? (uint64_t)(wait_ns + 999999) / 1000000 : 1, 0);
}

static void
driver_note(void *ctx, const char *name, const struct policy_host_value *values,
            size_t n)
{
    struct coordinator *co = ctx;

    events_begin(co->c.events, co->clock.now_ns, "note");
    events_str(co->c.events, "name", name);
    for (size_t i = 0; i < n; i++)
        events_num(co->c.events, values[i].name, values[i].value);
    events_end(co->c.events);
    /* The progress line has room for one note: the barriers. */
    if (n > 0 && !strcmp(name, "superstep"))
        snprintf(co->note, sizeof co->note, "%s %.0f", name, values[0].value);
}

static struct policy_host_progress
driver_get_progress(void *ctx, uint32_t worker)
{
    const struct coordinator *co = ctx;

    return ledger_get_progress(&co->selected->ledger, worker);
}

static void
driver_select_model(void *ctx, uint32_t model)
{
    struct coordinator *co = ctx;

    co->selected = &co->model[model];
}

static struct policy_host_model
driver_get_model(void *ctx, uint32_t model)
{
    const struct coordinator *co = ctx;

    return ledger_describe_model(&co->model[model].ledger);
}

static int
driver_exchange(void *ctx, struct exchange *x, struct err *err)
{
    struct coordinator *co = ctx;

    return co->placement->exchange(co, x, err);
}

const struct policy_host_driver coordinator_driver = {
    .add = driver_add,
    .retain = driver_retain,
    .reuse = driver_reuse,
    .debias = driver_debias,
    .commit = driver_commit,
    .drop = driver_drop,
    .release = driver_release,
    .mix = mixing_run,
    .add_shared = shared_add,
    .exchange = driver_exchange,
    .timer = driver_timer,
    .note = driver_note,
    .get_progress = driver_get_progress,
    .select_model = driver_select_model,
    .get_model = driver_get_model,
};
