/* SPDX-License-Identifier: Apache-2.0 */
/* The planner's state.  window.c records what happens, decide.c answers it, and
 * advice.c prepares the next window.
 *
 * Times count from the opening of the window, and a member's event has the time
 * at which its news arrives.  So a grant begins one round trip after it is sent
 * at the earliest. */
#ifndef EBSP_WINDOW_PLANNER_H
#define EBSP_WINDOW_PLANNER_H

#include "assign.h"
#include "costs.h"
#include "window.h"

#define NOBODY ASSIGN_NONE

enum batch_state {
    BATCH_UNTOLD,
    BATCH_OPEN, /* no other state leads to a grant */
    BATCH_GRANTED,
    BATCH_KEPT,
    BATCH_BEGUN,
    BATCH_ENDED,
    BATCH_DROPPED /* it came back too often, and is left to a further window */
};

struct batch {
    enum batch_state state;
    /* These are indices of members. */
    uint32_t home;    /* has held it first, and loads it ahead */
    uint32_t holder;  /* alone may tell of it */
    uint32_t planned; /* is to get it, while it is open */
    uint32_t n_grants;
    bool may_return; /* its holder may well refuse the grant */
    uint64_t size;   /* 0: unknown */
    struct terms terms;
};

/* What outlasts a window. */
struct worker {
    uint32_t member; /* or NOBODY */
    uint32_t share;
    uint32_t idle_windows; /* in a row */
    uint32_t n_probes;   /* passes that it has had only to be timed, in a row */
    uint32_t n_failures; /* for lack of memory */
    uint64_t most_size, proven_size;
};

struct member {
    uint32_t rank;
    double round_trip, load;
    bool has_told, has_had_any, stays, is_paused, is_done, is_lost;
    double since;   /* its pass has begun then, or its next one should */
    double arrival; /* its latest grant can begin then */
    double work;
    /* It has been sent these. */
    bool is_closed, is_last;
    uint64_t most_size;
    /* Each decision finds these anew. */
    double running, queued; /* the costs of what it has in hand */
    uint32_t message;       /* the index of its latest one, or NOBODY */
};

struct window_planner {
    struct costs costs;
    struct worker *worker; /* by rank */
    uint32_t max_workers;
    uint64_t least_size; /* of all mini-batches so far */

    struct member *member;
    uint32_t n_members, n_batches;
    struct batch batch[EBSP_MAX_PLANNED];
    int64_t opened_at;
    double now, told_at, wake, exchange;
    double settled_at; /* until then a member may act on a withdrawn LAST */

    struct assignment plan; /* its machines are the members */
    struct assign_job job[EBSP_MAX_PLANNED];
    uint64_t allowed_effort;
    struct window_decision *decision;
    uint32_t n_decisions;
    /* Each decision finds these anew. */
    uint32_t n_open, n_untold, n_takers, n_expected;
    uint64_t most_room; /* of any member */
};

static inline const struct terms *
planner_get_terms(const struct window_planner *p, const struct batch *b)
{
    return b->size > 0 ? &b->terms : &p->costs.usual;
}

void planner_set_time(struct window_planner *p, int64_t now);
/* The time that all members together need for a usual mini-batch. */
double planner_get_pace(const struct window_planner *p);
void planner_advise(const struct window_planner *p, const struct member *m,
                    struct window_decision *d);
void planner_update_shares(struct window_planner *p);

#endif
