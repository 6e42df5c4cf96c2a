/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses how machines should train together: with how many bits, how many
 * local steps, and which of them.  It is a pure library, which the policy auto
 * and `ebsp advise` share.
 *
 * The time until a loss is reached is the time of a step times the steps that
 * are needed.  A step has the same samples under every plan.  Fewer bits, local
 * steps and fewer machines shorten its exchange, and an overlap hides it.  All
 * but fewer machines cost some more steps. */
#ifndef EBSP_AUTO_PLAN_H
#define EBSP_AUTO_PLAN_H

#include "common/exposure.h"

#include <stddef.h>
#include <stdint.h>

#define PLAN_EXACT_BITS  32
#define PLAN_FEWEST_BITS 4

/* A byte takes own_ns, or k times shared_ns if that is longer, when k machines
 * use the coordinator's link.  All are 0 for a machine without a link. */
struct plan_link {
    double latency_ns; /* one way */
    double own_ns, shared_ns;
};

/* What a sum costs a worker where hosts add up among themselves. */
struct plan_route {
    uint32_t host; /* from 1 on, the best link first */
    double round_trip_ns;
    double byte_ns, detour_ns; /* of a sum among the hosts 1 to `host` */
};

struct plan_machine {
    uint32_t worker;
    double fixed_ns, each_ns; /* a step computes for fixed + each * samples */
    struct plan_link link;
    struct plan_route route;
    uint32_t most; /* samples that it can compute in a step; 0: any number */
    bool must_stay;
    bool is_out; /* it replaces another one only if it is clearly better */
    double rank; /* private */
};

struct plan_problem {
    struct plan_machine *machine; /* [n], at least one */
    uint32_t n;
    double samples;     /* of a step, on all machines together */
    double values;      /* numbers that travel in each direction */
    double codec_bytes; /* of an exchange with the user's codecs; 0: none */
    /* True: all machines wait for the slowest link.  Else a smaller share can
     * make up for a slow link. */
    bool is_lockstep;
    bool may_overlap; /* in lockstep, steps may go on during an exchange */
    uint32_t fewest_bits, most_steps;
    double gain; /* exactness is kept where it costs less than this share */

    /* True: in lockstep the routes count, and not the links. */
    bool has_routes;
    double exact_bytes; /* of a gradient, with the user's codecs if any */
    struct exposure exposure;
};

struct plan {
    uint32_t bits;    /* PLAN_EXACT_BITS with the user's codecs, too */
    uint32_t steps;   /* between two exchanges */
    uint32_t overlap; /* steps that are taken during an exchange */
    uint32_t n;       /* the first so many machines take part */
    /* plan_predict fills the rest. */
    double step_ns;     /* with its part of the exchange that is not hidden */
    double exchange_ns; /* of the slowest machine */
    double hidden_ns;   /* the part of that behind the backward pass */
    double more_steps;  /* times the steps that exact training needs */
};

static inline bool
plan_has_link(const struct plan_link *l)
{
    return l->latency_ns > 0 || l->own_ns > 0;
}

/* The plan that `balance` follows without options. */
static inline struct plan
plan_exact(const struct plan_problem *p)
{
    return (struct plan){.bits = PLAN_EXACT_BITS, .steps = 1, .n = p->n};
}

/* The time until a loss is reached, for each step of exact training. */
static inline double
plan_get_time(const struct plan *plan)
{
    return plan->step_ns * plan->more_steps;
}

/* The part of an exchange that does not depend on the link's rate, when k
 * machines have links. */
double plan_get_overhead(const struct plan_link *l, double values,
                         uint32_t bits, uint32_t k);
/* The whole exchange of one machine. */
double plan_get_exchange(const struct plan_problem *p,
                         const struct plan_link *l, uint32_t bits, uint32_t k);
/* What a codec adds to an exchange over routes. */
double plan_get_coding(const struct plan_problem *p, uint32_t bits);
/* Returns how many of the plan's machines have links. */
uint32_t plan_count_links(const struct plan_problem *p,
                          const struct plan *plan);
/* step_ns is infinite if the samples do not fit into the plan's machines. */
struct plan plan_predict(const struct plan_problem *p, struct plan plan);
/* Sorts the machines, the most useful first, and returns the most exact plan
 * that is about as fast as the fastest one. */
struct plan plan_choose(struct plan_problem *p);
/* Does `a` give up less than `b`?  Local steps weigh most, then their overlap,
 * then bits, then machines that are left out. */
bool plan_is_more_exact(const struct plan *a, const struct plan *b);

/* Says in words what the plan does and why, and with which options `balance`
 * does the same.  more: further options of balance, as "min=8", or "". */
void plan_explain(const struct plan_problem *p, const struct plan *plan,
                  const char *more, char *to, size_t cap);

#endif
