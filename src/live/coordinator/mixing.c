/* SPDX-License-Identifier: Apache-2.0 */
/* MIX in a live run.  An order without steps fetches each model that it needs.
 * Until all have arrived, or their workers are lost, the policy hears nothing:
 * pushes, losses and newcomers are deferred in their slots.  So a mix is one
 * point in the order of events, and is installed wholly or not at all. */
#include "base/clock.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/mix_event.h"

#include <math.h>

/* ---- the mix ---- */

static int
ask(struct coordinator *co, const struct mix *m, struct err *err)
{
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct worker_slot *w = &co->slot[x->worker];

        if (!ledger_fetch(&co->model->ledger, &w->order, x))
            continue;
        w->owes_model = !(w->deferred.what & DEFERRED_LEAVE);
        co->mixing.n_owed += w->owes_model;
        if (ASK_OPTIONAL(co->engine->on_fetch, w, err) != 0 ||
            slot_fetch(w, err) != 0)
            return -1;
    }
    return 0;
}

/* An update is also written as "add" and "commit", which all readers know. */
static int
install(struct coordinator *co, const struct mix *m, struct err *err)
{
    uint64_t done = ledger_get_samples(&co->model->ledger);
    double lr;

    mix_event(co->c.events, co->clock.now_ns, m,
              assign_get_shared(co->model->ledger.assign));
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct worker_slot *w = &co->slot[x->worker];

        if (mix_gives(x))
            coordinator_add_event(w, x->to_server);
        if (ledger_mix_member(&co->model->ledger, &w->order, m, x, w->push,
                              err) != 0)
            return -1;
    }
    if (mix_count_givers(m) == 0)
        return 0;
    if (ledger_mix_commit(&co->model->ledger, m, &lr, err) != 0)
        return -1;
    coordinator_commit_event(
        co->model, 1 / mix_get_divisor(m), lr, mix_count_givers(m),
        ledger_get_samples(&co->model->ledger) - done, false, 0);
    return 0;
}

int
mixing_run(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct coordinator *co = ctx;

    if (!co->mixing.has_asked && ask(co, m, err) != 0)
        return -1;
    for (struct mix_member *x = m->member; x < m->member + m->n; x++)
        x->is_lost = co->slot[x->worker].deferred.what & DEFERRED_LEAVE;
    *waits = co->mixing.n_owed > 0;
    if (!*waits && m->steps > 0 && shared_correct(co, m, waits, err) != 0)
        return -1;
    co->mixing.has_asked = *waits;
    return *waits ? 0 : install(co, m, err);
}

/* ---- while it waits ---- */

static void
stop_waiting_for(struct worker_slot *w)
{
    w->coordinator->mixing.n_owed -= w->owes_model;
    w->owes_model = false;
}

int
mixing_take_model(struct worker_slot *w, struct err *err)
{
    liars_measure(w);
    if (!isfinite(w->push_msg.norm))
        return err_set(err, ERR_PROTO, "its model is not finite");
    w->held_since_ns = clock_now_ns();
    stop_waiting_for(w);
    coordinator_settle(w->coordinator);
    return 0;
}

bool
mixing_defer(struct worker_slot *w, enum deferred_events what)
{
    struct coordinator *co = w->coordinator;

    if (what == DEFERRED_LEAVE) { /* its other events are void */
        w->deferred.what = 0;
        stop_waiting_for(w);
    }
    if (co->state.phase != COORDINATOR_TRAINING ||
        !policy_host_is_waiting(co->host))
        return false;
    if (!w->deferred.what)
        w->deferred.since_ns = what == DEFERRED_LEAVE ? 0 : clock_now_ns();
    w->deferred.what |= (unsigned)what;
    co->mixing.has_deferred = true;
    return true;
}

/* Handles a deferred loss, or else the oldest deferred event.  False: there is
 * none. */
static bool
tell_next(struct coordinator *co)
{
    struct worker_slot *w = NULL;
    unsigned what;

    for (struct worker_slot *v = co->slot; v < co->slot + co->n_slots; v++)
        if (v->deferred.what &&
            (!w || v->deferred.since_ns < w->deferred.since_ns))
            w = v;
    if (!w)
        return false;
    what = w->deferred.what;
    w->deferred.what = 0;
    if (what & DEFERRED_LEAVE)
        coordinator_leave_policy(co, w, w->deferred.why);
    if (what & DEFERRED_READY)
        coordinator_worker_ready(co, w);
    if (what & DEFERRED_PUSH)
        push_judge(w);
    return true;
}

static void
resume(struct coordinator *co)
{
    struct err err = ERR_INIT;

    co->clock.now_ns = clock_now_ns();
    if (policy_host_resume(co->host, &err) != 0)
        coordinator_fail(co, &err);
    else /* it may have expired meanwhile */
        coordinator_driver.timer(co, co->timer_at_ns);
}

void
mixing_catch_up(struct coordinator *co)
{
    while (co->state.phase == COORDINATOR_TRAINING && co->mixing.n_owed == 0) {
        if (policy_host_is_waiting(co->host)) {
            resume(co);
        } else if (!co->mixing.has_deferred || !tell_next(co)) {
            co->mixing.has_deferred = false;
            return;
        }
    }
}
