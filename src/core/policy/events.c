/* SPDX-License-Identifier: Apache-2.0 */
/* Delivers events to the policy: each call of a driver makes one event, and
 * those that follow from it. */
#include "core/policy/host_impl.h"

#include "base/mem.h"
#include "core/policy/abi.h"

/* Consecutive WAKEs, without any other event. */
#define MAX_WAKES 100000
/* MIXED events without a push between them. */
#define MAX_REPORTS(n_workers) (100 * (uint64_t)(n_workers) + 10000)

static void
tell_progress(const struct policy_host *h, struct ebsp_event *e)
{
    bool joins = e->kind == EBSP_EVENT_JOIN;
    struct policy_host_progress p = {.batches = 1};

    if (h->config.driver->get_progress)
        p = h->config.driver->get_progress(h->config.ctx,
                                           joins ? e->worker : 0);
    e->progress = p.share;
    e->epochs = p.epochs;
    e->lr = p.lr;
    e->batches = joins ? p.batches : 0;
}

/* From ABI 1.4 on a plugin gets the whole event.  One that names 1.5 may have
 * been built against a header that had the fields of 1.6 already. */
static struct ebsp_event *
prepare(struct policy_host *h, uint32_t kind, uint32_t worker)
{
    static const size_t older[] = {ABI_1_0_EVENT, ABI_1_1_EVENT, ABI_1_2_EVENT,
                                   ABI_1_3_EVENT};
    uint16_t minor = h->config.lib->p.abi_minor;
    size_t size =
        minor < ARRAY_LEN(older) ? older[minor] : sizeof h->sent.event;

    policy_host_turn_to(h, worker);
    h->sent.event = (struct ebsp_event){
        .struct_size = (uint32_t)(h->config.future ? sizeof h->sent : size),
        .kind = kind,
        .now_ns = h->now_ns,
        .worker = worker,
        .version = h->model->version,
    };
    if (h->config.lib->p.needs & EBSP_CAN_STAY)
        tell_progress(h, &h->sent.event);
    return &h->sent.event;
}

static int
deliver(struct policy_host *h)
{
    const struct ebsp_event *e = &h->sent.event;
    const char *name = policy_host_kind_name(e->kind);
    int32_t r;

    if (e->kind != EBSP_EVENT_WAKE && !h->is_probe)
        h->n_wakes = 0;
    h->stats.events++;
    h->in_event = true;
    watchdog_enter(&h->name, name ? name : "an event of unknown kind",
                   e->worker);
    r = h->config.lib->p.on_event(h->self, e);
    watchdog_leave();
    if (r != 0 && h->err.code == ERR_OK)
        policy_host_fail(h, "failed without giving a reason");
    h->in_event = false;
    return h->err.code == ERR_OK ? 0 : -1;
}

/* Removes the worker, then sends LEAVE to the policy. */
static int
deliver_leave(struct policy_host *h, uint32_t worker, uint32_t reason)
{
    struct policy_host_worker *w = &h->workers[worker];

    if (h->has_peers && reason == EBSP_LEAVE_FINISHED)
        h->peers[worker].has_finished = true;
    else if (h->has_peers && policy_host_cancel_commands(h, worker) != 0)
        return -1;
    if (w->has_push) {
        w->has_push = false;
        h->stats.dropped++;
        if (h->config.driver->drop &&
            h->config.driver->drop(h->config.ctx, worker, &h->err) != 0)
            return policy_host_driver_failed(h, "drop");
    }
    if (w->state == POLICY_HOST_RUNNING)
        h->stats.running--;
    else if (w->state == POLICY_HOST_HELD)
        h->stats.held--;
    w->is_retained &= reason == EBSP_LEAVE_FINISHED;
    w->state = POLICY_HOST_ABSENT;
    clocks_leave(&h->clocks, worker);
    prepare(h, EBSP_EVENT_LEAVE, worker)->reason = reason;
    return deliver(h);
}

/* Delivers the LEAVEs that releases have caused, in order.  A worker leaves
 * once, so the queue never outgrows its max_workers entries. */
static int
flush_finished(struct policy_host *h)
{
    while (!h->first && h->n_told < h->n_finished)
        if (deliver_leave(h, h->finished[h->n_told++], EBSP_LEAVE_FINISHED) !=
            0)
            return -1;
    if (!h->first)
        h->n_finished = h->n_told = 0;
    return 0;
}

/* Delivers the prepared event and those that follow from it. */
static int
dispatch(struct policy_host *h)
{
    return deliver(h) != 0 ? -1 : flush_finished(h);
}

static int
begin(struct policy_host *h, int64_t now_ns, struct err *err)
{
    if (h->busy)
        return err_set(err, ERR_BUG, "the host was called by its own driver");
    if (h->err.code != ERR_OK)
        return err_set(err, h->err.code, "%s", h->err.text);
    if (h->first)
        return err_set(err, ERR_BUG, "an event while a MIX waits");
    if (now_ns < h->now_ns)
        return err_set(err, ERR_BUG, "time ran backwards: %lld after %lld ns",
                       (long long)now_ns, (long long)h->now_ns);
    if (now_ns > h->now_ns)
        h->n_spins = 0;
    h->now_ns = now_ns;
    h->wake_below = 0;
    h->busy = true;
    return 0;
}

static int
end(struct policy_host *h, struct err *err)
{
    int64_t next_ns = time_queue_next_ns(&h->timers);

    if (h->err.code == ERR_OK && h->is_started && !h->first)
        policy_host_check_deadlock(h, &h->err);
    if (next_ns != h->reported_ns) {
        h->reported_ns = next_ns;
        if (h->config.driver->timer)
            h->config.driver->timer(h->config.ctx, next_ns);
    }
    h->busy = false;
    if (h->err.code == ERR_OK)
        return 0;
    return err_set(err, h->err.code, "%s", h->err.text);
}

int
policy_host_join(struct policy_host *h, int64_t now_ns, uint32_t worker,
                 struct err *err)
{
    return policy_host_join_over(h, now_ns, worker,
                                 &(struct policy_host_link){0}, err);
}

int
policy_host_join_over(struct policy_host *h, int64_t now_ns, uint32_t worker,
                      const struct policy_host_link *link, struct err *err)
{
    struct policy_host_worker *w;
    struct ebsp_event *e;
    uint32_t present;

    if (begin(h, now_ns, err) != 0)
        return -1;
    w = worker < h->config.max_workers ? &h->workers[worker] : NULL;
    if (!w || w->state != POLICY_HOST_ABSENT) {
        err_set(&h->err, ERR_BUG, "worker %u joins %s", worker,
                w ? "twice" : "beyond max_workers");
    } else if (h->is_started && (h->config.lacks & EBSP_CAN_ELASTIC)) {
        err_set(&h->err, ERR_BUG, "worker %u joins after the start", worker);
    } else {
        *w = (struct policy_host_worker){
            .state = POLICY_HOST_HELD,
            .has_params = w->has_params && policy_host_knows(h, worker)};
        w->clock = clocks_least(&h->clocks, 0);
        h->stats.held++;
        e = prepare(h, EBSP_EVENT_JOIN, worker);
        e->clock = w->clock;
        e->rate = link->rate;
        e->latency_ns = link->latency_ns;
        e->values = link->values;
        e->bytes = link->bytes;
        e->flags = link->is_routed ? EBSP_SHARE_ROUTED : 0;
        present = h->stats.held + h->stats.running;
        if (dispatch(h) == 0 && present > h->most) {
            h->most = present;
            policy_host_read_bounds(h);
        }
    }
    return end(h, err);
}

int
policy_host_start(struct policy_host *h, int64_t now_ns, struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    if (h->is_started) {
        err_set(&h->err, ERR_BUG, "a second start");
    } else {
        h->is_started = true;
        prepare(h, EBSP_EVENT_START, EBSP_NO_WORKER);
        dispatch(h);
    }
    return end(h, err);
}

/* A worker in lockstep pushes even if its share has no samples. */
static bool
is_empty(const struct policy_host_push *push)
{
    return push->samples == 0 && push->share.total == 0;
}

void
policy_host_script_times(struct policy_host *h)
{
    h->has_scripted_times = true;
}

/* Prepares a PUSH or a PASSED. */
static struct ebsp_event *
prepare_answer(struct policy_host *h, uint32_t kind, uint32_t worker,
               const struct policy_host_push *push)
{
    const struct policy_host_worker *w = &h->workers[worker];
    struct ebsp_event *e = prepare(h, kind, worker);

    e->base_version = w->base_version;
    e->interval_ns = h->now_ns - w->released_ns;
    if (h->has_scripted_times)
        e->interval_ns = push->compute_ns;
    else if (push->away_ns < e->interval_ns)
        e->interval_ns -= push->away_ns;
    e->compute_ns = push->compute_ns;
    e->samples = push->samples;
    e->loss = push->loss;
    e->gradient_norm = push->gradient_norm;
    e->steps = push->steps;
    e->distance = push->distance;
    e->begin = push->begin;
    e->total = push->share.total;
    e->least = push->share.least;
    e->most = push->share.most;
    e->flags = push->share.flags;
    e->data_ns = push->share.data_ns;
    e->work = push->share.work;
    e->machine = push->share.route.machine;
    e->sum_rate = push->share.route.sum_rate;
    e->detour_ns = push->share.route.detour_ns;
    e->round_trip_ns = push->share.route.round_trip_ns;
    e->sum_bytes = push->share.route.sum_bytes;
    e->exact_bytes = push->share.route.exact_bytes;
    e->bytes = push->bytes;
    e->transfer_ns = push->transfer_ns;
    e->task = w->task;
    e->spread = push->spread;
    return e;
}

int
policy_host_push(struct policy_host *h, int64_t now_ns, uint32_t worker,
                 const struct policy_host_push *push, struct err *err)
{
    struct policy_host_worker *w;
    uint64_t clock, gap;

    if (begin(h, now_ns, err) != 0)
        return -1;
    if (policy_host_get_state(h, worker) != POLICY_HOST_RUNNING ||
        ((is_empty(push) || push->steps == 0) && !h->workers[worker].carries)) {
        err_set(&h->err, ERR_BUG,
                "push of worker %u, which is not running, or of nothing",
                worker);
        return end(h, err);
    }
    w = &h->workers[worker];
    if (is_empty(push) && w->samples == 0) {
        policy_host_fail(h,
                         "no mini-batch is left for worker %u, but the work "
                         "that it carries is never collected",
                         worker);
        return end(h, err);
    }
    w->state = POLICY_HOST_HELD;
    h->stats.running--;
    h->stats.held++;
    if (w->is_passing) {
        prepare_answer(h, EBSP_EVENT_PASSED, worker, push);
        dispatch(h);
        return end(h, err);
    }
    clock = clocks_tick(&h->clocks, worker);
    gap = clock - clocks_least(&h->clocks, clock);
    w->has_push = true;
    w->is_retained = false;
    w->samples = push->samples;
    h->stats.pushes++;
    h->n_reports = 0;
    if (gap > h->stats.max_gap)
        h->stats.max_gap = gap;
    prepare_answer(h, EBSP_EVENT_PUSH, worker, push)->clock = clock;
    if ((h->bounds.flags & EBSP_BOUND_GAP) && gap > h->bounds.max_gap)
        policy_host_fail(
            h,
            "promised a clock gap of at most %llu, but worker %u is at "
            "clock %llu and the slowest at %llu",
            (unsigned long long)h->bounds.max_gap, worker,
            (unsigned long long)clock, (unsigned long long)(clock - gap));
    else
        dispatch(h);
    return end(h, err);
}

int
policy_host_leave(struct policy_host *h, int64_t now_ns, uint32_t worker,
                  struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    if (policy_host_knows(h, worker) &&
        deliver_leave(h, worker, EBSP_LEAVE_LOST) == 0)
        flush_finished(h);
    return end(h, err);
}

int
policy_host_finish(struct policy_host *h, int64_t now_ns, uint32_t worker,
                   struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    if (policy_host_get_state(h, worker) != POLICY_HOST_RUNNING)
        err_set(&h->err, ERR_BUG, "worker %u finishes, but is not running",
                worker);
    else if (deliver_leave(h, worker, EBSP_LEAVE_FINISHED) == 0)
        flush_finished(h);
    return end(h, err);
}

/* Fails when timers only lead to timers: a deadlock when no worker is running,
 * and an endless loop when time does not advance. */
static void
count_wake(struct policy_host *h)
{
    if (++h->n_wakes >= MAX_WAKES)
        policy_host_fail(
            h, "asks for %d timers between two other events, while %s",
            MAX_WAKES,
            h->stats.running > 0 ? "workers are running"
            : h->stats.held > 0  ? "all workers are held"
                                 : "no worker is there");
}

/* No timer is set before now, so a new timer never precedes an old one that is
 * due. */
static void
deliver_timers(struct policy_host *h)
{
    while (h->err.code == ERR_OK && !h->first &&
           time_queue_next_ns(&h->timers) <= h->now_ns && h->timers.n > 0 &&
           h->timers.v[0].order < h->wake_below) {
        struct time_queue_item t = time_queue_take(&h->timers);

        prepare(h, EBSP_EVENT_WAKE, EBSP_NO_WORKER)->cookie = t.value;
        if (dispatch(h) == 0)
            count_wake(h);
    }
}

int
policy_host_advance(struct policy_host *h, int64_t now_ns, struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    h->wake_below = h->timers.next_order;
    deliver_timers(h);
    return end(h, err);
}

int
policy_host_resume(struct policy_host *h, struct err *err)
{
    h->busy = true;
    if (h->err.code == ERR_OK && policy_host_run_deferred(h) == 0 &&
        flush_finished(h) == 0)
        deliver_timers(h);
    return end(h, err);
}

int
policy_host_exchanged(struct policy_host *h, int64_t now_ns, struct exchange *x,
                      struct err *err)
{
    struct exchange was = *x;

    if (begin(h, now_ns, err) != 0)
        return -1;
    if (policy_host_end_exchange(h, x) == 0 && flush_finished(h) == 0 &&
        (was.flags & EBSP_MIX_REPORT)) {
        struct ebsp_event *e = prepare(h, EBSP_EVENT_MIXED, EBSP_NO_WORKER);

        e->cookie = was.cookie;
        e->distance = was.distance;
        if (++h->n_reports > MAX_REPORTS(h->most))
            policy_host_fail(h, "mixes for ever: %llu times without a push",
                             (unsigned long long)h->n_reports);
        else
            dispatch(h);
    }
    return end(h, err);
}

int
policy_host_snapshot(struct policy_host *h, int64_t now_ns, struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    if (!h->has_peers || !h->is_started || h->exchanges.has_snapshot) {
        err_set(&h->err, ERR_BUG, "no snapshot can be asked for here");
    } else {
        prepare(h, EBSP_EVENT_SNAPSHOT, EBSP_NO_WORKER);
        dispatch(h);
    }
    return end(h, err);
}

int
policy_host_probe(struct policy_host *h, int64_t now_ns, uint32_t kind,
                  struct err *err)
{
    if (begin(h, now_ns, err) != 0)
        return -1;
    h->is_probe = true;
    prepare(h, kind, EBSP_NO_WORKER);
    dispatch(h);
    h->is_probe = false;
    return end(h, err);
}
