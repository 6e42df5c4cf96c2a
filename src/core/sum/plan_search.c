/* SPDX-License-Identifier: Apache-2.0 */
/* Improves a plan on any graph, by the pairwise Frank-Wolfe method.
 *
 * Each host has a price, which rises steeply with the time of its cable, and an
 * edge costs the prices of both ends.  A step adds the cheapest tree, and moves
 * parts from dearer trees to cheaper ones.  The cheapest tree tends to be
 * shallow, because all hosts that reach the cheapest host hang below it.
 *
 * Prices differ by many orders of magnitude.  So trees are compared only by the
 * hosts in which they differ, and a poor cable does not hide the others. */
#include "core/sum/plan_impl.h"

#include <math.h>
#include <string.h>

#define GRAIN     16u /* parts move in multiples of this */
#define MAX_STEPS 40
/* The pairs of hosts that a search may look at. */
#define MAX_WORK 2e6

struct search {
    struct plan_draft *d;
    uint32_t sharpness, max_depth;
    double work;
    double scale[PLAN_MAX_HOSTS]; /* turns the busiest host's load into 1 */
    double price[PLAN_MAX_HOSTS];
    bool may_sum[PLAN_MAX_HOSTS]; /* in the next tree */
};

static double
get_price(const struct search *s, uint32_t host, double load)
{
    double price = load * s->scale[host];

    for (uint32_t i = 0; i < s->sharpness; i++)
        price *= price;
    return price;
}

/* Each host gets a little more load, so that an idle one is not free. */
static void
set_prices(struct search *s)
{
    const struct sum_network *net = s->d->net;
    const double more = 2.0 * GRAIN / SUM_PARTS;
    double longest = 0;

    for (uint32_t h = 0; h < net->n; h++)
        longest = fmax(longest, (s->d->load[h] + more) / net->host[h].rate);
    for (uint32_t h = 0; h < net->n; h++) {
        s->scale[h] = 1 / (longest * net->host[h].rate);
        s->price[h] = get_price(s, h, s->d->load[h] + more);
    }
}

/* ---- the cheapest tree --------------------------------------------------- */

static bool
has_cheaper_edge(const struct search *s, const struct plan_tree *t, uint32_t a,
                 uint32_t b)
{
    return s->price[a] - s->price[b] <
           s->price[t->parent[b]] - s->price[t->parent[a]];
}

/* Prim's algorithm.  Hosts that may not sum become leaves. */
static bool
span(struct search *s, struct plan_tree *t)
{
    uint32_t n = s->d->net->n, next = SUM_ABSENT;
    uint32_t level[PLAN_MAX_HOSTS] = {0}; /* 1: the root; 0: outside */

    s->work += (double)n * n;
    for (uint32_t h = 0; h < n; h++) {
        t->parent[h] = SUM_ABSENT;
        if (s->may_sum[h] && (next >= n || s->price[h] < s->price[next]))
            next = h;
    }
    if (next < n)
        t->parent[next] = SUM_ROOT;
    while (next < n) {
        uint32_t last = next;
        bool may_adopt;

        level[last] = t->parent[last] < n ? level[t->parent[last]] + 1 : 1;
        may_adopt = level[last] <= s->max_depth || last == 0;
        next = SUM_ABSENT;
        for (uint32_t h = 0; h < n; h++) {
            if (level[h] > 0)
                continue;
            if (may_adopt &&
                (t->parent[h] >= n ||
                 s->price[last] < s->price[t->parent[h]]) &&
                plan_reaches(s->d, last, h))
                t->parent[h] = last;
            if (s->may_sum[h] && t->parent[h] < n &&
                (next >= n || has_cheaper_edge(s, t, h, next)))
                next = h;
        }
    }
    return plan_finish_tree(s->d, t);
}

/* Is `to` cheaper than `from`, after it has got this part of it? */
static bool
is_cheaper(const struct search *s, const struct plan_tree *to,
           const struct plan_tree *from, uint32_t part)
{
    double slope = 0, moved = (double)part / SUM_PARTS;

    for (uint32_t h = 0; h < s->d->net->n; h++) {
        int more = to->degree[h] - from->degree[h];

        if (more != 0)
            slope += more * get_price(s, h, s->d->load[h] + more * moved);
    }
    return slope < 0;
}

/* The choice of relays is the Steiner tree problem.  This tries to do without
 * each in turn, which is exact if there is only one. */
static bool
find_tree(struct search *s, struct plan_tree *best)
{
    const struct sum_network *net = s->d->net;
    struct plan_tree t;

    memcpy(s->may_sum, s->d->may_sum, sizeof s->may_sum);
    if (!span(s, best))
        return false;
    for (uint32_t h = 0; h < net->n && s->work < MAX_WORK; h++) {
        if (net->host[h].has_members || best->degree[h] == 0)
            continue;
        s->may_sum[h] = false;
        if (span(s, &t) && is_cheaper(s, &t, best, 0))
            *best = t;
        else
            s->may_sum[h] = true;
    }
    return true;
}

/* ---- the parts ----------------------------------------------------------- */

/* Moves as much as pays, and returns whether that is anything. */
static bool
move_part(struct search *s, struct plan_tree *to, struct plan_tree *from)
{
    uint32_t low = 1, high = from->part / GRAIN + 1, part = from->part;

    if (part == 0 || !is_cheaper(s, to, from, part < GRAIN ? part : GRAIN))
        return false;
    if (!is_cheaper(s, to, from, part)) {
        while (high - low > 1) {
            uint32_t middle = (low + high) / 2;

            *(is_cheaper(s, to, from, middle * GRAIN) ? &low : &high) = middle;
        }
        part = low * GRAIN;
    }
    plan_set_part(s->d, to, to->part + part);
    plan_set_part(s->d, from, from->part - part);
    return true;
}

/* Returns the draft's tree with the same degrees, which it adds if need be.
 * NULL: the draft is full. */
static struct plan_tree *
enter_tree(struct plan_draft *d, const struct plan_tree *t)
{
    for (uint32_t i = 0; i < d->n_trees; i++)
        if (!memcmp(d->tree[i].degree, t->degree,
                    d->net->n * sizeof *t->degree))
            return &d->tree[i];
    if (d->n_trees == SUM_MAX_TREES)
        return NULL;
    d->tree[d->n_trees] = *t;
    return &d->tree[d->n_trees++];
}

/* Each tree gives to the cheapest, if there is one, and to another that changes
 * with the step.  Returns whether anything has moved. */
static bool
balance(struct search *s, struct plan_tree *cheapest, uint32_t step)
{
    struct plan_draft *d = s->d;
    uint32_t n = d->n_trees;
    bool has_moved = false;

    for (uint32_t i = 0; cheapest && i < n; i++)
        has_moved |= move_part(s, cheapest, &d->tree[i]);
    for (uint32_t i = 0; n > 1 && i < n; i++)
        has_moved |=
            move_part(s, &d->tree[(i + 1 + step % (n - 1)) % n], &d->tree[i]);
    for (uint32_t i = n; i-- > 0;)
        if (d->tree[i].part == 0)
            memmove(&d->tree[i], &d->tree[--d->n_trees], sizeof *d->tree);
    return has_moved;
}

void
plan_search(struct plan_draft *d, uint32_t sharpness, uint32_t max_depth)
{
    struct search s = {.d = d, .sharpness = sharpness, .max_depth = max_depth};
    struct plan_tree t;

    for (uint32_t step = 0, n_idle = 0;
         step < MAX_STEPS && s.work < MAX_WORK && n_idle < 4; step++) {
        set_prices(&s);
        if (!find_tree(&s, &t))
            return;
        if (d->n_trees == 0)
            plan_set_part(d, enter_tree(d, &t), SUM_PARTS);
        else
            n_idle = balance(&s, enter_tree(d, &t), step) ? 0 : n_idle + 1;
    }
}
