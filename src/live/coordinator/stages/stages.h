/* SPDX-License-Identifier: Apache-2.0 */
/* The engine and the placement of a job with stages: the coordinator has all
 * parameters, a worker those of one stage.  ledger/stages.h keeps the round.
 *   placement.c  the two tables; what travels with orders and answers
 *   blame.c      who is at fault for a bad answer */
#ifndef EBSP_LIVE_COORDINATOR_STAGES_STAGES_H
#define EBSP_LIVE_COORDINATOR_STAGES_STAGES_H

#include "base/adaptive_timeout.h"
#include "live/coordinator/engine.h"
#include "live/coordinator/push_limits.h"

/* The last order of a worker whose answer was rejected. */
struct stages_failure {
    uint64_t round; /* the version that it was for, plus 1; 0: there is none */
    uint32_t task;
    uint32_t batch; /* in the round; UINT32_MAX: the order was for a sum */
};

/* Orders whose times have nothing in common. */
enum stages_kind {
    STAGES_FORWARD,
    STAGES_BACKWARD,
    STAGES_PULL, /* a pass that the parameters of its stage come with */
    STAGES_SUM,
    STAGES_KINDS
};

/* How long one process has taken for each kind of order in one stage.  The
 * history of its last order's kind is in its slot. */
struct stages_times {
    uint32_t life, stage;
    enum stages_kind kind;
    struct adaptive_timeout of[STAGES_KINDS];
};

struct run_stages {
    /* For each task, one for its passes and one for its sums: the norms of
     * their answers have nothing in common. */
    struct push_limits *limits;
    struct stages_failure *failure; /* [n_slots] */
    struct stages_times *times;     /* [n_slots] */
};

/* blame.c: these are entries of the two tables. */
struct push_limits *stages_get_limits(const struct worker_slot *w);
bool stages_blame(struct worker_slot *w);
bool stages_on_bad_push(struct worker_slot *w);
bool stages_has_work(const struct worker_slot *w);

#endif
