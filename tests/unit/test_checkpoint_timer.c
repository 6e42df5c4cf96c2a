/* SPDX-License-Identifier: Apache-2.0 */
/* When a checkpoint is due by the clock. */
#include "live/coordinator/checkpoint_timer.h"
#include "tap.h"

static bool
is_first_due_at(const struct checkpoint_timer *t, double now)
{
    return !checkpoint_timer_is_due(t, now - 1) &&
           checkpoint_timer_is_due(t, now + 1);
}

static void
the_interval_counts_from_the_last_checkpoint(void)
{
    struct checkpoint_timer t = {.wanted = 600};

    ok(is_first_due_at(&t, 600), "the first one is due after the interval");
    checkpoint_timer_note(&t, 450, 11);
    ok(is_first_due_at(&t, 1050), "another checkpoint puts it off");
    ok(!checkpoint_timer_take_news(&t), "a cost below 2%% is no news");
}

static void
a_high_cost_makes_it_longer(void)
{
    struct checkpoint_timer t = {.wanted = 600};

    checkpoint_timer_note(&t, 600, 30);
    ok(is_first_due_at(&t, 600 + 1500), "30 seconds are 2%% of 25 minutes");
    ok(checkpoint_timer_take_news(&t), "that is news");
    ok(!checkpoint_timer_take_news(&t), "but only once");
    checkpoint_timer_note(&t, 2100, 3600);
    ok(is_first_due_at(&t, 2100 + 1500), "one slow checkpoint changes nothing");
    checkpoint_timer_note(&t, 3600, 60);
    ok(checkpoint_timer_take_news(&t), "a second one does");
    checkpoint_timer_note(&t, 6600, 1);
    ok(is_first_due_at(&t, 6600 + 600), "a fast one restores the interval");
}

static void
an_early_one_needs_some_unsaved_work(void)
{
    struct checkpoint_timer t = {.wanted = 600};

    ok(!checkpoint_timer_allows_early(&t, 29) &&
           checkpoint_timer_allows_early(&t, 31),
       "an early one may come after a twentieth of the interval");
    checkpoint_timer_note(&t, 100, 2);
    ok(!checkpoint_timer_allows_early(&t, 199) &&
           checkpoint_timer_allows_early(&t, 201),
       "but keeps the cost at 2%%, too");
}

static void
zero_minutes_mean_never(void)
{
    struct checkpoint_timer t = {0};

    checkpoint_timer_note(&t, 1, 30);
    ok(!checkpoint_timer_is_due(&t, 1e9), "nothing is due");
    ok(!checkpoint_timer_allows_early(&t, 1e9), "not even ahead of a risk");
    ok(!checkpoint_timer_take_news(&t), "and no cost is news");
}

int
main(void)
{
    the_interval_counts_from_the_last_checkpoint();
    a_high_cost_makes_it_longer();
    an_early_one_needs_some_unsaved_work();
    zero_minutes_mean_never();
    return done();
}
