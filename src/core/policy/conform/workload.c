/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/conform/workload_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/policy/exchange.h"
#include "core/policy/lib.h"
#include "core/policy/passes.h"

/* Limit of pushes: a policy that needs more drops nearly all work. */
#define MAX_PUSHES(n_batches) (1000 + 200 * (uint64_t)(n_batches))
#define SNAPSHOT_EVERY        12                 /* steps, on average */
#define LINK_VALUES           ((uint64_t)100000) /* numbers in a push */

void
workload_draw(struct workload_config *c, uint64_t seed)
{
    struct rng r;

    rng_init_key(&r, seed, RNG_TEST, 1, 0);
    c->seed = seed;
    c->n_workers = 1 + (uint32_t)rng_below(&r, rng_below(&r, 4) ? 6 : 16);
    c->n_start = 1 + (uint32_t)rng_below(&r, c->n_workers);
    if (rng_below(&r, 2))
        c->n_start = c->n_workers;
    c->n_batches = (uint32_t)rng_below(&r, 20 * (uint64_t)c->n_workers);
    c->speed = (enum workload_speed)rng_below(&r, WORKLOAD_N_SPEEDS);
    c->churn = rng_below(&r, 2) ? 0.3 * rng_unit(&r) * rng_unit(&r) : 0;
    c->n_steps = rng_below(&r, 4) ? 0 : 1 + rng_below(&r, 200);
}

int
workload_init(struct workload *s, const struct workload_config *c,
              struct err *err)
{
    struct policy_host_config hc = {.lib = c->lib,
                                    .driver = &workload_driver,
                                    .ctx = s,
                                    .max_workers = c->n_workers,
                                    .seed = c->seed,
                                    .future = c->future};

    *s = (struct workload){.config = *c, .timer_ns = INT64_MAX};
    rng_init_key(&s->rng, c->seed, RNG_TEST, 2, 0);
    s->workers = mem_alloc(c->n_workers, sizeof *s->workers);
    s->returned = mem_alloc(c->n_batches, sizeof *s->returned);
    s->uses = mem_alloc(c->n_batches, sizeof *s->uses);
    s->used = mem_alloc(c->n_batches, sizeof *s->used);
    if (!s->workers || !s->returned || !s->uses || !s->used) {
        workload_release(s);
        return err_nomem(err);
    }
    for (uint32_t i = 0; i < c->n_workers; i++)
        s->workers[i].pace_ns =
            c->speed == WORKLOAD_EQUAL
                ? WORKLOAD_MS
                : (int64_t)((double)WORKLOAD_MS * (1 + 9 * rng_unit(&s->rng)));
    workload_open_models(s, &hc);
    if (hc.tasks || workload_init_stages(s, &hc, err) == 0)
        s->host = policy_host_new(&hc, err);
    if (!s->host) {
        workload_release(s);
        return -1;
    }
    return 0;
}

void
workload_release(struct workload *s)
{
    for (uint32_t i = 0; s->workers && i < s->config.n_workers; i++)
        mem_free(s->workers[i].batches);
    policy_host_free(s->host);
    passes_free(s->stages.passes);
    s->stages.passes = NULL;
    mem_free(s->workers);
    mem_free(s->returned);
    mem_free(s->uses);
    mem_free(s->used);
    s->host = NULL;
    s->workers = NULL;
    s->returned = NULL;
    s->uses = NULL;
    s->used = NULL;
}

/* Only a policy that asks about links is told any, so the schedules of all
 * others do not depend on them. */
static bool
has_links(const struct workload *s)
{
    return s->config.lib->p.needs & EBSP_CAN_BITS;
}

/* One worker in four has no link; the others have 1 kB/s to 1 GB/s. */
static struct policy_host_link
draw_link(struct workload *s)
{
    struct policy_host_link link = {.values = LINK_VALUES};

    if (rng_below(&s->rng, 4) > 0) {
        link.rate = UINT64_C(1024) << rng_below(&s->rng, 21);
        link.latency_ns = (int64_t)rng_below(&s->rng, 1000000);
    }
    return link;
}

static int
join(struct workload *s, uint32_t worker, struct err *err)
{
    struct policy_host_link link = {0};

    if (has_links(s))
        link = draw_link(s);
    s->n_present++;
    s->n_joined++;
    s->is_closing = false;
    s->workers[worker].has_finished = false;
    if (workload_see_event(s, WORKLOAD_JOIN, worker, err) != 0)
        return -1;
    return policy_host_join_over(s->host, s->now_ns, worker, &link, err);
}

static int
leave(struct workload *s, uint32_t worker, struct err *err)
{
    s->n_present -= !s->workers[worker].has_finished;
    s->is_closing = false;
    if (workload_see_event(s, WORKLOAD_LEAVE, worker, err) != 0)
        return -1;
    workload_give_back(s, &s->workers[worker], 0);
    workload_lose_model(s, &s->workers[worker]);
    if (s->stages.passes)
        passes_forget(s->stages.passes, worker);
    return policy_host_leave(s->host, s->now_ns, worker, err);
}

static int
push(struct workload *s, uint32_t worker, struct err *err)
{
    const struct workload_worker *w = &s->workers[worker];
    size_t steps = s->stages.passes ? workload_answer_stage(s, worker)
                                    : w->n_batches - w->n_carried;
    struct policy_host_push p = {
        .samples = (steps + (w->is_local ? 0 : w->n_carried)) *
                   (1 + rng_below(&s->rng, 32)),
        .steps = steps,
        .begin = w->begin,
        .compute_ns = w->pace_ns,
        .loss = 3 * rng_unit(&s->rng),
        .gradient_norm = rng_unit(&s->rng),
    };
    struct workload_seen seen = {
        .kind = WORKLOAD_PUSH, .worker = worker, .samples = p.samples};

    p.distance = p.gradient_norm * (double)w->n_batches;
    if (s->config.n_models > 0)
        p.spread = p.loss * p.loss;
    if (has_links(s)) {
        p.bytes = rng_below(&s->rng, 8 * LINK_VALUES);
        p.transfer_ns = (int64_t)(rng_unit(&s->rng) * (double)w->pace_ns);
    }
    s->now_ns = w->done_ns;
    s->n_wakes = 0;
    if (++s->n_pushes > MAX_PUSHES(s->config.n_batches))
        return err_set(err, ERR_POLICY,
                       "policy \"%s\": no progress: %llu pushes, but only "
                       "%llu of %u mini-batches were used",
                       policy_host_get_policy(s->host),
                       (unsigned long long)s->n_pushes,
                       (unsigned long long)s->n_used, s->config.n_batches);
    if (workload_see(s, &seen, err) != 0)
        return -1;
    return policy_host_push(s->host, s->now_ns, worker, &p, err);
}

static int
wake(struct workload *s, bool is_running, struct err *err)
{
    if (s->timer_ns > s->now_ns)
        s->now_ns = s->timer_ns;
    if (!is_running)
        s->n_wakes++;
    if (workload_see_event(s, WORKLOAD_WAKE, 0, err) != 0)
        return -1;
    return policy_host_advance(s->host, s->now_ns, err);
}

/* The running worker that pushes next; n_workers: none. */
static uint32_t
find_next(const struct workload *s)
{
    const struct workload_worker *w = s->workers;
    uint32_t next = s->config.n_workers;

    for (uint32_t i = 0; i < s->config.n_workers; i++) {
        if (policy_host_get_state(s->host, i) != POLICY_HOST_RUNNING)
            continue;
        if (next == s->config.n_workers || w[i].done_ns < w[next].done_ns ||
            (w[i].done_ns == w[next].done_ns && w[i].tie < w[next].tie))
            next = i;
    }
    return next;
}

/* A random worker that can be lost, or that can join; n_workers: none. */
static uint32_t
draw_worker(struct workload *s, bool is_there)
{
    uint32_t n = s->config.n_workers, i = (uint32_t)rng_below(&s->rng, n);

    for (uint32_t k = 0; k < n; k++, i = (i + 1) % n)
        if (is_there ? policy_host_knows(s->host, i)
                     : policy_host_get_state(s->host, i) == POLICY_HOST_ABSENT)
            return i;
    return n;
}

/* Maybe lets a worker join or leave before next_ns.  True: it did. */
static bool
churn(struct workload *s, int64_t next_ns, int *r, struct err *err)
{
    bool leaves;
    uint32_t worker;

    if (s->config.churn <= 0 || rng_unit(&s->rng) >= s->config.churn)
        return false;
    leaves = rng_below(&s->rng, 2);
    worker = draw_worker(s, leaves);
    if (worker == s->config.n_workers)
        return false;
    if (next_ns != INT64_MAX && next_ns > s->now_ns)
        s->now_ns +=
            (int64_t)rng_below(&s->rng, (uint64_t)(next_ns - s->now_ns) + 1);
    *r = leaves ? leave(s, worker, err) : join(s, worker, err);
    return true;
}

/* Final checks, when all workers have left and no work remains. */
static int
finish(struct workload *s, struct err *err)
{
    if (policy_host_has_peers(s->host) && !s->is_closing) {
        s->is_closing = true;
        return policy_host_snapshot(s->host, s->now_ns, err);
    }
    s->is_done = true;
    if (policy_host_check_committed(s->host, err) != 0 ||
        workload_check_collected(s, err) != 0)
        return -1;
    if (s->n_used != s->config.n_batches)
        return err_set(err, ERR_BUG, "%llu of %u mini-batches were used",
                       (unsigned long long)s->n_used, s->config.n_batches);
    return 0;
}

static int
start(struct workload *s, struct err *err)
{
    if (s->n_joined < s->config.n_start)
        return join(s, draw_worker(s, false), err);
    if (s->config.churn > 0 && s->n_present > 0 && rng_below(&s->rng, 4) == 0)
        return leave(s, draw_worker(s, true), err);
    s->is_started = true;
    if (workload_see_event(s, WORKLOAD_START, 0, err) != 0)
        return -1;
    return policy_host_start(s->host, s->now_ns, err);
}

static bool
wants_snapshot(struct workload *s)
{
    return policy_host_has_peers(s->host) &&
           !policy_host_has_snapshot(s->host) &&
           rng_below(&s->rng, SNAPSHOT_EVERY) == 0;
}

static int
step(struct workload *s, struct err *err)
{
    struct exchange *x = workload_find_exchange(s);
    uint32_t next;
    int64_t next_ns;
    int r = 0;

    if (!s->is_started)
        return start(s, err);
    if (wants_snapshot(s))
        return policy_host_snapshot(s->host, s->now_ns, err);
    next = find_next(s);
    next_ns = next < s->config.n_workers ? s->workers[next].done_ns : INT64_MAX;
    if (x && x->ends_ns < next_ns)
        next_ns = x->ends_ns;
    if (churn(s, next_ns < s->timer_ns ? next_ns : s->timer_ns, &r, err))
        return r;
    /* lets a few timers expire after the last worker has left */
    if (s->timer_ns <= next_ns && s->timer_ns != INT64_MAX &&
        (s->n_present > 0 || s->n_wakes < 3))
        return wake(s, next < s->config.n_workers, err);
    if (x && x->ends_ns == next_ns)
        return workload_end_exchange(s, x, err);
    if (next < s->config.n_workers)
        return push(s, next, err);
    if (workload_has_work(s))
        return join(s, draw_worker(s, false), err);
    return finish(s, err);
}

/* Completes the mixes of an event, then tells who was lost in them. */
static int
finish_mixes(struct workload *s, struct err *err)
{
    while (s->is_fetching) {
        if (policy_host_resume(s->host, err) != 0)
            return -1;
        for (uint32_t i = 0; !s->is_fetching && i < s->config.n_workers; i++) {
            bool leaves = s->workers[i].is_lost && !s->workers[i].has_finished;

            s->workers[i].is_lost = false;
            if (leaves && leave(s, i, err) != 0)
                return -1;
        }
    }
    return 0;
}

int
workload_step(struct workload *s, struct err *err)
{
    int r = 0;

    s->err = err;
    if (s->config.probe)
        r = policy_host_probe(s->host, s->now_ns,
                              1000 + (uint32_t)s->n_steps % 50, err);
    s->n_steps++;
    workload_change_models(s);
    if (r == 0)
        r = step(s, err);
    if (r == 0)
        r = finish_mixes(s, err);
    if (s->n_steps == s->config.n_steps)
        s->is_done = true;
    return s->has_failed ? -1 : r;
}

int
workload_run(struct workload *s, struct err *err)
{
    while (!s->is_done)
        if (workload_step(s, err) != 0)
            return -1;
    return 0;
}
