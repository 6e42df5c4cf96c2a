/* SPDX-License-Identifier: Apache-2.0 */
/* Who averages with whom: sequences of graphs on the positions 0 to n - 1.
 *
 * A pure library without state or memory of its own.  Any position of any step
 * can be asked for, so workers need not be at the same step.  A call takes the
 * time to write its result; base adds O(degree log n) to factor n. */
#ifndef EBSP_PLUGINS_TOPOLOGY_H
#define EBSP_PLUGINS_TOPOLOGY_H

#include <stdint.h>

enum topology_kind {
    /* small groups */
    TOPOLOGY_BASE, /* with degree 1 and n = 2^L: the hypercube */
    TOPOLOGY_ALTERNATING,
    TOPOLOGY_MATCHING,
    TOPOLOGY_PULL, /* some take half of a random other's model */
    /* one group of all */
    TOPOLOGY_RING,
    TOPOLOGY_TORUS,
    TOPOLOGY_ONEPEER,
    TOPOLOGY_EXPONENTIAL,
    TOPOLOGY_LATTICE,
    TOPOLOGY_COMPLETE
};

/* The graph of one step.  All but PULL are doubly stochastic. */
struct topology {
    enum topology_kind kind;
    uint32_t n;      /* at least 1 */
    uint32_t degree; /* BASE, LATTICE: neighbours at most; at least 1 */
    double share;    /* PULL: probability that a position takes */
    uint64_t seed;
    uint64_t step;
};

/* Positions, written to the caller's memory, which has room for n. */
struct topology_set {
    uint32_t *at;
    uint32_t n;
};

static inline bool
topology_joins_all(enum topology_kind kind)
{
    return kind >= TOPOLOGY_RING;
}

/* The group of i, with i: no edge leaves it.  True: each member gets the plain
 * mean of all members. */
bool topology_group(const struct topology *t, uint32_t i,
                    struct topology_set *group);
/* The others that i takes from, each once, and their weights [n].  What these
 * lack of 1 is the weight of i itself. */
void topology_row(const struct topology *t, uint32_t i,
                  struct topology_set *from, double *weight);
/* The steps after which BASE has given everybody the exact mean, and repeats;
 * at least 1. */
uint32_t topology_base_length(uint32_t n, uint32_t degree);
/* A random number in [0, 1) that belongs to an edge of this step. */
double topology_draw(const struct topology *t, uint32_t to, uint32_t from);

#endif
