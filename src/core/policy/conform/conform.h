/* SPDX-License-Identifier: Apache-2.0 */
/* The conformance suite for policies (`ebsp policy check`): runs thousands of
 * random schedules with random options, and checks for each that
 *
 *   - every action is legal, all bounds hold, there is no deadlock, and the
 *   checks of struct workload hold (progress, no work lost);
 *   - the same events give the same actions again, also with structs that are
 *   longer than this ABI's and with events of unknown kinds in between;
 *   - two objects that exist at the same time do not disturb each other. */
#ifndef EBSP_CORE_POLICY_CONFORM_CONFORM_H
#define EBSP_CORE_POLICY_CONFORM_CONFORM_H

#include <stdint.h>

struct err;

struct conform_config {
    const char *spec; /* options given here are kept, others varied */
    uint64_t seed;
    uint64_t first, n_schedules; /* numbers first .. first + n_schedules-1 */
    /* Called before each schedule, so that the caller can detect plugins that
     * crash or never return; may be NULL. */
    void (*begins)(void *ctx, uint64_t workload);
    void *ctx;
};

struct conform_report {
    uint64_t n_schedules;            /* completed */
    uint64_t n_refused;              /* the policy refused its options */
    uint64_t n_events;               /* delivered in all runs */
    uint64_t failed;                 /* number of the schedule that failed */
    uint64_t max_staleness, max_gap; /* over all schedules */
};

/* Returns 0, or -1 with the violation (ERR_POLICY) and how to repeat it. */
int conform_run(const struct conform_config *c, struct conform_report *report,
                struct err *err);

#endif
