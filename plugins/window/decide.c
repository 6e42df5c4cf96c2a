/* SPDX-License-Identifier: Apache-2.0 */
/* Predicts when each member will be free, plans all open mini-batches, and
 * grants only those that cannot wait for further news. */
#include "planner.h"

#include <math.h>
#include <stddef.h>

/* A mini-batch counts as so much longer away from home, so that noise moves
 * none. */
#define FOREIGN 1.02
/* The mean effort of a decision.  A large window is searched more rarely. */
#define EFFORT 8000
/* A timer may be so late. */
#define TIMER_NS 1.5e6
/* With less scatter, a plan comes true. */
#define LOW_SCATTER 0.15
/* This part of a pass can hide the exchange. */
#define BACKWARD_PART 0.6
/* The weight of a late pass against a round trip; see may_ask_ahead. */
#define RISK 4
/* A worker that gets nothing is timed again after 2 windows.  That wait doubles
 * up to so many times. */
#define MOST_DOUBLINGS 6

static bool
is_present(const struct member *m)
{
    return !m->is_lost && !m->is_paused;
}

static bool
is_taker(const struct member *m)
{
    return is_present(m) && !m->is_done && !m->is_closed;
}

static bool
is_idle(const struct member *m)
{
    return m->running + m->queued == 0;
}

static double
get_scatter(const struct window_planner *p, const struct member *m)
{
    return p->costs.worker[m->rank].scatter;
}

static uint64_t
get_room(const struct window_planner *p, const struct member *m)
{
    return p->worker[m->rank].most_size;
}

/* The roomiest members also have to try what fits nowhere. */
static bool
may_get(const struct window_planner *p, const struct member *m, uint64_t size)
{
    return size <= get_room(p, m) || get_room(p, m) >= p->most_room;
}

static double
predict(const struct window_planner *p, const struct batch *b, uint32_t who)
{
    return costs_predict(&p->costs, p->member[who].rank,
                         planner_get_terms(p, b));
}

static double
get_load(const struct window_planner *p, const struct batch *b, uint32_t who)
{
    return b->home == who ? 0 : p->member[who].load;
}

static void
wake_at(struct window_planner *p, double time)
{
    if (time > p->now)
        p->wake = smaller(p->wake, time);
}

/* ---- the forecast -------------------------------------------------------- */

static void
survey_members(struct window_planner *p)
{
    p->n_takers = p->n_expected = 0;
    p->most_room = 0;
    for (struct member *m = p->member; m < p->member + p->n_members; m++) {
        bool computes = m->has_had_any || !(m->is_done || m->is_paused);

        m->running = m->queued = 0;
        m->message = NOBODY;
        p->n_takers += is_taker(m);
        p->n_expected += is_present(m) && !m->has_told;
        if (computes && !m->is_lost && get_room(p, m) > p->most_room)
            p->most_room = get_room(p, m);
    }
}

static void
survey_batches(struct window_planner *p)
{
    p->n_open = p->n_untold = 0;
    for (uint32_t i = 0; i < p->n_batches; i++) {
        const struct batch *b = &p->batch[i];

        if (b->state == BATCH_UNTOLD)
            p->n_untold++;
        else if (b->state == BATCH_BEGUN)
            p->member[b->holder].running += predict(p, b, b->holder);
        else if (b->state == BATCH_GRANTED || b->state == BATCH_KEPT)
            p->member[b->holder].queued +=
                predict(p, b, b->holder) + get_load(p, b, b->holder);
        else if (b->state == BATCH_OPEN)
            p->job[p->n_open++] = (struct assign_job){
                .id = i,
                .machine = b->planned,
                .home = b->home,
                .stays = p->member[b->home].stays,
                .length =
                    fit_predict(&p->costs.common, planner_get_terms(p, b))};
    }
}

/* The time until the member has nothing in hand.  A pass that scatters is never
 * about to end, and one that is overdue will take as long again. */
static double
predict_busy(const struct window_planner *p, const struct member *m)
{
    double left = m->since + m->running - p->now;

    if (is_idle(m))
        return 0;
    return larger(left, get_scatter(p, m) * m->running) + larger(0, -left) +
           m->queued;
}

/* A grant ahead of time saves a round trip, but it is stuck if the pass before
 * it is late.  That matters less while the others have much else to do. */
static bool
may_ask_ahead(const struct window_planner *p, const struct member *m)
{
    double depth = 1 + (double)(p->n_open + p->n_untold) / p->n_takers;
    double late = p->costs.overrun * costs_get_usual(&p->costs, m->rank);

    return p->costs.n_judged > 0 && p->costs.worker[m->rank].n > 0 &&
           m->round_trip * depth * depth >= RISK * late;
}

/* The time until the member could begin a further mini-batch. */
static double
predict_ready(const struct window_planner *p, const struct member *m)
{
    if (!is_taker(m))
        return HUGE_VAL;
    /* It is overdue, too, and will bring its own mini-batches. */
    if (!m->has_told)
        return p->now + m->round_trip +
               smaller(p->n_batches * planner_get_pace(p),
                       p->n_untold * costs_get_usual(&p->costs, m->rank));
    if (may_ask_ahead(p, m))
        return larger(predict_busy(p, m), m->round_trip);
    return predict_busy(p, m) + m->round_trip;
}

/* When the member's next grant should leave.  HUGE_VAL: not before its news. */
static double
find_due(const struct window_planner *p, const struct member *m)
{
    double end = m->since + m->running;
    double margin = smaller(2 * get_scatter(p, m), 1) * m->running + TIMER_NS;

    if (is_idle(m))
        return p->now;
    if (!may_ask_ahead(p, m) || p->now > end + margin)
        return HUGE_VAL;
    if (m->queued == 0)
        return end - m->round_trip - margin;
    return m->queued < m->round_trip ? end + m->queued - m->round_trip
                                     : HUGE_VAL;
}

/* ---- the plan ------------------------------------------------------------ */

static double
get_cost(const void *context, uint32_t batch, uint32_t who)
{
    const struct window_planner *p = context;
    const struct batch *b = &p->batch[batch];

    if (!is_taker(&p->member[who]) || !may_get(p, &p->member[who], b->size))
        return HUGE_VAL;
    return predict(p, b, who) * (b->home == who ? 1 : FOREIGN) +
           get_load(p, b, who);
}

static void
make_plan(struct window_planner *p)
{
    struct assignment *a = &p->plan;

    a->job = p->job;
    a->n_jobs = p->n_open;
    a->n_machines = p->n_members;
    a->get_cost = get_cost;
    a->context = p;
    for (uint32_t i = 0; i < p->n_members; i++)
        a->machine[i].ready = predict_ready(p, &p->member[i]);
    p->allowed_effort += EFFORT;
    if (a->effort < p->allowed_effort)
        assign_search(a);
    else
        assign_repair(a);
    for (uint32_t i = 0; i < a->n_jobs; i++)
        p->batch[a->job[i].id].planned = a->job[i].machine;
}

/* ---- the choice of a grant ----------------------------------------------- */

static bool
is_planned_for(const struct batch *b, uint32_t who)
{
    return b->state == BATCH_OPEN && b->planned == who;
}

/* Finds what the member should compute last: the shortest mini-batch that hides
 * the exchange, or else the longest.  NULL: short ones at the end gain more,
 * because they even out the errors of the plan. */
static const struct batch *
find_cover(const struct window_planner *p, uint32_t who)
{
    double needed = p->exchange / BACKWARD_PART, length = 0;
    const struct batch *best = NULL;

    for (const struct batch *b = p->batch; b < p->batch + p->n_batches; b++) {
        double ns = is_planned_for(b, who) ? predict(p, b, who) : 0;

        if (length < needed ? ns > length : ns >= needed && ns < length) {
            length = ns;
            best = b;
        }
    }
    return 2 * get_scatter(p, &p->member[who]) * length < p->exchange ? best
                                                                      : NULL;
}

/* Finds the next mini-batch of the member's plan.  The longest one goes first,
 * then the cover of the exchange, and at last what should stay with others. */
static struct batch *
find_next(struct window_planner *p, uint32_t who)
{
    const struct batch *cover = find_cover(p, who);
    struct batch *best = NULL;
    double most = -HUGE_VAL;

    for (struct batch *b = p->batch; b < p->batch + p->n_batches; b++) {
        double urgency;

        if (!is_planned_for(b, who))
            continue;
        if (b->home != who && p->member[b->home].stays)
            urgency = -1 / predict(p, b, who);
        else
            urgency = b == cover ? 0 : predict(p, b, who);
        if (!best || urgency > most) {
            most = urgency;
            best = b;
        }
    }
    return best;
}

/* A loader works in ascending order.  So of mini-batches that are alike, a
 * member gets its own first one, or else the last one of the other member. */
static struct batch *
follow_loader(struct window_planner *p, uint32_t who, struct batch *chosen)
{
    struct batch *best = chosen;
    uint32_t planned = chosen->planned;

    for (struct batch *b = p->batch; b < p->batch + p->n_batches; b++) {
        if (b->state != BATCH_OPEN || b->size != chosen->size ||
            (b->home != who && b->home != chosen->home) ||
            predict(p, b, who) != predict(p, chosen, who))
            continue;
        best = b;
        if (b->home == who)
            break;
    }
    chosen->planned = best->planned;
    best->planned = planned;
    return best;
}

static struct batch *
find_smallest(struct window_planner *p)
{
    struct batch *best = NULL;

    for (struct batch *b = p->batch; b < p->batch + p->n_batches; b++)
        if (b->state == BATCH_OPEN && (!best || b->size < best->size))
            best = b;
    return best;
}

/* ---- messages ------------------------------------------------------------ */

static struct window_decision *
add_message(struct window_planner *p, struct member *m)
{
    struct window_decision *d = &p->decision[p->n_decisions];

    m->message = p->n_decisions++;
    *d = (struct window_decision){.rank = m->rank, .batch = WINDOW_NO_BATCH};
    planner_advise(p, m, d);
    m->most_size = d->most_size;
    return d;
}

static void
grant(struct window_planner *p, uint32_t who, struct batch *b)
{
    struct member *m = &p->member[who];
    struct window_decision *d = add_message(p, m);

    d->batch = (uint32_t)(b - p->batch);
    d->flags = b->size > d->most_size ? EBSP_GRANT_FORCED : 0;
    if (b->planned != NOBODY)
        p->plan.machine[b->planned].n_jobs--;
    p->n_open--;
    b->state = BATCH_GRANTED;
    b->holder = who;
    b->n_grants++;
    b->may_return = (!is_idle(m) && (m->is_last || p->now < p->settled_at)) ||
                    (b->size == 0 && d->most_size < UINT64_MAX);
    if (m->queued == 0)
        m->arrival = p->now + m->round_trip;
    if (is_idle(m))
        m->since = m->arrival;
    m->queued += predict(p, b, who) + get_load(p, b, who);
    m->has_had_any = true;
}

/* Without a pass now and then, a worker that has once been slow would get
 * nothing for good.  Its old passes would outvote the new one. */
static void
time_again(struct window_planner *p, uint32_t who)
{
    const struct member *m = &p->member[who];
    struct worker *w = &p->worker[m->rank];
    struct batch *b;

    if (m->has_had_any || p->n_expected > 0 ||
        w->idle_windows < 2u << w->n_probes)
        return;
    b = find_smallest(p);
    if (b && b->size <= get_room(p, m)) {
        grant(p, who, follow_loader(p, who, b));
        costs_forget(&p->costs, m->rank);
        w->n_probes += w->n_probes < MOST_DOUBLINGS;
    }
}

static void
grant_what_is_due(struct window_planner *p, uint32_t who)
{
    struct member *m = &p->member[who];
    const struct assign_machine *plan = &p->plan.machine[who];

    if (plan->n_jobs > 0 && m->is_last)
        p->settled_at = larger(p->settled_at, p->now + m->round_trip);
    while (plan->n_jobs > 0 && find_due(p, m) <= p->now)
        grant(p, who, follow_loader(p, who, find_next(p, who)));
    time_again(p, who);
    if (plan->n_jobs > 0)
        wake_at(p, find_due(p, m));
}

/* Could the member still get a mini-batch, if things went otherwise? */
static bool
has_prospect(const struct window_planner *p, const struct member *m)
{
    if (m->is_done || m->is_closed)
        return false;
    if (p->n_expected > 0)
        return true;
    /* It has to begin its dummy batch. */
    if (!m->has_had_any && !m->is_paused)
        return false;
    for (uint32_t i = p->n_batches; i-- > 0;) {
        const struct batch *b = &p->batch[i];
        bool may_return = b->state == BATCH_GRANTED && b->may_return &&
                          is_present(&p->member[b->holder]);

        if ((b->state == BATCH_OPEN || may_return) && may_get(p, m, b->size))
            return true;
    }
    return false;
}

/* A member that relies on LAST takes nothing over, which a poor plan needs. */
static bool
is_at_last(const struct window_planner *p, uint32_t who)
{
    const struct member *m = &p->member[who];
    double scatter = get_scatter(p, m);

    if (p->n_expected > 0 || m->is_paused || p->plan.machine[who].n_jobs > 0)
        return false;
    return m->is_last ||
           (p->now >= p->settled_at &&
            (scatter < LOW_SCATTER ||
             scatter * costs_get_usual(&p->costs, m->rank) < p->exchange));
}

/* Tells the member what has changed for it, with its grant if it gets one. */
static void
announce(struct window_planner *p, uint32_t who)
{
    struct member *m = &p->member[who];
    bool is_closed = !has_prospect(p, m);
    bool is_last = is_closed || is_at_last(p, who);

    if (m->message == NOBODY &&
        (is_closed != m->is_closed || is_last != m->is_last ||
         m->most_size > get_room(p, m)))
        add_message(p, m);
    m->is_closed = is_closed;
    m->is_last = is_last;
    if (m->message != NOBODY) {
        p->decision[m->message].is_closed = is_closed;
        p->decision[m->message].flags |= is_last ? EBSP_GRANT_LAST : 0;
    }
}

/* A member that waits may take over from one that becomes overdue.  The looks
 * become rarer while nothing happens. */
static void
watch(struct window_planner *p, const struct member *m)
{
    double usual = costs_get_usual(&p->costs, m->rank);

    wake_at(p, p->settled_at);
    if (is_idle(m) && p->n_open > 0)
        wake_at(p, p->now + TIMER_NS + larger(usual, p->now - p->told_at) / 8);
}

uint32_t
window_decide(struct window_planner *p, int64_t now,
              const struct window_decision **decision)
{
    planner_set_time(p, now);
    p->n_decisions = 0;
    p->wake = HUGE_VAL;
    survey_members(p);
    survey_batches(p);
    make_plan(p);
    for (uint32_t i = 0; i < p->n_members; i++)
        if (p->member[i].has_told && is_taker(&p->member[i]))
            grant_what_is_due(p, i);
    for (uint32_t i = 0; i < p->n_members; i++) {
        if (!p->member[i].has_told || p->member[i].is_lost)
            continue;
        announce(p, i);
        if (is_taker(&p->member[i]))
            watch(p, &p->member[i]);
    }
    *decision = p->decision;
    return p->n_decisions;
}
