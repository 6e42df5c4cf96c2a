/* SPDX-License-Identifier: Apache-2.0 */
/* Plays a program in lockstep under a policy, in virtual time. */
#ifndef EBSP_TEST_LOCKSTEP_RIG_H
#define EBSP_TEST_LOCKSTEP_RIG_H

#include "base/err.h"
#include "base/rng.h"
#include "core/policy/host.h"
#include "plugins.h"
#include "tap.h"

#include <ebsp/client.h>

#include <math.h>

#define N             5
#define MS            1e6
#define FIRST_REST_NS 30000000000
#define MOST_SIZE     129
#define MOST_PLANNED  16
#define STALL         10 /* times as long as the pass */
#define VALUES        3000000

/* Times are in milliseconds. */
struct device {
    double each, fixed; /* of a pass: for each sample, and besides */
    double copying;     /* of gradients, unless it is alone */
    double loading;     /* of a sample; alone that goes on during the pass */
    uint32_t most;
    uint32_t machine; /* as in a push; 0: none is told */
    double round_trip;
};

struct seat {
    bool is_member, has_stood_in, has_rested;
    int64_t back_ns;
    struct policy_host_release how;
    uint64_t share; /* that it has computed last */
    /* Its passes of a planned window, as foreseen and as they were. */
    double work, real_work;
    unsigned n_seen[MOST_SIZE];
};

struct world {
    /* What a test sets. */
    struct device device[N]; /* up to the first without `each` */
    uint32_t total;          /* 0: 128 */
    uint32_t window;         /* of whole mini-batches; 0: they are cut */
    double sum;              /* the coordinator's time in a step of several */
    double compiling;        /* of each new size */
    double noise;            /* times vary by up to this share */
    uint32_t flags;          /* of all pushes */
    bool keeps_lead;
    /* The lead has the first mini-batch, and a part takes so much longer. */
    double splitting;
    bool ends_early; /* a window ends after the lead's mini-batches */
    /* The cables' time for an exact sum among the machines up to this one, as
     * it is told, and as it is if that differs. */
    double cable[N + 1], real_cable[N + 1];
    double hidden;  /* the share of the computing that hides it */
    bool is_narrow; /* gradients have 16 bits */
    uint64_t seed;
    bool tells; /* of its passes, so that its windows can be planned */
    /* Planned passes are lognormal, with these foreseen and random spreads. */
    double lengths, luck;
    double stalls; /* the chance of one in a planned pass */

    struct policy_lib lib;
    struct policy_host *host;
    struct err err;
    struct rng rng;
    struct seat seat[N];
    uint32_t n, lead, n_steps, n_rests;
    uint32_t n_on_trial; /* releases of worker 0 */
    uint32_t n_sized;    /* releases with a share */
    uint32_t n_planned;  /* windows */
    bool is_planned;
    double largest_growth;
    uint32_t n_inexact; /* releases with fewer bits or local steps */
    int64_t lost_ns;    /* in the cables, after the last step */
    int64_t now_ns;
};

static inline int
on_release(void *ctx, uint32_t i, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct world *s = ctx;

    (void)finished, (void)err;
    s->seat[i].how = *how;
    s->n_on_trial += i == 0 && how->is_trial;
    s->n_sized += how->batch > 0;
    s->n_inexact += how->bits > 0 || how->steps > 1;
    for (uint32_t k = 0; how->recalls && k < s->n; k++)
        s->seat[k].back_ns = 0;
    return 0;
}

/* The coordinator's own link is poor, but no sum needs it. */
static inline void
join(struct world *s, uint32_t i)
{
    struct policy_host_link link = {0};

    if (s->device[i].machine > 0)
        link = (struct policy_host_link){
            .rate = 1000000, .values = VALUES, .is_routed = true};
    s->seat[i].is_member = true;
    policy_host_join_over(s->host, s->now_ns, i, &link, &s->err);
}

static inline void
begin(struct world *s, const char *spec)
{
    static const struct policy_host_driver driver = {.release = on_release};
    const struct policy_host_config config = {.lib = &s->lib,
                                              .driver = &driver,
                                              .ctx = s,
                                              .max_workers = N,
                                              .is_lockstep = true};

    s->total = s->total > 0 ? s->total : 128;
    rng_init(&s->rng, 1 + s->seed);
    if (plugin_open(&s->lib, spec, &s->err) != 0 ||
        !(s->host = policy_host_new(&config, &s->err)))
        return;
    for (; s->n < N && s->device[s->n].each > 0; s->n++)
        join(s, s->n);
    policy_host_start(s->host, 0, &s->err);
}

static inline uint32_t
count_members(const struct world *s)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++)
        n += s->seat[i].is_member;
    return n;
}

static inline bool
may_lead(const struct world *s, uint32_t i)
{
    return !s->keeps_lead && i != s->lead && !s->seat[i].has_rested;
}

/* Does between two steps what the coordinator and the programs do. */
static inline void
change_members(struct world *s)
{
    for (uint32_t i = 0; i < s->n; i++) {
        struct seat *w = &s->seat[i];

        if (s->seat[s->lead].how.rest && !w->how.rest && may_lead(s, i))
            s->lead = i;
        if (w->is_member && w->how.rest && w->has_stood_in) {
            w->is_member = false;
            w->has_rested = true;
            w->back_ns =
                s->now_ns + (w->how.pause_ns > FIRST_REST_NS ? w->how.pause_ns
                                                             : FIRST_REST_NS);
            s->n_rests++;
            policy_host_leave(s->host, s->now_ns, i, &s->err);
        } else if (!w->is_member && s->now_ns >= w->back_ns) {
            join(s, i);
        }
    }
}

static inline void
cut(const struct world *s, uint32_t length, uint64_t *count)
{
    struct ebsp_member member[N] = {{0}};

    for (uint32_t i = 0; i < s->n; i++) {
        const struct seat *w = &s->seat[i];
        uint32_t most = s->device[i].most;

        if (!w->is_member || (w->how.rest && i != s->lead) ||
            (length > 0 && most > 0 && most < s->total))
            continue;
        member[i].share = w->how.batch ? w->how.batch : s->total / s->n + 1;
        member[i].most = length > 0 ? 0 : most;
    }
    for (uint32_t i = 0; s->splitting > 0 && s->n_steps == 0 && i < s->n; i++)
        member[i].share = i == s->lead;
    (void)ebsp_cut(member, sizeof *member, s->n, 1,
                   length > 0 ? length : s->total, count);
}

/* Its mean is 1. */
static inline double
draw_lognormal(struct world *s, double spread)
{
    return exp(spread * rng_normal(&s->rng) - spread * spread / 2);
}

/* Returns who would finish the work first, if need be among those without any.
 */
static inline uint32_t
find_taker(const struct world *s, double work, uint32_t n_left)
{
    uint32_t best[2] = {0}, n_idle = 0;
    double best_ms[2] = {INFINITY, INFINITY};

    for (uint32_t i = 0; i < s->n; i++) {
        const struct seat *w = &s->seat[i];
        double ms = (w->real_work + work) * s->device[i].each;
        int is_idle = w->work == 0;

        if (!w->is_member || (w->how.rest && i != s->lead))
            continue;
        n_idle += (uint32_t)is_idle;
        for (int k = 0; k <= is_idle; k++)
            if (ms < best_ms[k]) {
                best_ms[k] = ms;
                best[k] = i;
            }
    }
    return best[n_idle >= n_left];
}

/* Hands out the longest mini-batch first. */
static inline void
plan_window(struct world *s, uint32_t length, uint64_t *count)
{
    double work[MOST_PLANNED] = {0};

    for (uint32_t i = 0; i < length; i++) {
        double x = draw_lognormal(s, s->lengths);
        uint32_t k = i;

        for (; k > 0 && work[k - 1] < x; k--)
            work[k] = work[k - 1];
        work[k] = x;
    }
    for (uint32_t k = 0; k < length; k++) {
        uint32_t i = find_taker(s, work[k], length - k);
        double stall = rng_unit(&s->rng) < s->stalls ? STALL : 1;

        count[i]++;
        s->seat[i].work += work[k];
        s->seat[i].real_work += work[k] * stall * draw_lognormal(s, s->luck);
    }
    for (uint32_t i = 0; i < s->n; i++)
        if (count[i] == 0) /* a stand-in is a short mini-batch */
            s->seat[i].real_work = exp(-2 * s->lengths);
    s->n_planned++;
}

static inline void
divide(struct world *s, uint32_t length, uint64_t *count)
{
    s->is_planned = s->tells && length > 0 && length <= MOST_PLANNED &&
                    count_members(s) > 1 && s->seat[s->lead].how.plans;
    for (uint32_t i = 0; i < s->n; i++)
        s->seat[i].work = s->seat[i].real_work = 0;
    if (s->is_planned)
        plan_window(s, length, count);
    else
        cut(s, length, count);
}

static inline struct policy_host_push
compute(struct world *s, uint32_t i, uint32_t length, uint64_t count)
{
    const struct device *d = &s->device[i];
    struct seat *w = &s->seat[i];
    double passes = s->is_planned ? w->real_work
                    : length > 0  ? fmax(1, (double)count)
                                  : 1;
    double size = length > 0 ? s->total : fmax(1, (double)count);
    double ms = passes * (d->fixed + d->each * size);
    double data_ms = passes * size * d->loading;
    unsigned n_seen = w->n_seen[(int)size]++;

    ms += count > 0 && count < s->total ? s->splitting : 0;
    if (count_members(s) > 1)
        ms += d->copying;
    else
        ms = fmax(0, ms - data_ms);
    ms *= 1 + s->noise * rng_unit(&s->rng);
    ms += n_seen == 0 ? s->compiling : 0;
    if (w->share > s->total / s->n)
        s->largest_growth =
            fmax(s->largest_growth, (double)count / (double)w->share);
    w->share = count;
    w->has_stood_in = count == 0;
    return (struct policy_host_push){
        .samples = length > 0 ? count * s->total : count,
        .steps = length > 0 ? length : 1,
        .compute_ns = llround(ms * MS),
        .share = {.total = s->total,
                  .least = 1,
                  .most = d->most,
                  .work = w->work,
                  .flags = s->flags | (n_seen < 2 ? EBSP_SHARE_UNTIMED : 0) |
                           (length > 0 ? EBSP_SHARE_WHOLE : 0) |
                           (s->is_planned ? EBSP_SHARE_PLANNED : 0) |
                           (i == s->lead ? EBSP_SHARE_LEADS : 0) |
                           (may_lead(s, i) ? EBSP_SHARE_MAY_LEAD : 0),
                  .data_ns = llround(data_ms * MS)}};
}

static inline int64_t
get_busy(const struct policy_host_push *push)
{
    return push->compute_ns + push->share.data_ns +
           push->share.route.round_trip_ns;
}

static inline struct policy_host_route
get_route(const struct world *s, uint32_t i, uint32_t first)
{
    const struct device *d = &s->device[i];
    uint64_t exact = s->is_narrow ? 2 * VALUES : 4 * VALUES;
    uint64_t bits = s->seat[i].how.bits;
    double rate =
        d->machine > first ? 1e3 * (double)exact / s->cable[d->machine] : 0;

    return (struct policy_host_route){
        .machine = d->machine,
        .sum_rate = (uint64_t)rate,
        .round_trip_ns = llround(d->round_trip * MS),
        .sum_bytes = bits ? bits * VALUES / 8 : exact,
        .exact_bytes = exact};
}

/* Adds the routes to the pushes, and times their sum. */
static inline void
route_pushes(struct world *s, struct policy_host_push *push)
{
    struct policy_host_route last = {0};
    uint32_t first = N;
    double busy_ns = 0, own_ns = 0, ms;

    for (uint32_t i = 0; i < s->n; i++)
        if (s->seat[i].is_member && s->device[i].machine < first)
            first = s->device[i].machine;
    if (first == 0)
        return;
    for (uint32_t i = 0; i < s->n; i++) {
        if (!s->seat[i].is_member)
            continue;
        push[i].share.route = get_route(s, i, first);
        if (s->device[i].machine > last.machine)
            last = push[i].share.route;
        busy_ns = fmax(busy_ns, (double)push[i].compute_ns);
        own_ns = fmax(own_ns, (double)get_busy(&push[i]));
    }
    for (uint32_t i = 0; i < s->n; i++)
        push[i].transfer_ns = s->lost_ns + llround(own_ns - busy_ns);
    ms = last.sum_rate == 0                ? 0
         : s->real_cable[last.machine] > 0 ? s->real_cable[last.machine]
                                           : s->cable[last.machine];
    ms *= (double)last.sum_bytes / (double)last.exact_bytes *
          (1 + s->noise * rng_unit(&s->rng));
    s->lost_ns = llround(fdim(ms * MS, s->hidden * busy_ns));
}

/* The workers behind the lead have only skipped passes. */
static inline void
end_early(const struct world *s, struct policy_host_push *push)
{
    for (uint32_t i = 0; i < s->n; i++) {
        if (i == s->lead)
            continue;
        push[i].samples = 0;
        push[i].compute_ns = 1000;
        push[i].share.flags |= EBSP_SHARE_UNTIMED;
    }
}

/* length: the whole mini-batches of the step; 0: it cuts one. */
static inline void
step(struct world *s, uint32_t length)
{
    struct policy_host_push push[N] = {0};
    uint64_t count[N] = {0};
    bool is_running[N] = {0};
    int64_t began_ns;

    change_members(s);
    divide(s, length, count);
    began_ns = s->now_ns + (count_members(s) > 1 ? llround(s->sum * MS) : 0);
    for (uint32_t i = 0; i < s->n; i++)
        if ((is_running[i] = s->seat[i].is_member))
            push[i] = compute(s, i, length, count[i]);
    if (s->ends_early)
        end_early(s, push);
    began_ns += s->lost_ns;
    route_pushes(s, push);
    for (uint32_t left = count_members(s); left > 0; left--) {
        uint32_t next = 0;

        for (uint32_t i = 1; i < s->n; i++)
            if (is_running[i] && (!is_running[next] ||
                                  get_busy(&push[i]) < get_busy(&push[next])))
                next = i;
        is_running[next] = false;
        s->now_ns = began_ns + get_busy(&push[next]);
        policy_host_push(s->host, s->now_ns, next, &push[next], &s->err);
    }
    s->n_steps++;
}

static inline void
play(struct world *s, int steps)
{
    while (steps-- > 0 && s->err.code == ERR_OK)
        step(s, s->window);
}

static inline void
end(struct world *s)
{
    if (s->err.code != ERR_OK)
        ok(false, "%s", s->err.text);
    policy_host_free(s->host);
    policy_lib_close(&s->lib);
}

static inline struct world
run(const char *spec, struct world s, int steps)
{
    begin(&s, spec);
    play(&s, steps);
    end(&s);
    return s;
}

#endif
