/* SPDX-License-Identifier: Apache-2.0 */
/* A gate holds workers that are too far ahead of the slowest one.
 *
 * Each worker in the gate has a clock, a count of iterations that only grows.
 * A worker may continue while its clock is at most `slack` above the lowest
 * one.  Otherwise the caller puts it on hold, and gate_next returns it when the
 * slowest worker has caught up or left.
 *
 * Clocks in use lie in a window of `width` values above the lowest, so workers
 * are kept in a ring of lists, one pair of lists per clock.  Every call takes
 * amortized O(1): `min`, `max` and `held_from` move one clock at a time, and
 * `min` and `held_from` move backwards only when a worker leaves or the gate
 * empties, so the number of pushes bounds their steps. */
#ifndef EBSP_COMMON_GATE_H
#define EBSP_COMMON_GATE_H

#include <stdint.h>

#define GATE_NONE UINT32_MAX

struct gate_list {
    uint32_t first, last; /* workers, in the order in which they came */
};

struct gate_lane {
    struct gate_list free, held;
};

struct gate_worker {
    uint64_t clock;
    uint32_t prev, next; /* in its list */
    uint8_t is_in, is_held;
};

struct gate {
    struct gate_worker *workers; /* by number */
    struct gate_lane *lanes;     /* by clock & mask */
    uint64_t mask;
    uint64_t width, slack;
    uint64_t n;         /* workers in the gate */
    uint64_t min, max;  /* clocks in use; undefined when n is 0 */
    uint64_t held_from; /* no worker with a lower clock is on hold */
};

/* width > slack + 1.  0, or -1 when out of memory. */
int gate_init(struct gate *g, uint32_t max_workers, uint64_t width,
              uint64_t slack);
void gate_release(struct gate *g);

/* Worker `w` enters, or its clock grows to `clock`: 0, or -1 if that is outside
 * of the window, which cannot happen if callers follow the rules above. */
int gate_enter(struct gate *g, uint32_t w, uint64_t clock);
int gate_move(struct gate *g, uint32_t w, uint64_t clock);
/* No-op for a worker that is not in the gate. */
void gate_leave(struct gate *g, uint32_t w);

/* The clock of w minus the lowest clock. */
uint64_t gate_gap(const struct gate *g, uint32_t w);
/* Returns the worker with the lowest clock. If there are several, it returns
 * the one released last, because the others will probably push earlier. */
uint32_t gate_slowest(const struct gate *g);

void gate_hold(struct gate *g, uint32_t w);
void gate_unhold(struct gate *g, uint32_t w);
/* Releases one worker on hold that may continue, lowest clock first; GATE_NONE
 * if there is none. */
uint32_t gate_next(struct gate *g);

#endif
