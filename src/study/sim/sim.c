/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/sim.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_queue.h"
#include "study/sim/learner.h"
#include "study/sim/sim_impl.h"

#include <string.h>

#define PROBE_BYTES ((uint64_t)1 << 20)

/* ---- events -------------------------------------------------------------- */

/* Returns the bytes of an exchange with the job's codecs, or 0 without any. */
static uint64_t
count_codec_bytes(const struct sim *s)
{
    const struct policy_host_release how = {.steps = 1};

    if (!s->model->codecs.named[CODEC_PUSH] &&
        !s->model->codecs.named[CODEC_PULL])
        return 0;
    return sim_count_pushed(s, &how) +
           sim_count_pulled(s, &(struct sim_worker){.has_copy = true}, &how);
}

/* Tells the policy what a probe of the worker's link would measure. */
static int
join(struct sim *s, uint32_t worker, struct err *err)
{
    int64_t free_ns = 0;
    int64_t latency_ns = sim_transfer(s, worker, &free_ns, 0, 0);
    int64_t ns = sim_transfer(s, worker, &free_ns, 0, PROBE_BYTES) - latency_ns;
    struct policy_host_link link = {
        .rate = ns > 0 ? PROBE_BYTES * NS_PER_S / (uint64_t)ns : 0,
        .latency_ns = latency_ns,
        .values = s->model->pull_bytes / sizeof(float),
        .bytes = count_codec_bytes(s)};

    return policy_host_join_over(s->host, s->now_ns, worker, &link, err);
}

static bool
has_work(const struct sim *s, uint32_t worker)
{
    if (!s->model->learner)
        return s->left > 0;
    return assign_has(learner_get_ledger(s->model->learner)->assign, worker) ||
           sim_has_ready_model(s, worker);
}

/* Lets one idle worker join for each returned mini-batch, unless it is already
 * taken by the worker whose push was dropped. */
static int
rejoin_idle(struct sim *s, struct err *err)
{
    uint64_t invite = s->n_returned;

    s->n_returned = 0;
    if (s->n_idle == 0 || (!s->model->learner && s->left == 0))
        return 0;
    for (uint32_t i = 0; invite > 0 && i < s->c->n; i++) {
        struct sim_worker *w = &s->worker[i];

        if (!w->idle || !has_work(s, i))
            continue;
        w->idle = false;
        s->n_idle--;
        invite--;
        w->held_since_ns = s->now_ns;
        if (join(s, i, err) != 0)
            return -1;
    }
    return 0;
}

static int
handle_push(struct sim *s, uint32_t worker, int64_t arrived_ns, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    struct policy_host_push push = {.samples = w->samples +
                                               (w->is_local ? 0 : w->carried),
                                    .steps = w->steps,
                                    .begin = w->begin};

    sim_turn_to(s, worker);
    if (s->model->learner) {
        if (learner_check(s->model->learner, worker, err) != 0)
            return -1;
        learner_deliver(s->model->learner, worker);
        push = *learner_get_push(s->model->learner, worker);
    }
    if (sim_measure_spread(s, worker, &push.spread, err) != 0)
        return -1;
    push.compute_ns = w->computing_ns;
    push.transfer_ns = arrived_ns - w->ordered_ns - w->computing_ns;
    if (push.transfer_ns < 0) /* an overlap has hidden all of it */
        push.transfer_ns = 0;
    s->r->link_share += (double)push.transfer_ns / 1e9; /* a sum for now */
    push.bytes = push.transfer_ns > 0 ? w->pull_bytes + w->push_bytes : 0;
    w->held_since_ns = s->now_ns;
    s->r->iterations += w->steps;
    s->r->bytes_pushed += w->push_bytes;
    return policy_host_push(s->host, s->now_ns, worker, &push, err);
}

/* Kills a worker; the policy gets LEAVE at once. */
static int
lose_worker(struct sim *s, uint32_t worker, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    enum policy_host_state state = policy_host_get_state(s->host, worker);

    if (w->gone_ns)
        return 0;
    sim_turn_to(s, worker);
    w->gone_ns = s->now_ns > 0 ? s->now_ns : 1;
    s->r->lost++;
    s->n_returned += w->ahead.steps;
    s->left += w->ahead.samples;
    if (w->idle) {
        w->idle = false;
        s->n_idle--;
    }
    if (state == POLICY_HOST_HELD)
        w->held_ns += s->now_ns - w->held_since_ns;
    if ((state == POLICY_HOST_RUNNING &&
         sim_driver.drop(s, worker, err) != 0) ||
        sim_forget(s, worker, err) != 0 ||
        (s->model->learner &&
         learner_lose(s->model->learner, worker, err) != 0))
        return -1;
    return policy_host_leave(s->host, s->now_ns, worker, err);
}

static int
lose_due(struct sim *s, struct err *err)
{
    for (size_t i = 0; i < s->c->n_losses; i++) {
        const struct sim_loss *l = &s->c->loss[i];

        if (s->has_happened[i] ||
            s->r->samples + (s->peer ? s->carried : 0) < l->samples)
            continue;
        s->has_happened[i] = true;
        if (lose_worker(s, l->worker, err) != 0)
            return -1;
    }
    return 0;
}

/* A worker whose push is found to be false is lost for good. */
static int
verify_push(struct sim *s, uint32_t worker, int64_t arrived_ns, struct err *err)
{
    bool is_false = false;

    if (s->model->learner &&
        learner_verify(s->model->learner, worker, &is_false, err) != 0)
        return -1;
    if (!is_false)
        return handle_push(s, worker, arrived_ns, err);
    log_warn(s->c->log, "run", "worker %u is removed: a false push", worker);
    s->r->caught++;
    if (lose_worker(s, worker, err) != 0)
        return -1;
    return s->r->lost < s->c->n
               ? 0
               : err_set(err, ERR_WORKERS, "no honest worker is left");
}

static int
handle(struct sim *s, const struct time_queue_item *e, struct err *err)
{
    const struct sim_net *net = &s->c->net;
    uint32_t worker = (uint32_t)e->value;
    bool network = net->bytes_per_s > 0.0 || net->latency_ns > 0 || s->c->path;

    if (e->value & SIM_EXCHANGED)
        return sim_end_exchange(s, e->value & ~SIM_EXCHANGED, e->at_ns, err);
    if (s->worker[worker].gone_ns) /* lost while it was computing */
        return 0;
    if (!(e->value & SIM_ARRIVED) && network) {
        int64_t t = sim_transfer(s, worker, &s->in_free_ns, e->at_ns,
                                 s->worker[worker].push_bytes);

        if (time_queue_put(&s->queue, t, worker | SIM_ARRIVED) != 0)
            return err_nomem(err);
        return 0;
    }
    /* The coordinator has one thread, so the push waits while it is busy. */
    s->now_ns = e->at_ns > s->server_free_ns ? e->at_ns : s->server_free_ns;
    return verify_push(s, worker, e->at_ns, err) == 0 ? lose_due(s, err) : -1;
}

/* True if no worker is running and no timer of the policy can still matter. */
static bool
is_over(const struct sim *s)
{
    struct policy_host_stats hs;

    if (s->queue.n > 0)
        return false;
    policy_host_get_stats(s->host, &hs);
    return s->timer_ns == INT64_MAX || (hs.held == 0 && hs.uncommitted == 0);
}

/* Prefetches the data of the next event while the current one is handled: with
 * many workers most time would go into cache misses. */
static void
fetch_next(const struct sim *s)
{
    uint32_t worker = (uint32_t)s->queue.v[0].value;
    const struct speed *speed = &s->c->speeds->worker[worker];

    __builtin_prefetch(&s->worker[worker], 1);
    __builtin_prefetch(speed, 1);
    __builtin_prefetch(speed + 1, 1); /* it may span two cache lines */
    policy_host_fetch(s->host, worker);
}

static int
run_events(struct sim *s, struct err *err)
{
    while (!is_over(s)) {
        uint64_t updates = s->r->updates;
        struct time_queue_item e;

        if (s->timer_ns != INT64_MAX &&
            (s->queue.n == 0 || s->timer_ns <= s->queue.v[0].at_ns)) {
            if (s->timer_ns > s->now_ns)
                s->now_ns = s->timer_ns;
            if (policy_host_advance(s->host, s->now_ns, err) != 0)
                return -1;
        } else {
            e = time_queue_take(&s->queue);
            if (s->queue.n > 0 && !(s->queue.v[0].value & SIM_EXCHANGED))
                fetch_next(s);
            if (handle(s, &e, err) != 0)
                return -1;
        }
        if (s->c->on_update && !s->peer && s->r->updates != updates &&
            s->c->on_update(s->c->ctx, s->now_ns, err) != 0)
            return -1;
        if (s->now_ns >= SPEED_MAX_NS)
            return err_set(err, ERR_USAGE,
                           "virtual time ran beyond 146 years: speeds, link "
                           "or updates are too slow");
        if ((s->n_returned > 0 && rejoin_idle(s, err) != 0) ||
            (s->peer && sim_ask_snapshot(s, err) != 0))
            return -1;
    }
    return policy_host_check_committed(s->host, err);
}

static void
fill_result(struct sim *s)
{
    struct sim_result *r = s->r;
    struct policy_host_stats hs;
    double held = 0, present = 0;

    policy_host_get_stats(s->host, &hs);
    memcpy(r->histogram, policy_host_get_histogram(s->host),
           sizeof r->histogram);
    r->seconds = (double)(s->now_ns > s->server_free_ns ? s->now_ns
                                                        : s->server_free_ns) /
                 1e9;
    r->dropped = hs.dropped;
    r->events = hs.events;
    r->max_staleness = hs.max_staleness;
    r->max_gap = hs.max_gap;
    for (uint32_t i = 0; i < s->c->n; i++) {
        const struct sim_worker *w = &s->worker[i];

        held += (double)w->held_ns / 1e9;
        present += w->gone_ns ? (double)w->gone_ns / 1e9 : r->seconds;
    }
    r->waiting_share = present > 0 ? held / present : 0;
    r->link_share = present > 0 ? r->link_share / present : 0;
    if (hs.applied > 0)
        r->mean_staleness = (double)hs.sum_staleness / (double)hs.applied;
    if (r->supersteps > 0) {
        r->superstep_ms /= (double)r->supersteps;
        r->superstep_iterations /= (double)r->supersteps;
    }
}

int
sim_run(const struct sim_config *c, struct sim_result *r, struct err *err)
{
    struct sim s = {.c = c,
                    .r = r,
                    .left = c->iterations * c->batch,
                    .timer_ns = INT64_MAX};
    struct policy_host_config hc = {.lib = c->policy,
                                    .driver = &sim_driver,
                                    .ctx = &s,
                                    .max_workers = c->n,
                                    .log = c->log,
                                    .seed = c->seed};
    int x = -1;

    if (c->learner)
        hc.lacks =
            shared_get_lacks(&learner_get_ledger(c->learner)->job->shared);
    memset(r, 0, sizeof *r);
    s.worker = mem_alloc(c->n, sizeof *s.worker);
    s.has_happened = mem_alloc(c->n_losses, sizeof *s.has_happened);
    if (!s.worker || !s.has_happened) {
        err_nomem(err);
        goto out;
    }
    if (c->learner)
        learner_get_ledger(c->learner)->suspicion.log = c->log;
    if (sim_open_models(&s, &hc, err) == 0 &&
        sim_init_stages(&s, &hc, err) == 0)
        s.host = policy_host_new(&hc, err);
    if (!s.host || sim_init_peers(&s, err) != 0)
        goto out;
    for (uint32_t m = 0; m < s.n_models; m++)
        if (sim_init_codecs(&s.models[m], c->job, err) != 0)
            goto out;
    for (uint32_t i = 0; i < c->n; i++)
        if (join(&s, i, err) != 0)
            goto out;
    if (policy_host_start(s.host, 0, err) != 0 || run_events(&s, err) != 0)
        goto out;
    fill_result(&s);
    x = 0;
out:
    policy_host_free(s.host);
    time_queue_release(&s.queue);
    mem_free(s.worker);
    mem_free(s.peer);
    sim_close_models(&s);
    mem_free(s.has_happened);
    return x;
}
