/* SPDX-License-Identifier: Apache-2.0 */
/* Machines that add up among themselves.  All workers then wait for the same
 * sum, and no smaller share makes up for a slow link.  So a worker's time is
 * that of its computing and its round trip, and the exchange is a cost of the
 * whole round.  It falls only when all workers of a machine rest. */
#ifndef EBSP_BALANCE_MACHINES_H
#define EBSP_BALANCE_MACHINES_H

#include <ebsp/policy.h>

#define MACHINES_MEMORY 5 /* rounds */

struct balance;
struct worker;

/* What a worker's last push has told; see struct ebsp_event. */
struct route {
    uint32_t machine; /* 0: it has told no route, and all fields are 0 */
    double byte_ns, detour_ns, round_trip_ns;
    double busy_ns, lag_ns, interval_ns, transfer_ns;
};

enum round_time {
    ROUND_BUSY,     /* of the slowest worker */
    ROUND_TRANSFER, /* of the exchange, beyond the workers' round trips */
    ROUND_WASTED,   /* the same with all other calls, less an overlap */
    ROUND_TIMES
};

struct machines {
    double sum_bytes, exact_bytes;
    int is_unsettled; /* the last push has had EBSP_SHARE_UNSETTLED */
    /* The last round's exchange, as its pushes have predicted it. */
    struct exchange_kind {
        uint32_t n_machines; /* 0: some push has not told its machine */
        uint32_t steps, overlap;
        double cable_ns, detour_ns;
    } kind;
    uint64_t n_timed; /* rounds of that kind */
    double recent[ROUND_TIMES][MACHINES_MEMORY];
};

static inline int
machines_are_told(const struct ebsp_event *e)
{
    return e->machine > 0;
}

/* The round trip, as far as the push has shown it. */
static inline int64_t
machines_find_lag(const struct ebsp_event *e)
{
    int64_t ns = e->interval_ns - e->compute_ns - e->data_ns;

    return ns < 0 ? 0 : ns < e->round_trip_ns ? ns : e->round_trip_ns;
}

void machines_observe(struct balance *b, const struct ebsp_event *e);
/* All workers have pushed. */
void machines_count_round(struct balance *b);
/* The median of the recent rounds; 0 if none is timed. */
double machines_get_usual(const struct machines *m, enum round_time what);

/* True if the last exchange has taken seconds and far longer than all workers
 * have computed, as the routes had predicted.  Then no further round is worth
 * its time as evidence, and even a first step is timed well enough. */
int machines_dwarf_push(const struct balance *b, const struct ebsp_event *e);
int machines_dwarf_round(const struct balance *b);

/* The next three return times for one share, or 0 if the pushes name no
 * machines.  The waste is the time ROUND_WASTED. */
double machines_get_usual_waste(const struct balance *b);
double machines_get_last_waste(const struct balance *b);
/* The part of the worker's time that is its round trip. */
double machines_get_lag(const struct balance *b, const struct worker *w);

/* Some machines go on without the others. */
struct machine_range {
    uint32_t first, last;
    double ns; /* of their step; infinite: there are no such machines */
};
/* Tries the machines 1 to k together, and each by itself, and returns the
 * fastest choice.  Unless `is_lead_free`, it has the lead or a successor. */
struct machine_range machines_choose(struct balance *b, int is_lead_free);

static inline int
machine_range_has(const struct machine_range *r, const struct route *route)
{
    return route->machine >= r->first && route->machine <= r->last;
}

#endif
