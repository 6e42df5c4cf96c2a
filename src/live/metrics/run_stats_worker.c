/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/mem.h"
#include "live/metrics/run_stats_impl.h"

#include <math.h>
#include <string.h>

void
run_stats_forget_worker(struct run_stats_worker *w)
{
    *w = (struct run_stats_worker){
        .last_push = NAN, .staleness = NAN, .share = NAN, .joined = NAN};
}

struct run_stats_worker *
run_stats_get_worker(struct run_stats *t, uint32_t rank, struct err *err)
{
    struct run_stats_worker *grown;

    if (rank < t->n)
        return &t->worker[rank];
    grown = mem_resize(t->worker, t->n, rank + 1, sizeof *grown);
    if (!grown) {
        err_nomem(err);
        return NULL;
    }
    t->worker = grown;
    for (; t->n <= rank; t->n++)
        run_stats_forget_worker(&grown[t->n]);
    return &t->worker[rank];
}

void
run_stats_enter(const struct run_stats *t, struct run_stats_worker *w,
                enum run_stats_state state)
{
    if (w->state == RUN_HELD && t->t > w->since)
        w->part[RUN_WAIT] += t->t - w->since;
    w->state = state;
    w->since = t->t;
}

static void
on_spawn(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    (void)e;
    w->known = true;
    w->starts++;
    run_stats_enter(t, w, RUN_STARTS);
}

static void
on_hello(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    w->known = true;
    run_stats_enter(t, w, RUN_STARTS);
    run_stats_copy_text(w->host, sizeof w->host, e->hello.host);
    run_stats_copy_text(w->alias, sizeof w->alias, e->hello.alias);
}

static void
on_join(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    (void)e;
    w->known = true;
    if (isnan(w->joined))
        w->joined = t->t;
    run_stats_enter(t, w, RUN_HELD);
}

static void
on_leave(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    (void)e;
    if (!isnan(w->joined))
        w->present_s += t->t - w->joined;
    w->joined = w->share = NAN;
    run_stats_enter(t, w, RUN_ABSENT);
}

static void
on_lost(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    /* a removed worker is not lost */
    t->lost += strcmp(e->lost_then, "remove") != 0;
    on_leave(t, w, e);
}

static void
on_idle(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    (void)e;
    run_stats_enter(t, w, RUN_IDLE);
}

static void
on_release(struct run_stats *t, struct run_stats_worker *w,
           const struct event *e)
{
    w->part[RUN_WAIT] += e->release.held_s;
    w->mixed = 0;
    w->state = RUN_RUNNING; /* not run_stats_enter: `held` has the wait */
    w->since = t->t;
}

/* A pass is an iteration of its worker, but no contribution to an update. */
static void
on_passed(struct run_stats *t, struct run_stats_worker *w,
          const struct event *e)
{
    const struct event_push *v = &e->push;

    w->part[RUN_COMPUTE] += v->compute_s;
    w->part[RUN_DATA] += v->data_s;
    w->part[RUN_PUSH] += v->push_s;
    w->part[RUN_WAIT] += v->waited_s;
    w->part[RUN_PULL] += v->pull_s;
    w->iterations++;
    w->last_push = t->t;
    run_stats_enter(t, w, RUN_HELD);
}

static void
on_push(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    const struct event_push *v = &e->push;

    on_passed(t, w, e);
    w->base = v->base > 0 ? (uint64_t)v->base : 0;
    if (v->share_flags & EBSP_SHARE_PLANNED)
        w->share = v->work * v->total;
    else if (v->total > 0 && v->steps > 0)
        w->share = (double)v->samples /
                   (v->share_flags & EBSP_SHARE_WHOLE ? 1 : v->steps);
    t->pushes++;
    if (isfinite(v->loss)) {
        t->loss_sum =
            EVENT_LOSS_FADE * t->loss_sum + (1 - EVENT_LOSS_FADE) * v->loss;
        t->loss_one = EVENT_LOSS_FADE * t->loss_one + (1 - EVENT_LOSS_FADE);
    }
}

static void
on_reject(struct run_stats *t, struct run_stats_worker *w,
          const struct event *e)
{
    (void)e;
    t->rejected++;
    w->rejected++;
}

/* A push is added before the commit that makes the next version. */
static void
on_add(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    uint64_t version =
        e->task < t->n_models ? t->model[e->task].version : t->version;
    uint64_t s = version > w->base ? version - w->base : 0;

    if (t->has_peers)
        s = w->mixed;
    else if (e->add.is_local)
        return;
    w->staleness = (double)s;
    t->stale[s < RUN_STALENESS ? s : RUN_STALENESS - 1]++;
    t->stale_count++;
    t->stale_sum += s;
    if (s > t->stale_max)
        t->stale_max = s;
}

static void
on_drop(struct run_stats *t, struct run_stats_worker *w, const struct event *e)
{
    (void)w;
    (void)e;
    t->dropped++;
}

run_stats_worker_fn *const run_stats_of_worker[EVENT_KINDS] = {
    [EVENT_PUSH] = on_push,       [EVENT_ADD] = on_add,
    [EVENT_RELEASE] = on_release, [EVENT_DROP] = on_drop,
    [EVENT_IDLE] = on_idle,       [EVENT_SPAWN] = on_spawn,
    [EVENT_HELLO] = on_hello,     [EVENT_JOIN] = on_join,
    [EVENT_LEAVE] = on_leave,     [EVENT_LOST] = on_lost,
    [EVENT_REJECT] = on_reject,   [EVENT_PASSED] = on_passed,
};
