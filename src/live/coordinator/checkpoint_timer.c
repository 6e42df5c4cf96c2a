/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/checkpoint_timer.h"

#include <math.h>

#define MOST_SHARE 0.02 /* of the time, for checkpoints */
#define EARLIEST   0.05 /* of the wanted interval, ahead of a risk */

void
checkpoint_timer_note(struct checkpoint_timer *t, double now, double cost)
{
    t->last = now;
    t->cost[1] = t->cost[0];
    t->cost[0] = cost;
}

void
checkpoint_timer_add_cost(struct checkpoint_timer *t, double cost)
{
    t->last += cost;
    t->cost[0] += cost;
}

/* The lower of two, because a machine that sleeps during one checkpoint says
 * nothing about the next. */
double
checkpoint_timer_get_cost(const struct checkpoint_timer *t)
{
    return t->cost[1] > 0 ? fmin(t->cost[0], t->cost[1]) : t->cost[0];
}

double
checkpoint_timer_get_interval(const struct checkpoint_timer *t)
{
    return fmax(t->wanted, checkpoint_timer_get_cost(t) / MOST_SHARE);
}

bool
checkpoint_timer_is_due(const struct checkpoint_timer *t, double now)
{
    return t->wanted > 0 && now - t->last >= checkpoint_timer_get_interval(t);
}

bool
checkpoint_timer_allows_early(const struct checkpoint_timer *t, double now)
{
    struct checkpoint_timer early = *t;

    early.wanted *= EARLIEST;
    return checkpoint_timer_is_due(&early, now);
}

bool
checkpoint_timer_take_news(struct checkpoint_timer *t)
{
    double interval = checkpoint_timer_get_interval(t);

    if (t->wanted == 0 || interval <= fmax(t->wanted, 1.5 * t->told))
        return false;
    t->told = interval;
    return true;
}
