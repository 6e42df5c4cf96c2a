/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which hosts add up which part of a vector.
 *
 * A plan is a few trees, each over all hosts that have members.  A part of the
 * vector goes up its tree, and its sum comes down.  So a host's cable carries
 * that part once each way for each edge that the host has in the tree. */
#ifndef EBSP_CORE_SUM_PLAN_H
#define EBSP_CORE_SUM_PLAN_H

#include <stddef.h>
#include <stdint.h>

struct err;

#define SUM_MAX_TREES 64
#define SUM_PARTS     65536u /* the whole vector */

struct sum_host {
    double rate;      /* of its cable, in bytes per second each way; above 0 */
    double latency;   /* seconds one way; a path has the sum of its two hosts */
    bool has_members; /* it gives a vector, and needs the sum */
    bool is_trusted;  /* else no other host may be below it in a tree */
};

/* Host 0 is the coordinator's.  It is trusted, and all hosts reach it. */
struct sum_network {
    uint32_t n;            /* up to 1025 */
    struct sum_host *host; /* [n] */
    bool *reaches;         /* [n * n], symmetric */
    /* Likewise, or NULL: the rate of a path that is far slower than both of its
     * cables, and else 0.  A plan has as few of these paths as it can. */
    double *narrow;
};

static inline double
sum_get_narrow(const struct sum_network *net, uint32_t a, uint32_t b)
{
    return net->narrow ? net->narrow[(size_t)a * net->n + b] : 0;
}

#define SUM_ROOT   UINT32_MAX       /* as a parent: the host is the root */
#define SUM_ABSENT (UINT32_MAX - 1) /* the tree does without the host */

struct sum_plan {
    uint32_t n_hosts, n_trees;
    uint32_t part[SUM_MAX_TREES]; /* above 0; they add up to SUM_PARTS */
    uint32_t *parent;             /* [tree * n_hosts + host] */
    uint32_t busiest; /* the host whose cable is busy for the longest time */
    double seconds;   /* that time; 0: no vector leaves its host */
    /* If this is another host than `busiest`, the time is that of the narrow
     * path between the two. */
    uint32_t far_end;
};

/* Looks for the plan that takes the least time: that of the busiest cable plus
 * the round trips.  It prefers the central plan if that is nearly as fast.  The
 * same arguments give the same plan.  n_bytes: of one vector on the wire. */
int sum_plan_make(struct sum_plan *p, const struct sum_network *net,
                  double n_bytes, struct err *err);
void sum_plan_release(struct sum_plan *p); /* accepts a struct of zeros */
/* The vectors that the host's cable carries each way. */
double sum_plan_get_load(const struct sum_plan *p, uint32_t host);
/* Host 0 is the only root, and the parent of all others in the tree. */
bool sum_plan_is_central(const struct sum_plan *p);

#endif
