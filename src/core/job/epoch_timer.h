/* SPDX-License-Identifier: Apache-2.0 */
/* Something that is done every so many epochs: evaluations, checkpoints. */
#ifndef EBSP_CORE_JOB_EPOCH_TIMER_H
#define EBSP_CORE_JOB_EPOCH_TIMER_H

struct epoch_timer {
    double every, next; /* epochs; next INFINITY: never */
};

/* The first time is the first multiple of `every` after `epochs`; 0: never. */
void epoch_timer_start(struct epoch_timer *t, double every, double epochs);
/* True when it is due after so many epochs; then waits for the next multiple,
 * however many have passed. */
bool epoch_timer_is_due(struct epoch_timer *t, double epochs);

#endif
