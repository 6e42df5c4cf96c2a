/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the exchange is long enough to be hidden behind the backward
 * pass in small parts.  Each part costs processor time in the program, its
 * agent and the coordinator.  The run decides for all members, because a sum
 * can return early only when all of them have sent their parts. */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_HIDING_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_HIDING_H

#include <stdint.h>

/* Both structs begin as zeros, and then the exchange is hidden. */
struct hiding {
    bool wants_few_parts; /* in the next step */
    bool had_few_parts;   /* in the step before it */
    bool is_trial_due;
    uint64_t n_hidden; /* steps since all exchanges were last short */
};

struct hiding_member {
    int64_t compute_ns; /* of its last step */
    uint32_t patience;  /* exchanges that may still be long in a row */
};

/* A member's STEP tells how long it has computed, and how long its transfers
 * took in the step before.  Returns whether its exchanges count as long, as
 * those of a newcomer do. */
bool hiding_count_member(const struct hiding *h, struct hiding_member *m,
                         int64_t compute_ns, int64_t transfer_ns);
/* Does the expected time of an exchange leave no doubt that it is long? */
bool hiding_is_surely_long(int64_t compute_ns, int64_t expected_ns);
/* Call it when all members are counted.  A trial that is due waits for a step
 * with `may_try`. */
void hiding_count_step(struct hiding *h, bool is_any_long, bool may_try);

#endif
