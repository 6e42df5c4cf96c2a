/* SPDX-License-Identifier: Apache-2.0 */
/* Elastic bulk synchronous parallel; see elasticbsp.c.
 *
 * elasticbsp.c  options, events     superstep.c  begin, release, barrier
 * plan.c        quotas              predict.c    duration of iterations
 * sizes.c       mini-batches */
#ifndef EBSP_ELASTICBSP_ELASTICBSP_H
#define EBSP_ELASTICBSP_ELASTICBSP_H

#include "common/gate.h"
#include "common/split.h"
#include "elasticbsp/predict.h"
#include "zipline/zipline.h"

#include <ebsp/policy.h>
#include <stdckdint.h>

/* Pushes of each worker before a plan is made. */
#define MONITORED 2
/* Times are relative to the beginning of the superstep.  36 years. */
#define TIME_MAX (INT64_C(1) << 60)

enum between { BETWEEN_ASYNC, BETWEEN_ACCUMULATE, BETWEEN_LOCAL };

enum phase {
    IDLE,    /* no worker */
    MONITOR, /* until each member has pushed MONITORED times */
    RUN      /* each member has a quota */
};

enum worker_state {
    ABSENT,
    WAITING, /* for the next superstep */
    RUNNING,
    HELD, /* in the gate, as far ahead as max_gap allows */
    DONE  /* quota used up, waits for the barrier */
};

struct worker {
    enum worker_state state;
    uint8_t has_push;  /* not added yet: it may be the last one */
    uint8_t has_given; /* has added to the accumulator in this superstep */
    uint32_t steps;    /* local steps of its last release */
    uint64_t samples;  /* of the push */
    uint64_t quota;    /* RUN: all its iterations of this superstep */
    int64_t since_ns;  /* RUNNING: its release; HELD, DONE: its push */
    struct predict predict;
    /* with balance=1 */
    struct cost cost;
    uint32_t order; /* samples of its mini-batches; 0: the job's */
};

/* The data of a member for a decision. */
struct choice {
    uint32_t worker;
    uint32_t first; /* lowest index that it can reach */
    uint64_t count; /* iterations so far */
};

struct elastic {
    const struct ebsp_host *host;
    enum between between;
    enum predictor predictor;
    enum zipline_objective objective;
    uint32_t lookahead, first;
    uint64_t max_gap;
    int64_t max_superstep_ns; /* 0: any length */
    int balances;             /* chooses the sizes of mini-batches */
    uint32_t most;            /* samples for one worker; 0: any number */

    enum phase phase;
    int is_started;
    struct worker *workers; /* by number */
    uint32_t n_workers;     /* numbers below this have been seen */
    uint32_t n_present;     /* joined and not left */
    uint32_t n_most;        /* most workers present at once */
    struct gate gate;       /* the members, by iterations in this superstep */
    uint32_t n_members, n_done;
    uint64_t n_added;  /* pushes in the accumulator */
    uint32_t n_givers; /* workers that added to it in this superstep */

    /* the superstep */
    uint64_t number; /* from 1 */
    uint64_t iterations;
    int64_t start_ns;
    int64_t predicted_ns; /* barrier, after start_ns */
    double predicted_wait_ns, waited_ns;

    /* memory for decisions */
    struct zipline zipline;
    struct zipline_worker *points; /* of each choice */
    struct choice *choices;
    struct part *parts;

    uint64_t batch; /* samples of the job's mini-batch; 0: not known */
};

/* Never negative. */
static inline int64_t
elapsed_ns(int64_t now_ns, int64_t since_ns)
{
    int64_t d;

    if (now_ns <= since_ns)
        return 0;
    return ckd_sub(&d, now_ns, since_ns) ? INT64_MAX : d;
}

/* Iterations that a member has done in this superstep. */
static inline uint64_t
count_of(const struct elastic *e, uint32_t w)
{
    return e->gate.workers[w].clock;
}

/* plan.c: gives each member a quota; one that has used it up already is
 * DONE. */
int32_t plan_make(struct elastic *e, int64_t now_ns);

/* sizes.c: learns from an iteration of ns; chooses sizes for the workers that
 * wait for the next superstep, and returns 1 unless they are known to wait long
 * for each other after one iteration. */
void sizes_observe(struct elastic *e, uint32_t w, uint64_t samples, int64_t ns);
int sizes_choose(struct elastic *e);

/* superstep.c: everything that is due after an event: begins a superstep,
 * plans, releases members, ends the superstep. */
int32_t superstep_settle(struct elastic *e, int64_t now_ns);
int32_t superstep_take_push(struct elastic *e, const struct ebsp_event *event);
void superstep_forget(struct elastic *e, uint32_t w);

#endif
