/* SPDX-License-Identifier: Apache-2.0 */
#include "sim/sim.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/time_queue.h"
#include "sim/learner.h"

#include <ebsp/policy.h>

#include <string.h>

/* An item of the queue is a worker that has computed its push, and with this
 * bit one whose push has arrived. */
#define ARRIVED (UINT64_C(1) << 32)

struct sim_worker {
    int64_t held_since_ns, held_ns;
    int64_t computing_ns; /* of its current iteration */
    uint32_t steps;
    uint64_t samples; /* of its current iteration */
    uint64_t carried; /* samples of LOCAL work in its model */
    int64_t gone_ns;  /* when it was lost; 0: it was not */
    bool idle;        /* it found no mini-batch */
    bool is_local;    /* its order is LOCAL */
    bool is_mixed;    /* its next order brings the server's part of a MIX */
};

struct sim {
    const struct sim_config *c;
    struct policy_host *host;
    struct time_queue queue;
    struct sim_worker *worker;
    int64_t now_ns;         /* of the current event */
    int64_t server_free_ns; /* the coordinator applies updates until then */
    int64_t in_free_ns, out_free_ns; /* when its links are free */
    int64_t timer_ns;
    uint64_t left;       /* samples not handed out */
    uint64_t carried;    /* samples, of all workers */
    uint64_t n_returned; /* returned since idle workers last joined */
    uint32_t n_idle;
    bool *has_happened; /* [n_losses]: it has happened */
    struct sim_result *r;
};

/* Adds times, up to SPEED_MAX_NS, where the simulation fails. */
static int64_t
later(int64_t t, int64_t by_ns)
{
    return t < SPEED_MAX_NS - by_ns ? t + by_ns : SPEED_MAX_NS;
}

/* Arrival time of a transfer of a worker over a link of the coordinator, begun
 * at t. */
static int64_t
transfer(const struct sim *s, uint32_t worker, int64_t *link_free, int64_t t,
         uint64_t bytes)
{
    const struct sim_net *net = &s->c->net;

    if (s->c->path) {
        const struct sim_path *p = &s->c->path[worker];

        t = later(t, p->latency_ns);
        if (p->bytes_per_s > 0.0)
            t = later(t, speed_clamp((double)bytes / p->bytes_per_s * 1e9));
    }
    if (net->bytes_per_s > 0.0 && bytes > 0) {
        if (*link_free > t)
            t = *link_free;
        t = later(t, speed_clamp((double)bytes / net->bytes_per_s * 1e9));
        *link_free = t;
    }
    return later(t, net->latency_ns);
}

/* ---- the driver ---------------------------------------------------------- */

static void
set_carried(struct sim *s, struct sim_worker *w, uint64_t samples)
{
    s->carried += samples - w->carried;
    w->carried = samples;
}

/* The worker's model is lost or overwritten. */
static int
forget(struct sim *s, uint32_t worker, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];

    if (w->carried == 0)
        return 0;
    s->n_returned += w->carried / s->c->batch + 1;
    s->left += w->carried;
    set_carried(s, w, 0);
    return s->c->learner ? learner_forget(s->c->learner, worker, err) : 0;
}

static int
on_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct sim *s = ctx;
    struct sim_worker *w = &s->worker[worker];

    set_carried(s, w, w->is_local ? w->carried + w->samples : 0);
    return s->c->learner ? learner_add(s->c->learner, worker, weight, err) : 0;
}

static int
on_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
          struct err *err)
{
    struct sim *s = ctx;
    int64_t start =
        s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;
    double lr;

    s->server_free_ns = later(start, s->c->net.apply_ns);
    s->r->updates++;
    s->r->samples += samples;
    return s->c->learner
               ? learner_commit(s->c->learner, weight, pushes, &lr, err)
               : 0;
}

static int
on_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct sim *s = ctx;

    s->n_returned += s->worker[worker].steps;
    s->left += s->worker[worker].samples;
    if (!s->worker[worker].is_local && forget(s, worker, err) != 0)
        return -1;
    return s->c->learner ? learner_drop(s->c->learner, worker, err) : 0;
}

/* The coordinator asks for the models, and does nothing else until they are
 * there. */
static int
on_mix(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct sim *s = ctx;
    uint64_t bytes = s->c->net.pull_bytes; /* a model is not compressed */
    int64_t start =
        s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;

    *waits = false;
    if (s->c->learner && learner_mix(s->c->learner, m, err) != 0)
        return -1;
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct sim_worker *w = &s->worker[x->worker];

        if (mix_gives(x)) {
            int64_t t = transfer(s, x->worker, &s->out_free_ns, start, 0);

            t = transfer(s, x->worker, &s->in_free_ns, t, bytes);
            if (t > s->server_free_ns)
                s->server_free_ns = t;
            s->r->bytes_pushed += bytes;
            s->r->samples += w->carried;
            set_carried(s, w, 0);
        }
        w->is_mixed |= mix_takes(x);
        if (mix_takes(x) && x->own == 0 && forget(s, x->worker, err) != 0)
            return -1;
    }
    if (mix_count_givers(m) > 0) {
        s->server_free_ns = later(s->server_free_ns, s->c->net.apply_ns);
        s->r->updates++;
    }
    return 0;
}

static int
take_work(struct sim *s, uint32_t worker, const struct policy_host_release *how,
          struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    uint64_t batch = how->batch ? how->batch : s->c->batch;
    bool none;

    if (!s->c->learner) {
        w->samples = how->steps * batch;
        if (w->samples > s->left)
            w->samples = s->left;
        w->steps = (uint32_t)((w->samples + batch - 1) / batch);
        s->left -= w->samples;
        return 0;
    }
    if (learner_release(s->c->learner, worker, worker, how, &none, err) != 0)
        return -1;
    w->steps = none ? 0 : learner_get_share(s->c->learner, worker)->n;
    w->samples = none ? 0 : learner_get_share(s->c->learner, worker)->samples;
    return 0;
}

/* The unit of the speeds' numbers for a step of so many samples.  The job's own
 * mini-batch always takes the full time. */
static double
get_unit_ns(const struct sim *s, const struct policy_host_release *how,
            double samples)
{
    double unit_ns = s->c->unit_ns > 0 ? s->c->unit_ns : 1e6;

    return how->batch
               ? unit_ns * speed_size_factor(s->c->fixed, samples, s->c->batch)
               : unit_ns;
}

/* Times are known in advance here, so a limit becomes a number of steps. */
static struct policy_host_release
apply_limit(const struct sim *s, uint32_t worker,
            struct policy_host_release how, int64_t begin)
{
    const struct speed *speed = &s->c->speeds->worker[worker];
    double unit_ns = get_unit_ns(s, &how, how.batch);
    uint32_t n = 0;

    for (int64_t t = begin; n < how.steps && t - begin < how.limit_ns; n++)
        t = later(t, speed_time(speed, speed->at + n, t, unit_ns));
    how.steps = n;
    how.limit_ns = 0;
    return how;
}

/* Schedules the end of the worker's order. */
static int
compute(struct sim *s, uint32_t worker, const struct policy_host_release *how,
        int64_t begin, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    struct speed *speed = &s->c->speeds->worker[worker];
    double unit_ns =
        w->steps ? get_unit_ns(s, how, (double)w->samples / w->steps) : 0;
    int64_t t = begin;

    for (uint32_t i = 0; i < w->steps; i++)
        t = later(t, speed_time(speed, speed->at++, t, unit_ns));
    w->computing_ns = t - begin;
    w->is_local = how->contribution == EBSP_PUSH_LOCAL;
    return time_queue_put(&s->queue, t, worker) == 0 ? 0 : err_nomem(err);
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct sim *s = ctx;
    struct sim_worker *w = &s->worker[worker];
    int64_t t = s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;
    bool pulls = !how->keep || w->is_mixed;
    uint64_t bytes = pulls ? s->c->net.pull_bytes : 0;
    int64_t out_free_ns = s->out_free_ns; /* if there is work for it */
    int64_t begin = pulls ? transfer(s, worker, &out_free_ns, t, bytes) : t;
    struct policy_host_release limited;

    if (how->limit_ns > 0) {
        limited = apply_limit(s, worker, *how, begin);
        how = &limited;
    }
    if ((!how->keep && forget(s, worker, err) != 0) ||
        take_work(s, worker, how, err) != 0)
        return -1;
    w->held_ns += t - w->held_since_ns;
    if (w->steps == 0 && w->carried == 0) {
        w->idle = true;
        s->n_idle++;
        *finished = true;
        return 0;
    }
    w->is_mixed = false;
    s->out_free_ns = out_free_ns;
    s->r->bytes_pulled += bytes;
    return compute(s, worker, how, begin, err);
}

static void
on_timer(void *ctx, int64_t at_ns)
{
    struct sim *s = ctx;

    s->timer_ns = at_ns;
}

static double
value_of(const struct policy_host_value *v, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(v[i].name, name))
            return v[i].value;
    return 0;
}

static void
on_note(void *ctx, const char *name, const struct policy_host_value *v,
        size_t n)
{
    struct sim *s = ctx;
    double ms = value_of(v, n, "length_ms");

    if (!strcmp(name, "superstep") && ms > 0) {
        s->r->supersteps++;
        s->r->superstep_ms += ms;
        s->r->superstep_iterations += value_of(v, n, "iterations");
        if (ms > s->r->longest_superstep_ms)
            s->r->longest_superstep_ms = ms;
    }
}

/* Without a job the run is one epoch at the rate 1. */
static struct policy_host_progress
on_get_progress(void *ctx, uint32_t worker)
{
    const struct sim *s = ctx;
    const struct sim_config *c = s->c;
    uint64_t done = s->r->samples + s->carried;
    double share;

    if (c->learner)
        return ledger_get_progress(learner_get_ledger(c->learner), worker);
    share = done ? (double)done / (double)(c->iterations * c->batch) : 0;
    return (struct policy_host_progress){.share = share,
                                         .epochs = share,
                                         .lr = 1,
                                         .batches =
                                             (c->iterations + c->n - 1) / c->n};
}

static const struct policy_host_driver driver = {
    .add = on_add,
    .commit = on_commit,
    .drop = on_drop,
    .release = on_release,
    .mix = on_mix,
    .timer = on_timer,
    .note = on_note,
    .get_progress = on_get_progress,
};

/* ---- events -------------------------------------------------------------- */

static bool
has_work(const struct sim *s, uint32_t worker)
{
    if (!s->c->learner)
        return s->left > 0;
    return assign_has(learner_get_ledger(s->c->learner)->assign, worker);
}

/* Lets one idle worker join for each returned mini-batch, unless it is already
 * taken by the worker whose push was dropped. */
static int
rejoin_idle(struct sim *s, struct err *err)
{
    uint64_t invite = s->n_returned;

    s->n_returned = 0;
    if (s->n_idle == 0 || (!s->c->learner && s->left == 0))
        return 0;
    for (uint32_t i = 0; invite > 0 && i < s->c->n; i++) {
        struct sim_worker *w = &s->worker[i];

        if (!w->idle || !has_work(s, i))
            continue;
        w->idle = false;
        s->n_idle--;
        invite--;
        w->held_since_ns = s->now_ns;
        if (policy_host_join(s->host, s->now_ns, i, err) != 0)
            return -1;
    }
    return 0;
}

static uint64_t
get_push_bytes(const struct sim *s, uint32_t worker)
{
    return s->worker[worker].is_local ? 0 : s->c->net.push_bytes;
}

static int
handle_push(struct sim *s, uint32_t worker, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    struct policy_host_push push = {.samples = w->samples +
                                               (w->is_local ? 0 : w->carried),
                                    .steps = w->steps};

    if (s->c->learner) {
        if (learner_check(s->c->learner, worker, err) != 0)
            return -1;
        push = *learner_get_push(s->c->learner, worker);
    }
    push.compute_ns = w->computing_ns;
    w->held_since_ns = s->now_ns;
    s->r->iterations += w->steps;
    s->r->bytes_pushed += get_push_bytes(s, worker);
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
    w->gone_ns = s->now_ns > 0 ? s->now_ns : 1;
    s->r->lost++;
    if (w->idle) {
        w->idle = false;
        s->n_idle--;
    }
    if (state == POLICY_HOST_HELD)
        w->held_ns += s->now_ns - w->held_since_ns;
    if ((state == POLICY_HOST_RUNNING && on_drop(s, worker, err) != 0) ||
        forget(s, worker, err) != 0)
        return -1;
    return policy_host_leave(s->host, s->now_ns, worker, err);
}

static int
lose_due(struct sim *s, struct err *err)
{
    for (size_t i = 0; i < s->c->n_losses; i++) {
        const struct sim_loss *l = &s->c->loss[i];

        if (s->has_happened[i] || s->r->samples < l->samples)
            continue;
        s->has_happened[i] = true;
        if (lose_worker(s, l->worker, err) != 0)
            return -1;
    }
    return 0;
}

static int
handle(struct sim *s, const struct time_queue_item *e, struct err *err)
{
    const struct sim_net *net = &s->c->net;
    uint32_t worker = (uint32_t)e->value;
    bool network = net->bytes_per_s > 0.0 || net->latency_ns > 0 || s->c->path;

    if (s->worker[worker].gone_ns) /* lost while it was computing */
        return 0;
    if (!(e->value & ARRIVED) && network) {
        int64_t t = transfer(s, worker, &s->in_free_ns, e->at_ns,
                             get_push_bytes(s, worker));

        if (time_queue_put(&s->queue, t, worker | ARRIVED) != 0)
            return err_nomem(err);
        return 0;
    }
    /* The coordinator has one thread, so the push waits while it is busy. */
    s->now_ns = e->at_ns > s->server_free_ns ? e->at_ns : s->server_free_ns;
    return handle_push(s, worker, err) == 0 ? lose_due(s, err) : -1;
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
            if (s->queue.n > 0)
                fetch_next(s);
            if (handle(s, &e, err) != 0)
                return -1;
        }
        if (s->c->on_update && s->r->updates != updates &&
            s->c->on_update(s->c->ctx, s->now_ns, err) != 0)
            return -1;
        if (s->now_ns >= SPEED_MAX_NS)
            return err_set(err, ERR_USAGE,
                           "virtual time ran beyond 146 years: speeds, link "
                           "or updates are too slow");
        if (s->n_returned > 0 && rejoin_idle(s, err) != 0)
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
                                    .driver = &driver,
                                    .ctx = &s,
                                    .max_workers = c->n,
                                    .seed = c->seed};
    int x = -1;

    memset(r, 0, sizeof *r);
    s.worker = mem_alloc(c->n, sizeof *s.worker);
    s.has_happened = mem_alloc(c->n_losses, sizeof *s.has_happened);
    if (!s.worker || !s.has_happened) {
        err_nomem(err);
        goto out;
    }
    s.host = policy_host_new(&hc, err);
    if (!s.host)
        goto out;
    for (uint32_t i = 0; i < c->n; i++)
        if (policy_host_join(s.host, 0, i, err) != 0)
            goto out;
    if (policy_host_start(s.host, 0, err) != 0 || run_events(&s, err) != 0)
        goto out;
    fill_result(&s);
    x = 0;
out:
    policy_host_free(s.host);
    time_queue_release(&s.queue);
    mem_free(s.worker);
    mem_free(s.has_happened);
    return x;
}
