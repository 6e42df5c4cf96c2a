/* SPDX-License-Identifier: Apache-2.0 */
/* Members that follow the planner of windows in virtual time, in the way of
 * python/ebsp/_accumulation/grants.py. */
#ifndef EBSP_WINDOW_RIG_H
#define EBSP_WINDOW_RIG_H

#include "base/rng.h"
#include "window/window.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define MS          1e6
#define RIG_MEMBERS 8
#define RIG_BATCHES 64
#define RIG_EVENTS  1024
#define MEDIAN_SIZE 1000

struct scene {
    uint32_t n, batches;
    double speed[RIG_MEMBERS];  /* 0: 1 */
    uint64_t room[RIG_MEMBERS]; /* 0: any size */
    /* A pass of the median size takes pass_ns / speed + fixed_ns. */
    double pass_ns, fixed_ns;
    double spread, noise; /* lognormal deviations of sizes and of times */
    double round_trip_ns, load_ns;
    double exchange_ns;            /* beyond one round trip */
    double stalls, losses, pauses; /* chances for each pass */
    bool is_unloaded, hides;
};

enum { TELL, PAUSE, LOSE, ANSWER, START, BACKWARD, END };

struct rig_event {
    double at;
    int kind;
    uint32_t rank, flags;
    uint32_t first, n; /* of the member's news */
    struct window_decision answer;
};

struct rig_member {
    struct ebsp_pass news[RIG_EVENTS];
    uint32_t n_news, n_told;
    struct window_decision hand[RIG_EVENTS];
    uint32_t n_got, n_taken, n_passes;
    bool is_busy, is_last, is_closed, is_done, is_lost, has_ended;
    double pass_ns, hidden_ns;
};

struct rig {
    struct scene scene;
    struct rng rng, luck; /* the mini-batches do not depend on the plans */
    struct window_planner *planner;
    struct window_decision advice[RIG_MEMBERS];
    struct rig_member member[RIG_MEMBERS];
    struct rig_event event[RIG_EVENTS]; /* the next one is the last */
    uint32_t n_events;
    double now, end;
    struct {
        uint64_t size;
        double noise, stall_ns;
        uint32_t home, n_computed;
    } batch[RIG_BATCHES];
    /* These count over all windows. */
    uint32_t n_moved, n_twice, n_left, n_stuck, n_failed, n_refused, n_grants;
};

static inline struct rig *
rig_new(struct scene scene, uint64_t seed)
{
    struct rig *r = calloc(1, sizeof *r);

    if (!r || !(r->planner = window_new(scene.n)))
        abort();
    r->scene = scene;
    rng_init(&r->rng, seed);
    rng_init(&r->luck, seed + 1);
    for (uint32_t i = 0; i < scene.n; i++) {
        r->advice[i].most_size = UINT64_MAX;
        r->scene.speed[i] += scene.speed[i] == 0;
    }
    return r;
}

static inline void
rig_free(struct rig *r)
{
    window_free(r->planner);
    free(r);
}

static inline double
rig_get_cost(const struct rig *r, uint32_t batch, uint32_t rank)
{
    const struct scene *s = &r->scene;
    double ns = s->pass_ns * (double)r->batch[batch].size / MEDIAN_SIZE;

    return (ns / s->speed[rank] + s->fixed_ns) * r->batch[batch].noise +
           r->batch[batch].stall_ns;
}

static inline struct rig_event *
rig_post(struct rig *r, int kind, uint32_t rank, double after)
{
    uint32_t i = r->n_events++;

    for (; i > 0 && r->event[i - 1].at <= r->now + after; i--)
        r->event[i] = r->event[i - 1];
    r->event[i] =
        (struct rig_event){.at = r->now + after, .kind = kind, .rank = rank};
    return &r->event[i];
}

static inline struct rig_event *
rig_send(struct rig *r, int kind, uint32_t rank)
{
    return rig_post(r, kind, rank, r->scene.round_trip_ns / 2);
}

/* ---- a member ------------------------------------------------------------ */

static inline void
rig_note(struct rig *r, uint32_t rank, uint32_t batch, uint32_t state)
{
    struct rig_member *m = &r->member[rank];
    bool is_loaded = !r->scene.is_unloaded || m->n_taken > 0;

    m->news[m->n_news++] =
        (struct ebsp_pass){batch,
                           state,
                           1,
                           {is_loaded * r->batch[batch].size},
                           (int64_t)m->pass_ns};
}

static inline void
rig_tell(struct rig *r, uint32_t rank)
{
    struct rig_member *m = &r->member[rank];
    struct rig_event *e = rig_send(r, TELL, rank);

    e->first = m->n_told;
    e->n = m->n_news - m->n_told;
    e->flags =
        m->is_done * EBSP_PASSES_DONE | r->scene.is_unloaded * EBSP_PASSES_STAY;
    m->n_told = m->n_news;
}

static inline void
rig_offer(struct rig *r, uint32_t rank)
{
    struct rig_member *m = &r->member[rank];
    const struct window_decision *advice = &r->advice[rank];
    uint64_t is_loaded = !r->scene.is_unloaded;
    uint32_t own[RIG_BATCHES], n = 0;

    for (uint32_t b = 0, i; b < r->scene.batches; b++) {
        if (r->batch[b].home != rank)
            continue;
        for (i = n++;
             i > 0 && r->batch[own[i - 1]].size < is_loaded * r->batch[b].size;
             i--)
            own[i] = own[i - 1];
        own[i] = b;
    }
    for (uint32_t i = 0; i < n; i++) {
        bool keeps = m->n_got < advice->kept &&
                     is_loaded * r->batch[own[i]].size <= advice->kept_size;

        rig_note(r, rank, own[i], keeps ? EBSP_PASS_KEPT : EBSP_PASS_OFFERED);
        if (keeps)
            m->hand[m->n_got++] = (struct window_decision){.batch = own[i]};
    }
    m->is_done = advice->kept >= r->scene.batches && m->n_got == n;
    rig_tell(r, rank);
}

static inline void
rig_begin(struct rig *r, uint32_t rank, const struct window_decision *d)
{
    struct rig_member *m = &r->member[rank];
    uint64_t size = r->batch[d->batch].size, room = r->scene.room[rank];
    bool is_forced = d->flags & EBSP_GRANT_FORCED;
    bool is_moved = r->batch[d->batch].home != rank;

    if (!is_forced && size > r->advice[rank].most_size) {
        rig_note(r, rank, d->batch, EBSP_PASS_OFFERED);
    } else if (!is_forced && room > 0 && size > room) {
        rig_note(r, rank, d->batch, EBSP_PASS_NO_MEMORY);
        r->n_failed++;
    } else {
        rig_note(r, rank, d->batch, EBSP_PASS_BEGUN);
        r->n_moved += is_moved;
        r->n_twice += r->batch[d->batch].n_computed++ > 0;
        m->n_passes++;
        m->is_busy = true;
        m->pass_ns = rig_get_cost(r, d->batch, rank);
        rig_post(r, BACKWARD, rank,
                 is_moved * r->scene.load_ns + m->pass_ns / 3);
    }
}

static inline void
rig_go_on(struct rig *r, uint32_t rank)
{
    struct rig_member *m = &r->member[rank];

    while (!m->is_busy && m->n_taken < m->n_got)
        rig_begin(r, rank, &m->hand[m->n_taken++]);
    if (m->n_told < m->n_news)
        rig_tell(r, rank);
    if (!m->is_busy && !m->has_ended && (m->is_done || m->is_closed)) {
        m->has_ended = true;
        r->end =
            fmax(r->end, r->now + fmax(0, r->scene.exchange_ns - m->hidden_ns));
    }
}

static inline void
rig_backward(struct rig *r, uint32_t rank)
{
    struct rig_member *m = &r->member[rank];

    if (rng_unit(&r->luck) < r->scene.losses) {
        m->is_lost = true;
        rig_send(r, LOSE, rank);
        return;
    }
    if (r->scene.hides && (m->is_last || m->is_done) &&
        m->n_taken == m->n_got) {
        m->is_done = true;
        m->hidden_ns = m->pass_ns * 2 / 3;
        rig_tell(r, rank);
    }
    if (rng_unit(&r->luck) < r->scene.pauses)
        rig_send(r, PAUSE, rank);
    rig_post(r, END, rank, m->pass_ns * 2 / 3);
}

static inline void
rig_run_member(struct rig *r, const struct rig_event *e)
{
    struct rig_member *m = &r->member[e->rank];

    if (e->kind == START) {
        rig_offer(r, e->rank);
    } else if (e->kind == BACKWARD) {
        rig_backward(r, e->rank);
    } else if (e->kind == END) {
        rig_note(r, e->rank, m->hand[m->n_taken - 1].batch, EBSP_PASS_ENDED);
        m->is_busy = false;
    } else {
        r->advice[e->rank] = e->answer;
        if (e->answer.batch != WINDOW_NO_BATCH && !m->is_done && !m->is_closed)
            m->hand[m->n_got++] = e->answer;
        m->is_last = e->answer.flags & EBSP_GRANT_LAST;
        m->is_closed |= e->answer.is_closed;
    }
    rig_go_on(r, e->rank);
}

/* ---- a window ------------------------------------------------------------ */

static inline void
rig_decide(struct rig *r)
{
    const struct window_decision *d;

    for (uint32_t n = window_decide(r->planner, (int64_t)r->now, &d); n > 0;
         n--, d++) {
        rig_send(r, ANSWER, d->rank)->answer = *d;
        r->n_grants += d->batch != WINDOW_NO_BATCH;
    }
}

static inline void
rig_run_planner(struct rig *r, const struct rig_event *e)
{
    if (e->kind == TELL)
        r->n_refused += !window_tell(r->planner, (int64_t)r->now, e->rank,
                                     r->member[e->rank].news + e->first, e->n,
                                     e->flags, (int64_t)r->scene.load_ns);
    else if (e->kind == PAUSE)
        window_pause(r->planner, e->rank);
    else
        window_lose(r->planner, e->rank);
    rig_decide(r);
}

/* Draws the mini-batches, and divides them by the planner's shares. */
static inline void
rig_draw(struct rig *r)
{
    const struct scene *s = &r->scene;
    double held[RIG_MEMBERS] = {0};

    for (uint32_t b = 0; b < s->batches; b++) {
        uint32_t home = 0;

        for (uint32_t i = 1; i < s->n; i++)
            if ((held[i] + 1) / fmax(1, window_get_share(r->planner, i)) <
                (held[home] + 1) / fmax(1, window_get_share(r->planner, home)))
                home = i;
        held[home]++;
        r->batch[b].home = home;
        r->batch[b].n_computed = 0;
        r->batch[b].size =
            1 + (uint64_t)(MEDIAN_SIZE * exp(s->spread * rng_normal(&r->rng)));
        r->batch[b].noise = exp(s->noise * rng_normal(&r->rng));
        r->batch[b].stall_ns =
            rng_unit(&r->rng) < s->stalls ? 20 * s->pass_ns : 0;
    }
}

/* Returns the time of the window with its exchange. */
static inline double
rig_run_window(struct rig *r)
{
    const struct scene *s = &r->scene;
    struct window_member member[RIG_MEMBERS];
    double began = r->end = r->now;

    rig_draw(r);
    memset(r->member, 0, s->n * sizeof *r->member);
    for (uint32_t i = 0; i < s->n; i++) {
        member[i] = (struct window_member){i, (int64_t)s->round_trip_ns};
        rig_post(r, START, i, 0.2 * MS * rng_unit(&r->luck));
    }
    window_open(r->planner, (int64_t)(r->now + s->round_trip_ns / 2),
                s->batches, member, s->n, (int64_t)s->exchange_ns);
    while (r->n_events > 0) {
        struct rig_event e = r->event[r->n_events - 1];

        r->now = fmin(e.at, (double)window_get_wake(r->planner));
        if (r->now < e.at) {
            rig_decide(r);
            continue;
        }
        r->n_events--;
        if (e.kind < ANSWER)
            rig_run_planner(r, &e);
        else
            rig_run_member(r, &e);
    }
    for (uint32_t i = 0; i < s->n; i++)
        r->n_stuck += !r->member[i].has_ended && !r->member[i].is_lost;
    for (uint32_t b = 0; b < s->batches; b++)
        r->n_left += r->batch[b].n_computed == 0;
    return r->end + s->round_trip_ns - began;
}

#endif
