/* SPDX-License-Identifier: Apache-2.0 */
/* Who took how much from whom: the weights of all mixes of a run, summed up. */
#ifndef EBSP_STUDY_REPORT_PEER_GRAPH_H
#define EBSP_STUDY_REPORT_PEER_GRAPH_H

#include "core/rundir/mix_effect.h"

#define PEER_NODES 64 /* with more ranks, neighbouring ones share a node */

/* All zero at first. */
struct peer_graph {
    uint32_t n;     /* nodes */
    uint32_t shift; /* the node of a rank is rank >> shift */
    double taken[PEER_NODES][PEER_NODES]; /* [to][from] */
};

void peer_graph_add(struct peer_graph *g, const struct mix_effect *m);
/* The greatest sum; 0: no model has flowed. */
double peer_graph_get_most(const struct peer_graph *g);

#endif
