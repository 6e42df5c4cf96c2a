/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a program spins for a moment before it sleeps until a result
 * comes.  A processor that has gone idle is slow to wake up, and on one host a
 * call wakes four processes in a row.  That costs a step of 2 ms a tenth of its
 * time.  Spinning is of no use if steps are long, and it does harm if other
 * processes need the processor. */
#ifndef EBSP_CLIENT_SPIN_H
#define EBSP_CLIENT_SPIN_H

#include <stdint.h>

/* A spin is in vain if it takes longer than SPIN_MS, or if one yield takes
 * longer than an agent and the coordinator need to answer a call. */
#define SPIN_MS       2
#define SPIN_NS       (SPIN_MS * INT64_C(1000000))
#define SPIN_YIELD_NS 700000

#define SPIN_STEP_NS    10000000 /* a longer step gains too little */
#define SPIN_MOST_PAUSE 255

/* A spin does not notice a signal, so the wait after it has to end soon. */
#define SPIN_MOST_TIMEOUT_MS 1000

/* It is born zeroed. */
struct spin {
    uint32_t pause;   /* waits without a spin, after one that was in vain */
    uint32_t n_skips; /* are left of that pause */
};

/* Counts a wait that begins step_ns after the last result, and returns whether
 * it begins with a spin. */
static inline bool
spin_is_due(struct spin *s, int64_t step_ns, int64_t timeout_ms)
{
    if (step_ns > SPIN_STEP_NS || timeout_ms < SPIN_MS ||
        timeout_ms > SPIN_MOST_TIMEOUT_MS)
        return false;
    if (s->n_skips == 0)
        return true;
    s->n_skips--;
    return false;
}

static inline void
spin_count(struct spin *s, bool has_helped)
{
    if (has_helped)
        s->pause /= 2;
    else
        s->n_skips = s->pause = (2 * s->pause + 1) & SPIN_MOST_PAUSE;
}

#endif
