/* SPDX-License-Identifier: Apache-2.0 */
/* Groups and rows of all kinds; the regular graphs. */
#include "groups.h"

static uint32_t
lattice_reach(const struct topology *t)
{
    return t->degree < 2 ? 1 : t->degree / 2;
}

static bool
is_complete(const struct topology *t)
{
    return t->kind == TOPOLOGY_COMPLETE || t->n == 1 ||
           (t->kind == TOPOLOGY_LATTICE && 2 * lattice_reach(t) + 1 >= t->n);
}

/* With an odd n the ring is open, and one of its ends sits out. */
static void
alternating_pair(const struct topology *t, uint32_t i, struct topology_set *g)
{
    bool goes_up = (i + t->step) % 2 == 0;

    set_add(g, i);
    if (t->n % 2 == 0 || i != (goes_up ? t->n - 1 : 0))
        set_add(g, (i + (goes_up ? 1 : t->n - 1)) % t->n);
}

bool
topology_group(const struct topology *t, uint32_t i, struct topology_set *group)
{
    group->n = 0;
    switch (t->kind) {
    case TOPOLOGY_BASE:
        return base_group(t, i, group) == 0;
    case TOPOLOGY_ALTERNATING:
        alternating_pair(t, i, group);
        return true;
    case TOPOLOGY_MATCHING:
        random_pair(t, i, group);
        return true;
    case TOPOLOGY_PULL:
        random_chain(t, i, group);
        return group->n == 1;
    default:
        for (uint32_t k = 0; k < t->n; k++)
            set_add(group, k);
        return is_complete(t);
    }
}

/* ---- rows ---- */

struct row {
    const struct topology *t;
    uint32_t i;
    struct topology_set *from;
    double *weight;
};

static void
take(struct row *r, uint32_t from, double weight)
{
    if (from == r->i)
        return;
    r->weight[r->from->n] = weight;
    set_add(r->from, from);
}

/* From both sides, on the circle of `size` positions that i lies on. */
static void
take_both(struct row *r, uint32_t size, uint32_t distance, double weight)
{
    uint32_t first = r->i - r->i % size;
    uint32_t up = first + (r->i + distance) % size;
    uint32_t down = first + (r->i + size - distance) % size;

    take(r, up, up == down ? 2 * weight : weight);
    if (up != down)
        take(r, down, weight);
}

/* From the first n of the group that is in r->from, in its place. */
static void
take_members(struct row *r, uint32_t n, double weight)
{
    r->from->n = 0;
    for (uint32_t k = 0; k < n; k++)
        take(r, r->from->at[k], weight);
}

static void
mean_row(struct row *r)
{
    topology_group(r->t, r->i, r->from);
    take_members(r, r->from->n, 1.0 / r->from->n);
}

static void
base_row(struct row *r)
{
    double star = base_group(r->t, r->i, r->from);

    if (star == 0)
        take_members(r, r->from->n, 1.0 / r->from->n);
    else
        take_members(r, r->from->at[0] == r->i ? r->from->n : 1, star);
}

static void
torus_row(struct row *r)
{
    uint32_t n = r->t->n, width = n;

    for (uint32_t rows = 2; rows <= n / rows; rows++)
        if (n % rows == 0)
            width = n / rows;
    take_both(r, width, 1, 0.2);
    take_both(r, n, width, 0.2);
}

static void
lattice_row(struct row *r, uint32_t reach)
{
    for (uint32_t d = 1; d <= reach; d++)
        take_both(r, r->t->n, d, 1.0 / (2 * reach + 1));
}

/* From i + 2^k: for all k, or for one in each step. */
static void
exponential_row(struct row *r)
{
    bool is_one = r->t->kind == TOPOLOGY_ONEPEER;
    uint32_t powers = 1;

    while (UINT64_C(1) << powers < r->t->n)
        powers++;
    for (uint32_t k = 0; k < powers; k++)
        if (!is_one || k == r->t->step % powers)
            take(r, (r->i + (UINT32_C(1) << k)) % r->t->n,
                 is_one ? 0.5 : 1.0 / (powers + 1));
}

void
topology_row(const struct topology *t, uint32_t i, struct topology_set *from,
             double *weight)
{
    struct row r = {t, i, from, weight};

    from->n = 0;
    switch (is_complete(t) ? TOPOLOGY_COMPLETE : t->kind) {
    case TOPOLOGY_BASE:
        base_row(&r);
        break;
    case TOPOLOGY_PULL:
        take(&r, random_giver(t, i), 0.5);
        break;
    case TOPOLOGY_RING:
        lattice_row(&r, 1);
        break;
    case TOPOLOGY_LATTICE:
        lattice_row(&r, lattice_reach(t));
        break;
    case TOPOLOGY_TORUS:
        torus_row(&r);
        break;
    case TOPOLOGY_ONEPEER:
    case TOPOLOGY_EXPONENTIAL:
        exponential_row(&r);
        break;
    default:
        mean_row(&r);
    }
}
