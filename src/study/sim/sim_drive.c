/* SPDX-License-Identifier: Apache-2.0 */
/* What the actions of a policy cost in virtual time. */
#include "base/err.h"
#include "study/sim/learner.h"
#include "study/sim/sim_impl.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

int64_t
sim_later(int64_t t, int64_t by_ns)
{
    return t < SPEED_MAX_NS - by_ns ? t + by_ns : SPEED_MAX_NS;
}

double
sim_get_unit_ns(const struct sim *s)
{
    return s->model->unit_ns > 0 ? s->model->unit_ns : 1e6;
}

int64_t
sim_transfer(const struct sim *s, uint32_t worker, int64_t *link_free,
             int64_t t, uint64_t bytes)
{
    const struct sim_net *net = &s->c->net;

    if (s->c->path) {
        const struct sim_path *p = &s->c->path[worker];

        t = sim_later(t, p->latency_ns);
        if (p->bytes_per_s > 0.0)
            t = sim_later(t, speed_clamp((double)bytes / p->bytes_per_s * 1e9));
    }
    if (net->bytes_per_s > 0.0 && bytes > 0) {
        if (*link_free > t)
            t = *link_free;
        t = sim_later(t, speed_clamp((double)bytes / net->bytes_per_s * 1e9));
        *link_free = t;
    }
    return sim_later(t, net->latency_ns);
}

/* ---- the driver ---------------------------------------------------------- */

static void
set_carried(struct sim *s, struct sim_worker *w, uint64_t samples)
{
    s->carried += samples - w->carried;
    w->carried = samples;
}

void
sim_collect(struct sim *s, uint32_t worker)
{
    s->r->samples += s->worker[worker].carried;
    set_carried(s, &s->worker[worker], 0);
}

int
sim_forget(struct sim *s, uint32_t worker, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];

    if (w->carried == 0)
        return 0;
    s->n_returned += w->carried / s->model->batch + 1;
    s->left += w->carried;
    set_carried(s, w, 0);
    return s->model->learner ? learner_forget(s->model->learner, worker, err)
                             : 0;
}

static int
on_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct sim *s = ctx;
    struct sim_worker *w = &s->worker[worker];

    set_carried(s, w, w->is_local ? w->carried + w->samples : 0);
    return s->model->learner
               ? learner_add(s->model->learner, worker, weight, err)
               : 0;
}

static int
on_retain(void *ctx, uint32_t worker, struct err *err)
{
    const struct sim *s = ctx;

    return s->model->learner ? learner_retain(s->model->learner, worker, err)
                             : 0;
}

static int
on_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    const struct sim *s = ctx;

    return s->model->learner
               ? learner_reuse(s->model->learner, worker, weight, err)
               : 0;
}

static int
on_debias(void *ctx, uint32_t rounds, struct err *err)
{
    const struct sim *s = ctx;

    return s->model->learner ? learner_debias(s->model->learner, rounds, err)
                             : 0;
}

static int
on_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
          bool is_covered, uint32_t task, struct err *err)
{
    struct sim *s = ctx;
    int64_t start =
        s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;
    double lr;

    (void)task;
    s->server_free_ns = sim_later(start, s->c->net.apply_ns);
    s->r->updates++;
    s->r->samples += samples;
    return s->model->learner ? learner_commit(s->model->learner, weight, pushes,
                                              is_covered, &lr, err)
                             : 0;
}

/* A step of the coordinator on shared samples takes as long as an update. */
static void
take_shared_steps(struct sim *s, uint64_t steps)
{
    if (s->server_free_ns < s->now_ns)
        s->server_free_ns = s->now_ns;
    s->server_free_ns =
        sim_later(s->server_free_ns,
                  speed_clamp((double)steps * (double)s->c->net.apply_ns));
}

static int
on_add_shared(void *ctx, double weight, uint32_t steps, bool *waits,
              struct err *err)
{
    struct sim *s = ctx;

    *waits = false;
    take_shared_steps(s, steps > 0 ? steps : 1);
    return s->model->learner
               ? learner_add_shared(s->model->learner, weight, steps, err)
               : 0;
}

static int
on_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct sim *s = ctx;

    s->n_returned += s->worker[worker].steps;
    s->left += s->worker[worker].samples;
    if (!s->worker[worker].is_local && sim_forget(s, worker, err) != 0)
        return -1;
    return s->model->learner ? learner_drop(s->model->learner, worker, err) : 0;
}

/* The coordinator asks for the models, and does nothing else until they are
 * there. */
static int
on_mix(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct sim *s = ctx;
    uint64_t bytes = s->model->pull_bytes; /* a model is not compressed */
    int64_t start =
        s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;

    *waits = false;
    if (s->model->learner && learner_mix(s->model->learner, m, err) != 0)
        return -1;
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct sim_worker *w = &s->worker[x->worker];

        if (mix_gives(x)) {
            int64_t t = sim_transfer(s, x->worker, &s->out_free_ns, start, 0);

            t = sim_transfer(s, x->worker, &s->in_free_ns, t, bytes);
            if (t > s->server_free_ns)
                s->server_free_ns = t;
            s->r->bytes_pushed += bytes;
            sim_collect(s, x->worker);
        }
        w->is_mixed |= mix_takes(x);
        if (mix_takes(x) && x->own == 0 && sim_forget(s, x->worker, err) != 0)
            return -1;
    }
    if (m->steps > 0)
        take_shared_steps(s, (uint64_t)m->steps * mix_count_givers(m));
    if (mix_count_givers(m) > 0) {
        s->server_free_ns = sim_later(s->server_free_ns, s->c->net.apply_ns);
        s->r->updates++;
    }
    return 0;
}

/* Without a learner: hands out up to so many samples. */
static uint64_t
take_samples(struct sim *s, uint64_t wanted)
{
    uint64_t samples = wanted < s->left ? wanted : s->left;

    s->left -= samples;
    return samples;
}

/* *ahead: the steps of the order's overlap. */
static int
take_work(struct sim *s, uint32_t worker, const struct policy_host_release *how,
          struct sim_ahead *ahead, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    uint64_t batch = how->batch ? how->batch : s->model->batch;
    const struct order *o;
    bool none;

    if (!s->model->learner) {
        w->samples = w->ahead.samples;
        if (w->samples < how->steps * batch)
            w->samples += take_samples(s, how->steps * batch - w->samples);
        w->steps = (uint32_t)((w->samples + batch - 1) / batch);
        ahead->samples = take_samples(s, how->overlap * batch);
        ahead->steps = (uint32_t)((ahead->samples + batch - 1) / batch);
        return 0;
    }
    if (learner_release(s->model->learner, worker, worker, how, &none, err) !=
        0)
        return -1;
    o = learner_get_order(s->model->learner, worker);
    w->steps = none ? 0 : o->n;
    w->samples = none ? 0 : o->samples;
    ahead->steps = (uint32_t)o->ahead.n;
    ahead->samples = o->ahead.samples;
    return 0;
}

/* What the network of an order costs, as shares of the whole one. */
struct size {
    double time, bytes;
};

/* Without a job both are its share of the units. */
static int
measure(const struct sim *s, const struct policy_host_release *how,
        struct size *size, struct err *err)
{
    const struct graph *whole, *part;
    struct ledger *l;

    size->time = size->bytes = how->end > 0 ? how->end - how->begin : 1;
    if (how->end == 0 || !s->model->learner)
        return 0;
    l = learner_get_ledger(s->model->learner);
    if (subnet_set(&l->subnet, l->job->graph, &l->job->doc,
                   how->end - how->begin, err) != 0)
        return -1;
    whole = l->job->graph;
    part = l->subnet.graph;
    size->time = graph_get_flop(part) / graph_get_flop(whole);
    size->bytes = (double)graph_get_segments(part)->n_params /
                  fmax(1, (double)graph_get_segments(whole)->n_params);
    return 0;
}

/* The unit of the speeds' numbers for a step of so many samples.  The job's own
 * mini-batch always takes the full time. */
static double
get_unit_ns(const struct sim *s, const struct policy_host_release *how,
            double samples)
{
    double unit_ns = sim_get_unit_ns(s);

    return how->batch ? unit_ns * speed_size_factor(s->c->fixed, samples,
                                                    s->model->batch)
                      : unit_ns;
}

/* Times are known in advance here, so a limit becomes a number of steps. */
static struct policy_host_release
apply_limit(const struct sim *s, uint32_t worker,
            struct policy_host_release how, double size, int64_t begin)
{
    const struct speed *speed = &s->c->speeds->worker[worker];
    double unit_ns = size * get_unit_ns(s, &how, how.batch);
    uint32_t n = 0;

    for (int64_t t = begin; n < how.steps && t - begin < how.limit_ns; n++)
        t = sim_later(t, speed_time(speed, speed->at + n, t, unit_ns));
    how.steps = n;
    how.limit_ns = 0;
    return how;
}

/* Ends a partial gradient at its limit.  Without a job all numbers take equally
 * long. */
static int
cut_short(struct sim *s, uint32_t worker, int64_t limit_ns, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    struct learner *l = s->model->learner;

    if (w->computing_ns > limit_ns) {
        const struct graph *g = l ? learner_get_ledger(l)->job->graph : NULL;
        double share = (double)limit_ns / (double)w->computing_ns;

        w->computing_ns = limit_ns;
        w->begin = fmin(1, g ? (double)parts_count_missing(g, share) /
                                   (double)graph_get_segments(g)->n_floats
                             : (1 - share) / (1 - PARTS_FORWARD));
    }
    return l ? learner_finish(l, worker, 1, w->begin, err) : 0;
}

/* Returns when n steps that begin at t end. */
static int64_t
take_steps(struct speed *speed, uint32_t n, int64_t t, double unit_ns)
{
    for (uint32_t i = 0; i < n; i++)
        t = sim_later(t, speed_time(speed, speed->at++, t, unit_ns));
    return t;
}

/* Schedules the end of the worker's order, whose parameters are there at
 * `begin`.  Its overlap follows. */
static int
compute(struct sim *s, uint32_t worker, const struct policy_host_release *how,
        struct sim_ahead ahead, double size, int64_t begin, struct err *err)
{
    struct sim_worker *w = &s->worker[worker];
    struct speed *speed = &s->c->speeds->worker[worker];
    double unit_ns =
        w->steps ? size * get_unit_ns(s, how, (double)w->samples / w->steps)
                 : 0;
    uint32_t left = w->steps > w->ahead.steps ? w->steps - w->ahead.steps : 0;
    int64_t t;

    if (begin < w->ahead.end_ns)
        begin = w->ahead.end_ns;
    w->computing_ns = take_steps(speed, left, begin, unit_ns) - begin;
    w->begin = 0;
    if (how->partial && cut_short(s, worker, how->limit_ns, err) != 0)
        return -1;
    t = begin + w->computing_ns;
    w->computing_ns += w->ahead.computing_ns;
    ahead.end_ns = take_steps(speed, ahead.steps, t, unit_ns);
    ahead.computing_ns = ahead.end_ns - t;
    w->ahead = ahead;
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
    int64_t begin = t,
            out_free_ns = s->out_free_ns; /* if there is work for it */
    struct policy_host_release limited;
    struct sim_ahead ahead = {0};
    struct size size;
    uint64_t bytes = 0;

    if (measure(s, how, &size, err) != 0)
        return -1;
    if (pulls) {
        bytes = (uint64_t)(size.bytes * (double)sim_count_pulled(s, w, how));
        begin = sim_transfer(s, worker, &out_free_ns, t, bytes);
    }
    if (how->limit_ns > 0 && !how->partial) {
        limited = apply_limit(s, worker, *how, size.time, begin);
        how = &limited;
    }
    if ((!how->keep && sim_forget(s, worker, err) != 0) ||
        take_work(s, worker, how, &ahead, err) != 0)
        return -1;
    w->held_ns += t - w->held_since_ns;
    if (w->steps == 0 && (w->carried == 0 || s->peer)) {
        w->idle = true;
        s->n_idle++;
        *finished = true;
        return 0;
    }
    w->is_mixed = false;
    w->is_local = how->contribution == EBSP_PUSH_LOCAL;
    w->push_bytes = (uint64_t)(size.bytes * (double)sim_count_pushed(s, how));
    if (pulls)
        sim_note_pull(s, w, how);
    w->pull_bytes = bytes;
    w->ordered_ns = t;
    s->out_free_ns = out_free_ns;
    s->r->bytes_pulled += bytes;
    return compute(s, worker, how, ahead, size.time, begin, err);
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

    if (s->model->learner)
        return ledger_get_progress(learner_get_ledger(s->model->learner),
                                   worker);
    share = done ? (double)done / (double)(c->iterations * c->batch) : 0;
    return (struct policy_host_progress){.share = share,
                                         .epochs = share,
                                         .lr = 1,
                                         .batches =
                                             (c->iterations + c->n - 1) / c->n};
}

const struct policy_host_driver sim_driver = {
    .add = on_add,
    .retain = on_retain,
    .reuse = on_reuse,
    .debias = on_debias,
    .commit = on_commit,
    .drop = on_drop,
    .release = on_release,
    .mix = on_mix,
    .add_shared = on_add_shared,
    .exchange = sim_start_exchange,
    .timer = on_timer,
    .note = on_note,
    .get_progress = on_get_progress,
};
