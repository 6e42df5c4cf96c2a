/* SPDX-License-Identifier: Apache-2.0 */
#include "rig.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/codec/precision.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_servers.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

unsigned rig_n_wrong;

void
rig_demand(bool holds, const char *what)
{
    if (!holds && rig_n_wrong++ < 3)
        printf("# %s\n", what);
}

/* ---- life ---- */

static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    struct node *x = ctx;

    for (uint32_t i = 0; rank != x->rank && i < x->rig->n; i++)
        if (x->rig->node[i].rank == rank)
            return &x->to[i];
    return NULL;
}

static void
on_failure(void *ctx, const struct err *why)
{
    struct node *x = ctx;

    rig_demand(x->rig->lacks_memory, why->text);
    x->rig->has_failed = true;
}

static void
make_job(struct rig *r, size_t size, const char *keys)
{
    struct buf text = BUF_INIT(4096);

    buf_addf(&text,
             "{\"command\": [\"x\"], %s \"loop\": {\"batches\": 1, "
             "\"samples\": 1, \"epochs\": 1, \"groups\": 0}, \"tensors\": [",
             keys);
    for (int i = 0; i < N_TENSORS; i++)
        buf_addf(&text, "{\"name\": \"t%d\", \"shape\": [%zu]%s", i,
                 i % 3 ? 1 + rig_draw(r, 40) : size + rig_draw(r, size),
                 i + 1 < N_TENSORS ? "}, " : ", \"level\": true}]}");
    if (job_parse_any(&r->job, "job", ".", text.data, text.len, NULL) != 0)
        abort();
    r->t = job_get_segments(&r->job);
    buf_release(&text);
}

static float *
new_vector(const struct rig *r)
{
    float *v = mem_alloc(r->t->n_floats, sizeof *v);

    if (!v)
        abort();
    return v;
}

static void
node_init(struct rig *r, uint32_t i)
{
    static const struct sum_node_handlers h = {get_conn, NULL, on_failure};
    struct sum_memory_names names = sum_name_memory(i);
    size_t n = r->t->n_floats, both = msg_get_second_vector(n) + n;
    struct node *x = &r->node[i];

    x->rig = r;
    x->rank = i == 0         ? WIRE_COORDINATOR
              : i < r->first ? WIRE_SERVER_RANK + i - 1
                             : i;
    x->read = new_vector(r);
    x->node = sum_node_new(x->rank, &h, x);
    if (!x->node ||
        shm_new(&x->push, names.push, n * sizeof(float), SHM_PEERS_READ,
                NULL) != 0 ||
        shm_new(&x->sums, names.sums, both * sizeof(float), SHM_PEERS_WRITE,
                NULL) != 0)
        abort();
}

void
rig_reopen(struct rig *r, bool can_map)
{
    r->can_map = can_map;
    for (uint32_t i = 0; i < r->n; i++) {
        struct node *x = &r->node[i];
        struct sum_vectors v = {.job = &r->job, .sums = (void *)x->sums.base};
        long n_granted = 0;

        v.is_served = r->first > 1;
        if (i > 0 && i < r->first) {
            v.sums = NULL;
        } else if (i > 0) {
            x->follows_sums = r->all_follow || rig_draw(r, 3) > 0;
            v.sums = x->follows_sums ? NULL : v.sums;
            v.push = (void *)x->push.base;
            v.precision = x->precision;
            v.memory =
                (struct msg_memory){(uint32_t)getpid(), (uint32_t)x->push.fd,
                                    (uint32_t)x->sums.fd, can_map ? i : 0};
        }
        sum_node_close(x->node);
        do
            mem_fail_after(n_granted++);
        while (sum_node_open(x->node, &v, NULL) != 0);
        mem_fail_after(-1);
    }
    r->trees.number++;
}

void
rig_init(struct rig *r, struct rng *rng, uint32_t n_nodes, size_t size,
         const char *keys)
{
    *r = (struct rig){.rng = rng, .n = n_nodes, .round = r->rounds};
    make_job(r, size, keys);
    r->first = 1 + r->job.n_servers;
    for (uint32_t i = 0; i < r->n; i++) {
        node_init(r, i);
        r->push[i].v = new_vector(r);
    }
    for (struct round *x = r->rounds; x < r->rounds + 2; x++) {
        x->sum = new_vector(r);
        for (uint32_t i = 1; i < r->n; i++)
            x->push[i].v = new_vector(r);
    }
    rig_reopen(r, rig_draw(r, 3) > 0);
    rig_draw_trees(r);
}

/* The connections outlive their nodes. */
void
rig_release(struct rig *r)
{
    for (uint32_t i = 0; i < r->n; i++) {
        struct node *x = &r->node[i];

        sum_node_free(x->node);
        for (uint32_t k = 0; k < r->n; k++)
            net_clear(&x->to[k]);
        shm_release(&x->push);
        shm_release(&x->sums);
        shm_release(&x->mapped);
        mem_free(x->read);
        mem_free(r->push[i].v);
    }
    for (struct round *x = r->rounds; x < r->rounds + 2; x++) {
        mem_free(x->sum);
        for (uint32_t i = 1; i < r->n; i++)
            mem_free(x->push[i].v);
    }
    job_release(&r->job);
}

size_t
rig_take_bytes(struct rig *r)
{
    size_t n = 0;

    for (struct node *x = r->node; x < r->node + r->n; x++) {
        for (struct conn *c = x->to; c < x->to + r->n; c++) {
            n += c->n_bulk;
            c->n_bulk = 0;
        }
    }
    return n;
}

/* ---- plans ---- */

/* Shuffles the heads, and hangs each below an earlier one.  The coordinator has
 * no push, so it is no leaf. */
static void
draw_tree(struct rig *r, uint32_t *parent, uint32_t *head, uint32_t n_heads)
{
    bool has_child = false;

    for (uint32_t i = r->trees.is_central; i < n_heads; i++) {
        uint32_t k = i + rig_draw(r, n_heads - i), next = head[k];

        head[k] = head[i];
        head[i] = next;
    }
    for (uint32_t i = 0; i < n_heads; i++)
        parent[head[i]] = i == 0 ? NO_PARENT : head[rig_draw(r, i)];
    for (uint32_t i = 1; i < r->n; i++)
        has_child |= parent[i] == 0;
    if (!has_child)
        parent[0] = NO_PARENT;
}

static void
set_stars(struct rig *r)
{
    struct trees *t = &r->trees;

    *t = (struct trees){.number = t->number + 1, .n = r->first - 1};
    for (uint32_t k = 0; k < t->n; k++) {
        t->part[k] = 1;
        for (uint32_t i = 0; i < r->n; i++)
            t->parent[k][i] = i < r->first ? NO_PARENT : 1 + k;
    }
}

void
rig_draw_trees(struct rig *r)
{
    uint32_t head[MOST_NODES] = {0}, parent[MOST_NODES] = {0}, n_heads = 1;
    struct trees *t = &r->trees;

    if (r->first > 1) {
        set_stars(r);
        return;
    }
    t->number++;
    t->flags = MSG_PLAN_CROSSES;
    t->n = 1 + rig_draw(r, MOST_TREES);
    t->room = rig_draw(r, 2) ? 0 : 1u << rig_draw(r, 8);
    t->is_central = rig_draw(r, 3) == 0;
    for (uint32_t i = 1; i < r->n; i++) {
        t->is_near[i] = rig_draw(r, 3) == 0;
        if (t->is_near[i])
            parent[i] = head[rig_draw(r, n_heads)];
        else
            head[n_heads++] = i;
    }
    for (uint32_t k = 0; k < t->n; k++) {
        t->part[k] = 1 + rig_draw(r, 1000);
        draw_tree(r, parent, head, n_heads);
        memcpy(t->parent[k], parent, sizeof parent);
    }
}

void
rig_set_tree(struct rig *r, const uint32_t *parent)
{
    r->trees = (struct trees){.number = r->trees.number + 1,
                              .n = 1,
                              .flags = MSG_PLAN_CROSSES,
                              .part = {1}};
    memcpy(r->trees.parent[0], parent, r->n * sizeof *parent);
}

static uint32_t
get_flags(const struct trees *t, uint32_t a, uint32_t b)
{
    if (!t->is_near[a] && !t->is_near[b])
        return MSG_EDGE_COMPRESSES;
    return t->is_central && (a == 0 || b == 0)
               ? MSG_EDGE_NEAR | MSG_EDGE_COMPRESSES
               : MSG_EDGE_NEAR;
}

void
rig_describe(const struct rig *r, uint32_t node, struct msg_plan *m)
{
    const struct trees *t = &r->trees;

    m->flags = t->flags;
    m->n_trees = t->n;
    m->n_edges = 0;
    memcpy(m->part, t->part, sizeof t->part);
    for (uint32_t i = 0; i < r->n; i++) {
        struct msg_edge e = {r->node[i].rank, get_flags(t, node, i),
                             .below =
                                 i == node && i >= r->first ? UINT64_MAX : 0};

        for (uint32_t k = 0; k < t->n; k++) {
            e.below |= (uint64_t)(t->parent[k][i] == node) << k;
            e.above |= (uint64_t)(t->parent[k][node] == i) << k;
        }
        if (t->room > 0 && !(e.flags & MSG_EDGE_NEAR))
            e.flags |= MSG_EDGE_LIMITED;
        e.room = t->room;
        if (e.below || e.above)
            m->edge[m->n_edges++] = e;
    }
}

/* ---- pushes ---- */

/* What must not be read is NaN. */
static void
draw_tensor(struct rig *r, uint32_t member, size_t tensor)
{
    const struct segment *s = &r->t->seg[tensor];
    struct push *p = &r->push[member];
    bool counts = p->present[tensor] && p->w.weight > 0;

    for (size_t at = s->offset; at < s->offset + s->count; at++)
        p->v[at] = counts ? (float)(2 * rng_unit(r->rng) - 1) : NAN;
    precision_round(r->node[member].precision[tensor], p->v + s->offset,
                    s->count);
}

void
rig_draw_pushes(struct rig *r, bool is_full)
{
    for (uint32_t i = r->first; i < r->n; i++) {
        struct push *p = &r->push[i];

        p->w.is_narrow = !r->has_floats && rig_draw(r, 2);
        p->w.factor = is_full || rig_draw(r, 6) ? 1 + rng_unit(r->rng) : 0;
        p->w.weight = is_full || rig_draw(r, 6) ? 2 + rng_unit(r->rng) : 0;
        for (size_t k = 0; k < N_TENSORS; k++) {
            p->present[k] = is_full || rig_draw(r, 3) > 0;
            draw_tensor(r, i, k);
        }
    }
}
