/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the trees of a draft, and the loads that they put on the hosts. */
#include "core/sum/plan_impl.h"

#include <string.h>

void
plan_clear(struct plan_draft *d)
{
    d->n_trees = 0;
    memset(d->load, 0, d->net->n * sizeof *d->load);
}

void
plan_set_part(struct plan_draft *d, struct plan_tree *t, uint32_t part)
{
    double more = ((double)part - t->part) / SUM_PARTS;

    for (uint32_t h = 0; h < d->net->n; h++)
        d->load[h] += more * t->degree[h];
    t->part = part;
}

static void
count_degrees(struct plan_tree *t, uint32_t n)
{
    memset(t->degree, 0, n * sizeof *t->degree);
    for (uint32_t h = 0; h < n; h++)
        if (t->parent[h] < n) {
            t->degree[h]++;
            t->degree[t->parent[h]]++;
        }
}

void
plan_add_star(struct plan_draft *d, uint32_t root, uint32_t part)
{
    struct plan_tree *t = &d->tree[d->n_trees++];

    for (uint32_t h = 0; h < d->net->n; h++)
        t->parent[h] = d->net->host[h].has_members ? root : SUM_ABSENT;
    t->parent[root] = SUM_ROOT;
    t->part = 0;
    count_degrees(t, d->net->n);
    plan_set_part(d, t, part);
}

/* Removes a leaf, and returns its neighbour.  `around` has the XOR of the
 * neighbours of each host. */
static uint32_t
cut_leaf(struct plan_tree *t, uint32_t *around, uint32_t leaf)
{
    uint32_t next = around[leaf];

    around[next] ^= leaf;
    t->degree[next]--;
    t->degree[leaf] = 0;
    return next;
}

/* Removes the leaves layer by layer, so that the centre remains. */
static void
hang_from_centre(const struct plan_draft *d, struct plan_tree *t,
                 uint32_t *around)
{
    uint32_t queue[PLAN_MAX_HOSTS], n_queued = 0;

    for (uint32_t h = 0; h < d->net->n; h++) {
        t->parent[h] = t->degree[h] > 0 ? SUM_ROOT : SUM_ABSENT;
        if (t->degree[h] == 1)
            queue[n_queued++] = h;
    }
    for (uint32_t i = 0; i < n_queued; i++) {
        uint32_t h = queue[i];

        if (t->degree[h] == 0 || !d->may_sum[around[h]])
            continue;
        t->parent[h] = cut_leaf(t, around, h);
        if (t->degree[t->parent[h]] == 1)
            queue[n_queued++] = t->parent[h];
    }
}

bool
plan_finish_tree(const struct plan_draft *d, struct plan_tree *t)
{
    const struct sum_host *host = d->net->host;
    uint32_t n = d->net->n, around[PLAN_MAX_HOSTS] = {0};

    for (uint32_t h = 0; h < n; h++) {
        if (t->parent[h] == SUM_ABSENT && host[h].has_members)
            return false;
        if (t->parent[h] < n) {
            around[h] ^= t->parent[h];
            around[t->parent[h]] ^= h;
        }
    }
    count_degrees(t, n);
    for (uint32_t first = 0; first < n; first++)
        for (uint32_t h = first; t->degree[h] == 1 && !host[h].has_members;)
            h = cut_leaf(t, around, h);
    hang_from_centre(d, t, around);
    count_degrees(t, n);
    t->part = 0;
    return true;
}
