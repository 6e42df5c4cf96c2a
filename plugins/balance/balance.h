/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds whose mini-batches fit the workers; see rounds.c.  The
 * plugin auto uses them, too.
 *
 * rounds.c   events and rounds   common/cost.c   time of any mini-batch
 * share.c    sizes of a round    common/split.c  sizes that end together
 * lockstep.h what replaces share.c for a program in lockstep */
#ifndef EBSP_BALANCE_BALANCE_H
#define EBSP_BALANCE_BALANCE_H

#include "balance/lockstep.h"
#include "common/cost.h"
#include "common/split.h"

#include <ebsp/policy.h>

enum state {
    ABSENT,
    WAITING, /* for the next round */
    RUNNING, /* in this round */
    PUSHED,
    TRYING /* computes outside of the rounds: its push will be dropped */
};

struct worker {
    enum state state;
    uint32_t order;   /* samples of its mini-batches; 0: the job's */
    uint64_t samples; /* of its push */
    struct cost cost;
    uint32_t rest;  /* rounds until a worker that was left out is tried again */
    uint32_t pause; /* the length of its last rest */
    int is_recovering; /* its last try was much faster than expected */
    int is_barred;     /* see balance_bar */
    int is_ahead;      /* its last order had an overlap */
    struct member lockstep;
};

struct balance {
    const struct ebsp_host *host;
    uint32_t most;        /* most samples for one worker; 0: no limit */
    uint32_t smallest;    /* fewest samples for a worker that takes part */
    int leaves_out;       /* leave out a worker whose fixed time is too long */
    double gain;          /* sizes change to save this fraction of the time */
    uint32_t steps;       /* of each worker in a round */
    uint32_t overlap;     /* as in a RELEASE */
    int may_overlap;      /* that can ever be above 0 */
    uint32_t bits;        /* as in a RELEASE */
    uint32_t fewest_bits; /* likewise, for the tries of barred workers */

    struct worker *workers; /* by number */
    struct part *parts;     /* memory for share.c */
    uint32_t n_workers;     /* numbers below this have been seen */
    uint32_t n_present, n_most_present;
    uint32_t n_running, n_pushed;
    uint64_t n_samples; /* pushed in this round */
    uint64_t batch;     /* the job's mini-batch; 0: not known */
    uint64_t total;     /* of a shared mini-batch; 0: not in lockstep */
    struct lockstep lockstep;
    int is_started;
};

/* rounds.c */
/* Reads the options of options.h.  -1: out of memory; balance_release is due in
 * either case. */
int balance_init(struct balance *b, const struct ebsp_host *host);
void balance_release(struct balance *b);
int32_t balance_take_event(struct balance *b, const struct ebsp_event *e);
/* Applies the pushes of the round, and begins the next one with b->steps,
 * b->overlap and b->bits. */
int32_t balance_end_round(struct balance *b);
/* The round no longer waits for a running worker, and its push will be dropped.
 * This cannot be done in lockstep. */
void balance_go_on_without(struct balance *b, uint32_t i);
/* From the next round on, a barred worker is left out like one that is too
 * slow, whatever its speed. */
void balance_bar(struct balance *b, uint32_t i, int is_barred);
/* ebsp_policy.bounds; self points to a struct balance. */
void balance_bounds(void *self, struct ebsp_bounds *bounds);

/* Is balance_end_round due after this event has been taken? */
static inline int
balance_is_round_over(const struct balance *b, const struct ebsp_event *e)
{
    return e->kind >= EBSP_EVENT_START && e->kind <= EBSP_EVENT_LEAVE &&
           b->is_started && b->n_running == 0;
}

/* The time of a push without its exchange.  The interval lacks the steps that
 * an overlap has taken before the order. */
static inline int64_t
balance_get_busy(const struct ebsp_event *e)
{
    int64_t ns = e->interval_ns - e->transfer_ns;

    if (machines_are_told(e))
        return e->compute_ns + e->data_ns;
    return ns > e->compute_ns ? ns : e->compute_ns;
}

/* The time of a push that the shares have to make equal.  A smaller share makes
 * up for a slow link, unless an overlap does.  See also machines.h. */
static inline int64_t
balance_get_time(const struct balance *b, const struct ebsp_event *e)
{
    int64_t busy_ns = balance_get_busy(e);

    if (b->overlap > 0)
        return busy_ns;
    if (!machines_are_told(e))
        return e->interval_ns;
    return busy_ns + machines_find_lag(e);
}

/* share.c: chooses the sizes of the next round, for the workers that wait. */
void share_choose(struct balance *b);

#endif
