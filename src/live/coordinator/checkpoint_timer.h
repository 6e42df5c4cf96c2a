/* SPDX-License-Identifier: Apache-2.0 */
/* Says when a checkpoint is due by the clock.  The interval counts from the
 * last checkpoint of any kind.  It grows if checkpoints would otherwise hold up
 * the training for more than 2% of the time. */
#ifndef EBSP_LIVE_COORDINATOR_CHECKPOINT_TIMER_H
#define EBSP_LIVE_COORDINATOR_CHECKPOINT_TIMER_H

/* All times are in seconds of training. */
struct checkpoint_timer {
    double wanted;  /* the job's interval; 0: nothing is ever due */
    double last;    /* when the last checkpoint was taken */
    double cost[2]; /* how long it and the one before held up the training */
    double told;    /* the longest interval that the user was told */
};

/* A checkpoint was taken, and has held up the training for `cost`. */
void checkpoint_timer_note(struct checkpoint_timer *t, double now, double cost);
/* The training has stood still for so much longer. */
void checkpoint_timer_add_cost(struct checkpoint_timer *t, double cost);
double checkpoint_timer_get_cost(const struct checkpoint_timer *t);
double checkpoint_timer_get_interval(const struct checkpoint_timer *t);
bool checkpoint_timer_is_due(const struct checkpoint_timer *t, double now);
/* Is enough work unsaved for a checkpoint ahead of a step that may fail? */
bool checkpoint_timer_allows_early(const struct checkpoint_timer *t,
                                   double now);
/* True once when the cost makes the interval longer than wanted, and again
 * whenever the interval has grown by a half. */
bool checkpoint_timer_take_news(struct checkpoint_timer *t);

#endif
