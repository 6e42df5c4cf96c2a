/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a group into a MIX. */
#include "act.h"
#include "gossip.h"

#include <math.h>
#include <stdlib.h>

/* Makes room for n more edges. */
static int32_t
reserve(struct gossip *s, size_t n)
{
    size_t cap = 2 * (s->n_edges + n);
    struct ebsp_edge *edge;

    if (s->n_edges + n <= s->cap_edges)
        return 0;
    edge = realloc(s->edge, cap * sizeof *edge);
    if (!edge) {
        s->host->fail(s->host->ctx, "out of memory");
        return -1;
    }
    s->edge = edge;
    s->cap_edges = cap;
    return 0;
}

static int32_t
add_mean(struct gossip *s, const struct gossip_group *g)
{
    if (reserve(s, g->members.n) != 0)
        return -1;
    for (uint32_t k = 0; k < g->members.n; k++)
        s->edge[s->n_edges++] = (struct ebsp_edge){
            EBSP_GROUP, g->rank[g->members.at[k]], 1.0 / g->members.n};
    return 0;
}

/* The weight of a failed edge or a missing neighbour stays with the receiver.
 * A worker that takes nothing has a row, too: `outer` acts on it. */
static int32_t
add_row(struct gossip *s, const struct gossip_group *g, uint32_t position)
{
    struct topology_set from = {s->from, 0};
    uint32_t to = g->rank[position];
    double own = 1;

    topology_row(&g->graph, position, &from, s->weight);
    if (reserve(s, (size_t)from.n + 1) != 0)
        return -1;
    for (uint32_t k = 0; k < from.n; k++) {
        uint32_t giver = g->rank[from.at[k]];

        if (!s->worker[giver].is_member ||
            topology_draw(&g->graph, to, giver) < s->o.loss)
            continue;
        s->edge[s->n_edges++] = (struct ebsp_edge){to, giver, s->weight[k]};
        own -= s->weight[k];
    }
    s->edge[s->n_edges++] = (struct ebsp_edge){to, to, own};
    return 0;
}

static void
mark_members(struct gossip *s, const struct gossip_group *g, bool is_member)
{
    for (uint32_t k = 0; k < g->members.n; k++)
        s->worker[g->rank[g->members.at[k]]].is_member = is_member;
}

static int32_t
make_edges(struct gossip *s, const struct gossip_group *g)
{
    int32_t r = 0;

    s->n_edges = 0;
    if (g->members.n > 1 && (g->is_merge || (g->is_mean && s->o.loss == 0)))
        return add_mean(s, g);
    mark_members(s, g, true);
    for (uint32_t k = 0; r == 0 && k < g->members.n; k++)
        r = add_row(s, g, g->members.at[k]);
    mark_members(s, g, false);
    return r;
}

/* Returns the fraction of the way that models move towards their weighted
 * sums. */
static double
get_weight(const struct gossip *s)
{
    const struct gossip_options *o = &s->o;
    double weight = o->packed > 0 ? o->packed : 1;

    if (o->consensus == 0 || s->lr >= s->largest_lr)
        return weight;
    return weight *
           (o->consensus_min +
            (1 - o->consensus_min) * pow(s->lr / s->largest_lr, o->consensus));
}

static int32_t
mix_range(const struct gossip *s, const struct gossip_group *g, uint32_t flags,
          double begin, double end)
{
    struct ebsp_action how = {.flags = flags | EBSP_MIX_OUTER,
                              .weight = g->is_merge ? 1 : get_weight(s),
                              .begin = begin,
                              .end = begin == 0 && end == 1 ? 0 : end};

    if (begin == end || how.weight == 0)
        return 0;
    if (s->o.packed > 0 && !g->is_merge)
        how.flags |= EBSP_MIX_PACKED;
    return act_mix_with(s->host, s->edge, s->n_edges, how);
}

int32_t
gossip_mix(struct gossip *s, const struct gossip_group *g, uint32_t flags)
{
    if (make_edges(s, g) != 0)
        return -1;
    return mix_range(s, g, flags, 0, 1 - s->o.late);
}

int32_t
gossip_mix_late(struct gossip *s, const struct gossip_group *g)
{
    return mix_range(s, g, 0, 1 - s->o.late, 1);
}
