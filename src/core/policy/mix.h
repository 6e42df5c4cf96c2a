/* SPDX-License-Identifier: Apache-2.0 */
/* The edges of a MIX between the server and workers, checked and sorted. */
#ifndef EBSP_CORE_POLICY_MIX_H
#define EBSP_CORE_POLICY_MIX_H

#include <ebsp/policy.h>

struct err;

struct mix_member {
    uint32_t worker;
    double to_server;        /* weight of its model in the server's */
    double own, from_server; /* weights in its new model; both 0: it stays */
    bool is_lost; /* before the mix was complete; set by the driver */
};

struct mix {
    struct mix_member *member; /* by rank */
    size_t n;
    double server; /* weight of the server's model in its new one */
    bool is_outer;
    uint32_t steps; /* on shared samples, for each model that the server gets */
};

/* The edges of a MIX as an array; NULL: out of memory. */
struct ebsp_edge *mix_copy_edges(const struct ebsp_action *mix);
/* Is this sum of weights 1, but for rounding? */
bool mix_is_one(double sum);

/* Sorts the edges.  rate: how far models move towards their sums.  ERR_POLICY
 * with what is wrong; release it in any case. */
int mix_init(struct mix *m, struct ebsp_edge *edge, size_t n, double rate,
             struct err *err);
void mix_release(struct mix *m);

/* Does its model flow into the server's, and the server's into its own? */
static inline bool
mix_gives(const struct mix_member *x)
{
    return x->to_server > 0 && !x->is_lost;
}

static inline bool
mix_takes(const struct mix_member *x)
{
    return x->from_server > 0 && !x->is_lost;
}

/* Above 0: the mix is an update. */
uint32_t mix_count_givers(const struct mix *m);
/* What the weights in the server's model are divided by: 1 unless a member is
 * lost. */
double mix_get_divisor(const struct mix *m);

#endif
