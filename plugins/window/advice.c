/* SPDX-License-Identifier: Apache-2.0 */
/* Says what each member should hold of its next window, and keep unasked. */
#include "planner.h"

#include <math.h>

/* The messages for a shorter pass cost more than a plan gains. */
#define LEAST_PASS_NS 2e6
/* A round trip of this part of a window leaves no time to hand anything over.
 */
#define MOST_ROUND_TRIP 0.5
/* A member is slow if it takes so many times as long as the fastest one.  It
 * keeps only what it computes within this part of a usual window. */
#define SLOW      1.25
#define KEPT_PART 0.6
/* Speeds that are nearer to each other count as equal, even without scatter. */
#define SAME_SPEED 0.08

double
planner_get_pace(const struct window_planner *p)
{
    double speed = 0;

    for (const struct member *m = p->member; m < p->member + p->n_members; m++)
        if (!m->is_lost)
            speed += 1 / costs_get_usual(&p->costs, m->rank);
    return speed > 0 ? 1 / speed : 1;
}

/* The time of a usual pass on the fastest member. */
static double
find_fastest(const struct window_planner *p)
{
    double least = HUGE_VAL;

    for (const struct member *m = p->member; m < p->member + p->n_members; m++)
        if (!m->is_lost)
            least = smaller(least, costs_get_usual(&p->costs, m->rank));
    return least;
}

/* The time of a usual window. */
static double
find_span(const struct window_planner *p)
{
    return larger(p->n_batches * planner_get_pace(p), find_fastest(p));
}

/* By how much the worker's speed may be misjudged.  IEEE 754 has every bit of a
 * square root defined. */
static double
get_doubt(const struct window_planner *p, uint32_t rank)
{
    const struct worker_costs *w = &p->costs.worker[rank];

    return SAME_SPEED + (w->n > 0 ? 3 * w->scatter / sqrt(w->n) : 0);
}

void
planner_advise(const struct window_planner *p, const struct member *m,
               struct window_decision *d)
{
    double usual = costs_get_usual(&p->costs, m->rank), span = find_span(p);
    uint64_t size;

    d->kept_size = d->most_size = p->worker[m->rank].most_size;
    if (usual < LEAST_PASS_NS || m->round_trip >= MOST_ROUND_TRIP * span) {
        d->kept = EBSP_MAX_PLANNED;
        return;
    }
    d->kept = 1 + (uint32_t)smaller(m->round_trip / usual, p->n_batches);
    if (usual < (SLOW + get_doubt(p, m->rank)) * find_fastest(p))
        return;
    size = costs_find_size(&p->costs, m->rank, KEPT_PART * span);
    if (usual > span)
        d->kept = 0;
    else if (size < d->kept_size)
        d->kept_size = size;
}

/* ---- shares -------------------------------------------------------------- */

struct sharing {
    double fastest, span;
};

/* The share of a member whose pass takes the whole span is one mini-batch.  One
 * that takes up to twice as long is still of use for short ones. */
static uint32_t
find_share(const struct window_planner *p, struct sharing s, uint32_t rank)
{
    double usual = costs_get_usual(&p->costs, rank);

    if (fit_get_distance(usual, s.fastest) < smaller(get_doubt(p, rank), 0.5))
        return WINDOW_FULL_SHARE;
    if (usual < 2 * s.span)
        usual = smaller(usual, s.span);
    return (uint32_t)larger(1,
                            WINDOW_FULL_SHARE * smaller(s.fastest / usual, 1));
}

void
planner_update_shares(struct window_planner *p)
{
    struct sharing s = {find_fastest(p), find_span(p)};

    for (uint32_t rank = 0; rank < p->max_workers; rank++) {
        uint32_t share = find_share(p, s, rank), *old = &p->worker[rank].share;

        if (*old == 0 || share == WINDOW_FULL_SHARE ||
            fit_get_distance(share, *old) > get_doubt(p, rank))
            *old = share;
    }
}

uint32_t
window_get_share(const struct window_planner *p, uint32_t rank)
{
    return rank < p->max_workers ? p->worker[rank].share : 0;
}
