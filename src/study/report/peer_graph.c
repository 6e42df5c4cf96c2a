/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/peer_graph.h"

#include <math.h>

static void
join_neighbours(struct peer_graph *g)
{
    for (uint32_t to = 0; to < g->n; to++)
        for (uint32_t from = 0; from < g->n; from++) {
            double taken = g->taken[to][from];

            g->taken[to][from] = 0;
            g->taken[to / 2][from / 2] += taken;
        }
    g->n = (g->n + 1) / 2;
    g->shift++;
}

void
peer_graph_add(struct peer_graph *g, const struct mix_effect *m)
{
    for (size_t i = 0; i < m->n; i++) {
        uint32_t rank = m->member[i].rank;

        while (rank >> g->shift >= PEER_NODES)
            join_neighbours(g);
        if (rank >> g->shift >= g->n)
            g->n = (rank >> g->shift) + 1;
    }
    for (size_t i = 0; i < m->n_flows; i++) {
        const struct mix_flow *f = &m->flow[i];

        if (f->to != EBSP_SERVER)
            g->taken[f->to >> g->shift][f->from >> g->shift] += f->weight;
    }
}

double
peer_graph_get_most(const struct peer_graph *g)
{
    double most = 0;

    for (uint32_t to = 0; to < g->n; to++)
        for (uint32_t from = 0; from < g->n; from++)
            most = fmax(most, g->taken[to][from]);
    return most;
}
