/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the training, and does what is due after each event.  Every call that
 * feeds the policy writes an event, so that a replay can repeat it: join,
 * start, push, leave, wake. */
#include "base/clock.h"
#include "live/coordinator/coordinator_impl.h"

static void
join_event(struct coordinator *co, const struct worker_slot *w,
           const struct policy_host_link *link)
{
    struct events *e = co->c.events;

    events_begin(e, co->clock.now_ns, "join");
    events_uint(e, "rank", w->rank);
    if (link->rate > 0 || link->latency_ns > 0) {
        events_uint(e, "rate", link->rate);
        events_seconds(e, "latency", link->latency_ns);
    }
    if (link->values > 0)
        events_uint(e, "values", link->values);
    if (link->bytes > 0)
        events_uint(e, "bytes", link->bytes);
    if (link->is_routed)
        events_int(e, "routed", 1);
    events_end(e);
}

int
coordinator_join_policy(struct coordinator *co, struct worker_slot *w)
{
    struct policy_host_link link;
    struct err err = ERR_INIT;

    w->held_since_ns =
        co->clock.now_ns; /* the wait at the policy begins here */
    if (w->sums.present_since_ns == 0)
        w->sums.present_since_ns = co->clock.now_ns;
    if (link_meter_get(w, &link, &err) == 0) {
        join_event(co, w, &link);
        if (policy_host_join_over(co->host, co->clock.now_ns, w->rank, &link,
                                  &err) == 0)
            return 0;
    }
    coordinator_fail(co, &err);
    return -1;
}

/* Gives returned mini-batches to idle workers: invites one worker for each, or
 * all of them if no other worker could take the work. */
static void
invite_idle(struct coordinator *co)
{
    struct policy_host_stats hs;
    uint64_t invite = co->n_given_back;

    co->n_given_back = 0;
    policy_host_get_stats(co->host, &hs);
    if (hs.running + hs.held == 0 || co->engine->wakes_idle)
        invite = co->n_slots;
    for (uint32_t i = 0; invite > 0 && i < co->n_slots; i++) {
        struct worker_slot *w = &co->slot[i];

        if (policy_host_is_waiting(co->host)) {
            co->n_given_back += invite;
            return;
        }
        if (w->state != SLOT_IDLE || !co->engine->has_work(w))
            continue;
        slot_set_state(w, SLOT_READY);
        invite--;
        if (coordinator_join_policy(co, w) != 0)
            return;
    }
}

/* No worker is active or expected and no timer is pending, so an uncommitted
 * push can never be committed: report it. */
static int
check_committed(struct coordinator *co, struct err *err)
{
    struct policy_host_stats hs;

    policy_host_get_stats(co->host, &hs);
    if (hs.running > 0 || hs.held > 0 || co->timer_at_ns != INT64_MAX ||
        coordinator_count(co, SLOT_REMAINING) >
            coordinator_count_in(co, SLOT_IDLE))
        return 0;
    return policy_host_check_committed(co->host, err);
}

void
coordinator_settle(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    if (events_check(co->c.events, &err) != 0 && !co->log_lost) {
        co->log_lost = true;
        log_warn(co->c.log, "events", "%s; training continues", err.text);
    }
    CALL_OPTIONAL(co->placement->advance, co);
    coordinator_judge_parked(co);
    if (co->state.phase == COORDINATOR_TRAINING)
        invite_idle(co);
    CALL_OPTIONAL(co->engine->on_settled, co);
    if (co->state.phase != COORDINATOR_TRAINING ||
        ASK_OPTIONAL(co->placement->end_if_done, co) ||
        ASK_OPTIONAL(co->engine->end_if_done, co))
        return;
    err_clear(&err);
    if (check_committed(co, &err) != 0)
        coordinator_fail(co, &err);
    else
        co->placement->start_due(co);
}

/* A stored run may have a model without a checkpoint, which takes its rule from
 * the others: the events record one rule for all. */
static void
agree_on_weights(struct coordinator *co)
{
    bool cancels = false;

    for (uint32_t i = 0; i < co->n_models; i++)
        cancels |= co->model[i].ledger.scaling.cancels;
    for (uint32_t i = 0; i < co->n_models; i++)
        co->model[i].ledger.scaling.cancels = cancels;
}

/* What a replay needs to create the same policy.  `clock` is the time of the
 * policy's clock at this event's `t`. */
static void
policy_event(struct coordinator *co)
{
    struct events *e = co->c.events;

    events_begin(e, co->clock.now_ns, "policy");
    events_str(e, "spec", co->c.policy->spec);
    events_str(e, "plugin_version", co->c.policy->p.version);
    events_uint(e, "max_workers", policy_host_get_max_workers(co->host));
    events_int(e, "clock", co->clock.now_ns);
    if (!co->model->ledger.scaling.cancels)
        events_uint(e, "weights_act", 1);
    CALL_OPTIONAL(co->placement->describe_policy, co);
    events_end(e);
}

void
coordinator_begin_start_event(const struct coordinator *co, struct events *e,
                              const struct coordinator_status *st,
                              uint32_t workers)
{
    events_begin(e, co->clock.now_ns, "start");
    events_str(e, "policy", st->policy);
    events_uint(e, "workers", workers);
    events_uint(e, "version", st->updates);
    events_uint(e, "samples", st->samples);
    events_uint(e, "total", st->samples_total);
    if (st->epochs > 0)
        events_uint(e, "epochs", st->epochs);
    if (co->c.servers > 0)
        events_uint(e, "servers", co->c.servers);
    if (co->mode.has_devices)
        events_json(e, "devices", "true");
}

void
coordinator_begin_training(struct coordinator *co)
{
    uint32_t ready = coordinator_count_in(co, SLOT_READY);
    struct coordinator_status st;
    struct err err = ERR_INIT;

    co->clock.now_ns = co->state.start_ns = clock_now_ns();
    co->clock.last_event_ns = co->clock.now_ns;
    co->state.phase = COORDINATOR_TRAINING;
    agree_on_weights(co);
    policy_event(co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].state == SLOT_READY &&
            coordinator_join_policy(co, &co->slot[i]) != 0)
            return;
    CALL_OPTIONAL(co->engine->on_start, co);
    coordinator_get_status(co, &st);
    coordinator_begin_start_event(co, co->c.events, &st, ready);
    CALL_OPTIONAL(co->engine->describe_start, co, co->c.events);
    events_end(co->c.events);
    log_info(co->c.log, "run", "training workers=%u policy=%s version=%llu",
             ready, co->c.policy->spec, (unsigned long long)st.updates);
    if (policy_host_start(co->host, co->clock.now_ns, &err) != 0) {
        coordinator_fail(co, &err);
        return;
    }
    coordinator_notify(co);
    coordinator_settle(co);
}
