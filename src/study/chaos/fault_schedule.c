/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which fault is due: by the schedule, and at random. */
#include "base/clock.h"
#include "study/chaos/chaos_impl.h"

#include <math.h>

/* ---- the schedule -------------------------------------------------------- */

void
fault_schedule_enter(void *ctx, enum chaos_state state, uint32_t rank)
{
    struct chaos *c = ctx;

    for (size_t i = 0; i < c->c->schedule->n; i++) {
        const struct fault *f = &c->c->schedule->v[i];
        struct entry *e = &c->entry[i];

        if (f->state != state ||
            (f->rank != CHAOS_ANY_RANK && f->rank != rank &&
             !chaos_is_coordinator(state)))
            continue;
        e->seen++;
        if (e->seen < f->step || e->done || e->waiting)
            continue;
        e->due = true;
        e->rank = rank;
    }
}

/* A process that has left the state before its event was read is not hit; the
 * next one that enters it is. */
static int
inject_scheduled(struct chaos *c, struct err *err)
{
    for (size_t i = 0; i < c->c->schedule->n; i++) {
        const struct fault *f = &c->c->schedule->v[i];
        struct entry *e = &c->entry[i];

        if (!e->due)
            continue;
        e->due = false;
        if (!process_table_is_in(&c->processes, f->state, e->rank))
            continue;
        e->waiting = true;
        e->tries++;
        if (inject(c, f, e->rank, i, err) != 0)
            return -1;
    }
    return 0;
}

void
fault_schedule_judge(struct chaos *c, struct injected_fault *s)
{
    struct entry *e;

    if (!s->again || (!s->noticed && s->outcome == FAULT_OPEN))
        return;
    s->again = false;
    if (s->entry == SIZE_MAX)
        return;
    e = &c->entry[s->entry];
    e->waiting = false;
    e->done =
        e->tries >= CHAOS_TRIES || (!s->late && s->outcome != FAULT_MISSED);
}

/* ---- at random ----------------------------------------------------------- */

static enum chaos_action
draw_action(struct chaos *c, enum chaos_state state)
{
    unsigned n = 0, mask = c->c->actions;
    uint64_t k;

    for (int a = 0; a < CHAOS_ACTIONS; a++) {
        /* sever waits for the worker's next mix */
        bool fits = a == CHAOS_SEVER
                        ? c->processes.has_peers && state >= CHAOS_HELD &&
                              state <= CHAOS_MIXING
                        : chaos_action_fits((enum chaos_action)a, state);

        if (!fits)
            mask &= ~(1U << a);
        n += mask >> a & 1U;
    }
    if (n == 0)
        return CHAOS_ACTIONS;
    k = rng_below(&c->rng, n);
    for (int a = 0;; a++)
        if ((mask >> a & 1U) && k-- == 0)
            return (enum chaos_action)a;
}

/* A stopped process gets no other fault: it would be unclear when it
 * resumes. */
static bool
is_stopped(const struct chaos *c, bool coordinator, uint32_t rank)
{
    for (size_t i = 0; i < c->r->n_injected; i++) {
        const struct injected_fault *s = &c->r->injected[i];

        if (s->resume_ns &&
            chaos_is_coordinator(s->fault.state) == coordinator &&
            (coordinator || s->fault.rank == rank))
            return true;
    }
    return false;
}

static bool
is_target(const struct chaos *c, uint32_t rank)
{
    const struct process *a = process_table_get(&c->processes, rank);

    return a->exists && a->has_state && !is_stopped(c, false, rank);
}

/* Mixes may be too short to be hit by chance.  None is waited for while a
 * process is stopped. */
static enum chaos_state
draw_state(struct chaos *c, uint32_t rank)
{
    enum chaos_state state = c->processes.rank[rank].state;

    if (state != CHAOS_COMPUTING || !c->processes.has_peers ||
        c->processes.rank[rank].is_remote || inject_next_ns(c) != INT64_MAX)
        return state;
    return rng_below(&c->rng, 2) ? CHAOS_MIXING : state;
}

/* Hits the coordinator or a worker, all with the same probability. */
static int
inject_random(struct chaos *c, struct err *err)
{
    bool coordinator = !is_stopped(c, true, 0);
    struct fault f = {.state = CHAOS_TRAINING, .step = 1};
    uint32_t rank = 0, n = coordinator;
    uint64_t k;

    for (uint32_t i = 0; i < c->processes.n; i++)
        n += is_target(c, i);
    if (n == 0)
        return 0;
    k = rng_below(&c->rng, n);
    if (!coordinator || k-- > 0) {
        while (!is_target(c, rank) || k-- > 0)
            rank++;
        f.state = draw_state(c, rank);
    }
    f.action = draw_action(c, f.state);
    if (f.action == CHAOS_SEVER)
        f.state = CHAOS_MIXING;
    if (f.action == CHAOS_STOP)
        f.stop_s = 0.1 + 2.9 * rng_unit(&c->rng);
    return f.action == CHAOS_ACTIONS ? 0 : inject(c, &f, rank, SIZE_MAX, err);
}

/* The time between two faults is exponentially distributed. */
static void
draw_time(struct chaos *c, int64_t now_ns)
{
    double wait = -log1p(-rng_unit(&c->rng)) * c->c->mtbf_s;

    c->random_ns = now_ns + chaos_ns(fmin(wait, 1e6));
}

static bool
is_over(const struct chaos *c, int64_t now_ns)
{
    return c->c->duration_s > 0 &&
           now_ns - c->r->begin_ns > chaos_ns(c->c->duration_s);
}

int
fault_schedule_act(struct chaos *c, struct err *err)
{
    int64_t now = clock_now_ns();

    if (inject_scheduled(c, err) != 0)
        return -1;
    if (c->c->mtbf_s <= 0 || !c->processes.training || is_over(c, now))
        return 0;
    if (c->random_ns == 0)
        draw_time(c, now);
    if (now < c->random_ns)
        return 0;
    draw_time(c, now);
    return inject_random(c, err);
}

int64_t
fault_schedule_next_ns(const struct chaos *c)
{
    if (is_over(c, clock_now_ns()))
        return INT64_MAX;
    return c->random_ns && c->processes.training ? c->random_ns : INT64_MAX;
}
