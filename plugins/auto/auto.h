/* SPDX-License-Identifier: Apache-2.0 */
/* The policy auto; see auto.c.
 *
 * auto.c     when to change the plan      plan.c      which plan is best
 * measure.c  speeds of workers and links  describe.c  a plan in words */
#ifndef EBSP_AUTO_AUTO_H
#define EBSP_AUTO_AUTO_H

#include "auto/plan.h"
#include "balance/balance.h"

#define LINK_MEMORY 5 /* exchanges */

/* What is known about one worker. */
struct measured {
    struct cost computing; /* of a mini-batch, without the exchange */
    double byte_ns;        /* of its link alone, by the probe; 0: no link */
    double latency_ns;
    /* The last exchanges took so many times as long as the probes let expect.
     * This is a ring. */
    double stretch[LINK_MEMORY];
    uint64_t n_exchanges;
    uint32_t n_sharing; /* links in use at its last exchange */
    bool has_pushed;
    bool is_out;      /* the plan leaves it out */
    bool will_return; /* the same process will join again */
    bool is_resting;  /* it has left because it was told to */
};

/* The last rounds with the present exchange that were not unsettled. */
struct settled {
    double transfer_ns[MACHINES_MEMORY]; /* a ring */
    uint64_t n;
    uint64_t last; /* machines.n_timed, when it was last looked at */
};

struct chooser {
    struct balance b;
    struct measured *measured;   /* by number */
    struct plan_problem problem; /* of the workers that are present */
    struct plan plan;            /* in force */
    double sum_byte_ns;   /* of the forecast that problem.exposure corrects */
    double least_byte_ns; /* of the fastest link; 0: there is none */
    uint32_t n_sharing;   /* links in use in this round */
    double batches;       /* in an optimizer step of a program */
    bool is_unsettled;    /* the last push has had EBSP_SHARE_UNSETTLED */
    struct settled settled;
    bool has_had_local_steps;
    bool has_told;
    bool awaits_routes; /* a JOIN has had EBSP_SHARE_ROUTED */
    uint32_t n_young;   /* rounds left in which a change needs no patience */
    uint32_t n_wanted;  /* rounds in a row that another plan was better */
    uint32_t patience;  /* so many are needed for a change */
    uint32_t n_calm;    /* rounds since the plan or the patience has changed */
    int64_t changed_ns; /* when the plan was taken */
    int64_t stay_ns;    /* it stays at least so long */
};

/* measure.c */
/* Both are called before the rounds take the event. */
void measure_join(struct chooser *c, const struct ebsp_event *e);
void measure_push(struct chooser *c, const struct ebsp_event *e);
struct plan_link measure_get_link(const struct chooser *c, uint32_t worker);
/* Fills c->problem, with the workers that the plan in force uses first, and
 * returns their number.  Its `samples` are 0 while no speed is known. */
uint32_t measure_fill_problem(struct chooser *c);
/* Have rounds under the routes in force shown what the exchange costs? */
bool measure_knows_exchange(const struct chooser *c);
/* Is it too early to leave the worker out? */
bool measure_is_unsure(const struct chooser *c, uint32_t worker);
/* Returns c->problem with the workers that rest behind its own.  The policy
 * sees them as absent, but a new run would start them. */
struct plan_problem measure_add_resting(struct chooser *c);

#endif
