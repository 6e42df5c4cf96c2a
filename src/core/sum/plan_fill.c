/* SPDX-License-Identifier: Apache-2.0 */
/* Constructs plans by water-filling: all hosts that sum are busy for the same
 * time, and a host that needs longer for its own vector sums nothing.
 *
 * With m terminals, the root of a star with the part x carries 1 + (m - 2) x
 * vectors if it is a terminal, and m x otherwise.  Where all hosts reach each
 * other, no other trees do better than such stars. */
#include "core/sum/plan_impl.h"

#include <math.h>
#include <stdlib.h>

/* The other half is left for plan_search. */
constexpr int N_SHARED = SUM_MAX_TREES / 2;

struct ranked_host {
    double key;
    uint32_t host;
};

/* The largest key comes first. */
static int
compare_ranked(const void *x, const void *y)
{
    const struct ranked_host *a = x, *b = y;

    if (a->key != b->key)
        return a->key > b->key ? -1 : 1;
    return (a->host > b->host) - (a->host < b->host);
}

/* The part that a host can sum if its load is level * rate. */
static double
get_part(const struct plan_draft *d, uint32_t host, double level)
{
    const struct sum_host *h = &d->net->host[host];

    if (!h->has_members)
        return level * h->rate / d->n_terminals;
    if (d->n_terminals == 2)
        return level * h->rate >= 1;
    return fmax(level * h->rate - 1, 0) / (d->n_terminals - 2);
}

/* The lowest level at which these hosts can sum the whole vector. */
static double
find_level(const struct plan_draft *d, const struct ranked_host *by_rate,
           uint32_t n)
{
    double low = 0, high = (d->n_terminals + 1) / by_rate[0].key;

    for (int step = 0; step < 50; step++) {
        double level = (low + high) / 2, sum = 0;

        for (uint32_t i = 0; i < n; i++)
            sum += get_part(d, by_rate[i].host, level);
        *(sum >= 1 ? &high : &low) = level;
    }
    return high;
}

bool
plan_is_hub(const struct plan_draft *d, uint32_t host)
{
    for (uint32_t h = 0; h < d->net->n; h++)
        if (h != host && d->net->host[h].has_members &&
            !plan_reaches(d, host, h))
            return false;
    return d->may_sum[host];
}

static uint32_t
rank_by_rate(const struct plan_draft *d, bool only_hubs, struct ranked_host *to)
{
    uint32_t n = 0;

    for (uint32_t h = 0; h < d->net->n; h++)
        if (only_hubs ? plan_is_hub(d, h) : d->may_sum[h])
            to[n++] = (struct ranked_host){d->net->host[h].rate, h};
    qsort(to, n, sizeof *to, compare_ranked);
    return n;
}

void
plan_fill_stars(struct plan_draft *d)
{
    struct ranked_host hub[PLAN_MAX_HOSTS];
    uint32_t n = rank_by_rate(d, true, hub), left = SUM_PARTS;
    double level;

    plan_clear(d);
    if (n == 0)
        return;
    n = n < SUM_MAX_TREES ? n : SUM_MAX_TREES;
    level = find_level(d, hub, n);
    /* Rounding up would overload a slow hub, so the fastest takes the rest. */
    for (uint32_t i = 1; i < n; i++) {
        double fitting = get_part(d, hub[i].host, level) * SUM_PARTS;
        uint32_t part = (uint32_t)fmin(fitting + 1e-6, left);

        if (part > 0)
            plan_add_star(d, hub[i].host, part);
        left -= part;
    }
    if (left > 0)
        plan_add_star(d, hub[0].host, left);
}

/* ---- trees in which several hosts sum ------------------------------------ */

struct growth {
    const struct plan_draft *d;
    struct plan_tree *tree;
    uint32_t n_missing; /* terminals */
    /* The key is the number of children that the host still has room for. */
    struct ranked_host by_room[PLAN_MAX_HOSTS];
    uint32_t n_tried[PLAN_MAX_HOSTS]; /* as children, in that order */
};

/* The first host of the tree that has room, or else the one that a child
 * overloads least.  NULL: the tree cannot grow. */
static struct ranked_host *
choose_parent(struct growth *g)
{
    const struct sum_network *net = g->d->net;
    struct ranked_host *best = NULL;
    double least = INFINITY;

    for (uint32_t i = 0; i < net->n && least > 0; i++) {
        struct ranked_host *r = &g->by_room[i];
        double excess = (1 - r->key) / net->host[r->host].rate;

        if (excess < least && g->tree->parent[r->host] != SUM_ABSENT &&
            g->n_tried[r->host] < net->n) {
            least = excess;
            best = r;
        }
    }
    return best;
}

/* Gives it one more child.  A relay without room does not count, because it
 * stays in the tree only if there is no other way. */
static void
adopt(struct growth *g, struct ranked_host *parent)
{
    const struct sum_network *net = g->d->net;

    while (g->n_tried[parent->host] < net->n) {
        const struct ranked_host *r = &g->by_room[g->n_tried[parent->host]++];
        uint32_t h = r->host;

        if (g->tree->parent[h] != SUM_ABSENT ||
            !plan_reaches(g->d, parent->host, h))
            continue;
        g->tree->parent[h] = parent->host;
        if (net->host[h].has_members || r->key >= 2) {
            parent->key--;
            g->n_missing -= net->host[h].has_members;
            return;
        }
    }
}

/* The hosts with the most room are adopted first, which keeps it shallow. */
static bool
grow_tree(const struct plan_draft *d, struct plan_tree *t, double level)
{
    const struct sum_host *host = d->net->host;
    struct growth g = {.d = d, .tree = t};
    struct ranked_host *parent;

    for (uint32_t h = 0; h < d->net->n; h++) {
        double room = (level * host[h].rate - d->load[h]) * N_SHARED -
                      (host[h].has_members ? N_SHARED - d->n_trees : 1);

        g.by_room[h] =
            (struct ranked_host){d->may_sum[h] ? room : -HUGE_VAL, h};
        t->parent[h] = SUM_ABSENT;
    }
    qsort(g.by_room, d->net->n, sizeof *g.by_room, compare_ranked);
    t->parent[g.by_room[0].host] = SUM_ROOT;
    g.by_room[0].key++;
    g.n_missing = d->n_terminals - host[g.by_room[0].host].has_members;
    while (g.n_missing > 0 && (parent = choose_parent(&g)))
        adopt(&g, parent);
    return plan_finish_tree(d, t);
}

void
plan_fill_shared(struct plan_draft *d)
{
    struct ranked_host by_rate[PLAN_MAX_HOSTS];
    uint32_t n = rank_by_rate(d, false, by_rate);
    double level;

    plan_clear(d);
    if (n == 0)
        return;
    /* Without some slack the last tree would have to collect the remaining room
     * of all hosts, and be deep. */
    level = 1.02 * find_level(d, by_rate, n);
    for (; d->n_trees < N_SHARED; d->n_trees++) {
        if (!grow_tree(d, &d->tree[d->n_trees], level)) {
            plan_clear(d);
            return;
        }
        plan_set_part(d, &d->tree[d->n_trees], SUM_PARTS / N_SHARED);
    }
}
