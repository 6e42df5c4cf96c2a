/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the policy share:
 *   swarm.c   events, and the end of a round
 *   wiring.c  which worker gets which pass
 *   pools.c   which worker serves which stage */
#ifndef EBSP_PLUGINS_SWARM_SWARM_H
#define EBSP_PLUGINS_SWARM_SWARM_H

#include "act.h"

enum swarm_state { SWARM_ABSENT, SWARM_HELD, SWARM_PASSING, SWARM_COLLECTED };

struct swarm_worker {
    enum swarm_state state;
    uint32_t stage; /* of its pool */
    uint32_t task;  /* of its last pass */
    bool has_sum;   /* for the stage of that task */
    bool is_timed;
    /* The time of a whole step, from its passes; until it is timed, the median
     * of the others. */
    double step_ns;
    int64_t released_ns;
    double free_ns; /* scratch: from now until it could begin another pass */
};

struct swarm_pool {
    uint32_t size;
    double capacity; /* scratch: mini-batches in a nanosecond */
};

struct swarm {
    const struct ebsp_host *host;
    bool is_by_speed; /* the wiring */
    double gain;
    uint32_t n_stages;
    uint32_t n_workers;          /* numbers below this have been seen */
    struct swarm_worker *worker; /* [max_workers] */
    struct swarm_pool *pool;     /* [n_stages] */
    double *sorted;              /* [max_workers]; scratch */
    int64_t now_ns;
    bool is_started, has_added;
};

static inline uint32_t
swarm_forward_task(uint32_t stage)
{
    return 2 * stage;
}

static inline uint32_t
swarm_backward_task(uint32_t stage)
{
    return 2 * stage + 1;
}

static inline bool
swarm_has_ready(const struct swarm *s, uint32_t stage)
{
    return s->host->ready[swarm_forward_task(stage)] > 0 ||
           s->host->ready[swarm_backward_task(stage)] > 0;
}

/* wiring.c */
/* Takes the time of the pass that the worker has finished. */
void swarm_time_pass(struct swarm *s, uint32_t worker, int64_t interval_ns);
/* Gives the workers that are not timed yet the median time of the others. */
void swarm_guess_times(struct swarm *s);
int32_t swarm_order_pass(struct swarm *s, uint32_t worker, uint32_t task);
int32_t swarm_collect(struct swarm *s, uint32_t worker);
/* Releases the held workers of a pool that should take its ready passes. */
int32_t swarm_wire(struct swarm *s, uint32_t stage);

/* pools.c */
/* Puts a newcomer into the pool with the least capacity. */
void swarm_place(struct swarm *s, uint32_t worker);
/* Deals all workers to the stages in turn. */
void swarm_deal(struct swarm *s);
/* Between two rounds: moves one worker, if that gains enough. */
void swarm_balance(struct swarm *s);
/* Moves a held worker, if there is one, into the empty pool of this stage. */
int32_t swarm_refill(struct swarm *s, uint32_t stage);

#endif
