/* SPDX-License-Identifier: Apache-2.0 */
/* The neighbours of a node. */
#include "core/sum/node_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/io/conn.h"

/* ---- life ---------------------------------------------------------------- */

static struct sum_link *
find_link(const struct sum_node *n, uint32_t rank)
{
    struct sum_link *l = n->links;

    while (l && l->edge.rank != rank)
        l = l->next;
    return l;
}

struct sum_link *
node_get_link(struct sum_node *n, uint32_t rank)
{
    struct sum_link *l = find_link(n, rank);

    if (l || !(l = mem_alloc(1, sizeof *l)))
        return l;
    *l = (struct sum_link){.node = n,
                           .next = n->links,
                           .edge.rank = rank,
                           .bulk = BUF_INIT(NODE_MAX_BULK)};
    n->links = l;
    return l;
}

struct conn *
link_get_conn(const struct sum_link *l)
{
    struct conn *c = l->node->h->get_conn(l->node->ctx, l->edge.rank);

    return c && !conn_is_closing(c) ? c : NULL;
}

/* The last piece without a sum is due in all senders. */
bool
sum_node_awaits(const struct sum_node *n, uint32_t rank)
{
    const struct sum_link *l = find_link(n, rank);

    for (uint32_t i = n->model.n_pieces; l && i-- > 0;)
        if (!n->model.piece[i].now.is_summed)
            return link_is_below(l, &n->model.piece[i]) &&
                   l->received[i].round != n->round.id;
    return false;
}

size_t
sum_node_count_arrived(const struct sum_node *n, uint32_t rank)
{
    const struct sum_link *l = find_link(n, rank);
    size_t count = 0, end = n->model.t->n_floats;

    for (uint32_t i = n->model.n_pieces; l && l->received && i-- > 0;) {
        if (l->received[i].held || l->received[i].round == n->round.id)
            count += end - n->model.piece[i].first;
        end = n->model.piece[i].first;
    }
    return count;
}

struct msg_traffic
sum_node_take_traffic(struct sum_node *n)
{
    struct msg_traffic t = {n->n_pushed, n->n_pulled, n->model.n_narrow};

    n->n_pushed = n->n_pulled = 0;
    return t;
}

static void
forget_connection(struct sum_link *l)
{
    link_drop_flights(l);
    piece_list_clear(&l->sums);
    buf_release(&l->kept);
    link_forget_memory(l);
}

/* The terms that have come over the link may lie in memory that goes with it.
 */
void
sum_node_drop_link(struct sum_node *n, uint32_t rank)
{
    struct sum_link *l = find_link(n, rank);

    if (!l)
        return;
    forget_connection(l);
    if (n->model.v.is_served || (!l->edge.above && !l->edge.below))
        return;
    n->now.is_broken = true;
    n->now.is_cut_off |= l->edge.above != 0;
    piece_list_clear(&n->model.ready);
    for (l = n->links; l; l = l->next)
        piece_list_clear(&l->terms);
}

static void
leave_plan(struct sum_link *l)
{
    l->edge = (struct msg_edge){.rank = l->edge.rank};
    mem_free(l->received);
    l->received = NULL;
}

void
link_close(struct sum_link *l)
{
    forget_connection(l);
    leave_plan(l);
    mem_free(l->terms.piece);
    mem_free(l->sums.piece);
    mem_free(l->urgent.piece);
    l->terms = l->sums = l->urgent = (struct piece_list){0};
}

/* ---- a plan -------------------------------------------------------------- */

/* Each piece goes to the tree that is furthest behind its part.  So any stretch
 * of the vector keeps all links busy, whichever becomes final first.  All nodes
 * must choose alike, and therefore use integers. */
static void
deal_pieces(struct node_model *m, const struct msg_plan *plan)
{
    int64_t owed[WIRE_MAX_TREES] = {0};

    for (struct sum_piece *p = m->piece; p < m->piece + m->n_pieces; p++) {
        int64_t total = 0;

        p->tree = 0;
        for (uint32_t k = 0; k < plan->n_trees; k++) {
            int64_t due = (int64_t)p->count * plan->part[k];

            owed[k] += due;
            total += due;
            if (owed[k] > owed[p->tree])
                p->tree = k;
        }
        owed[p->tree] -= total;
    }
}

static bool
make_list(struct piece_list *list, uint32_t n_pieces)
{
    if (!list->piece)
        list->piece = mem_alloc(n_pieces, 2 * sizeof *list->piece);
    return list->piece != NULL;
}

static bool
make_room(struct sum_link *l)
{
    const struct node_model *m = &l->node->model;

    if (l->edge.below &&
        !(l->received = mem_alloc(m->n_pieces, sizeof *l->received)))
        return false;
    return make_list(&l->terms, m->n_pieces) &&
           make_list(&l->urgent, m->n_pieces) &&
           make_list(&l->sums, m->n_pieces);
}

static int
add_edge(struct sum_node *n, const struct msg_edge *e, struct err *err)
{
    struct sum_link *l = node_get_link(n, e->rank);
    struct node_plan *plan = &n->plan;

    if (!l)
        return err_nomem(err);
    if (l->edge.above || l->edge.below || (!e->above && !e->below) ||
        (e->rank == n->rank && e->below != UINT64_MAX))
        return err_set(err, ERR_PROTO, "PLAN: a wrong edge to %u", e->rank);
    l->edge = *e;
    plan->link[plan->n_links++] = l;
    if (e->rank == n->rank)
        plan->own = l;
    else if (e->below)
        plan->is_leaf = false;
    for (uint32_t k = 0; k < WIRE_MAX_TREES; k++) {
        plan->n_below[k] += (uint32_t)(e->below >> k & 1);
        if (e->above >> k & 1)
            plan->above[k] = l;
    }
    return make_room(l) ? 0 : err_nomem(err);
}

int
sum_node_set_plan(struct sum_node *n, const struct msg_plan *m, struct err *err)
{
    int r = 0;

    node_free_inbox(n);
    for (struct sum_link *l = n->links; l; l = l->next)
        leave_plan(l);
    n->plan = (struct node_plan){.flags = m->flags, .is_leaf = true};
    if (!n->model.v.is_served)
        deal_pieces(&n->model, m);
    for (uint32_t i = 0; i < m->n_edges && r == 0; i++)
        r = add_edge(n, &m->edge[i], err);
    for (uint32_t i = 0; i < n->model.n_pieces; i++) {
        uint32_t tree = n->model.piece[i].tree;

        n->plan.n_pieces += n->plan.above[tree] || n->plan.n_below[tree] > 0;
    }
    if (r == 0 && n->model.v.push && !n->plan.own)
        r = err_set(err, ERR_PROTO, "PLAN: it lacks this worker");
    n->plan.is_set = r == 0;
    return r;
}

int
sum_node_send_again(struct sum_node *n, uint32_t rank,
                    const struct msg_round *r, struct err *err)
{
    const struct node_model *m = &n->model;
    struct sum_link *l = node_get_link(n, rank);

    if (!l || !make_list(&l->sums, m->n_pieces))
        return err_nomem(err);
    l->of_sums.round = r->id;
    l->of_sums.v =
        m->v.sums + (r->is_second ? msg_get_second_vector(m->t->n_floats) : 0);
    l->of_sums.is_near = false;
    piece_list_clear(&l->sums);
    for (uint32_t i = 0; i < m->n_pieces; i++)
        piece_list_add(&l->sums, i);
    return link_send(l, err);
}

void
sum_node_inherit(struct sum_node *n, uint32_t rank, const float *push,
                 const float *sums)
{
    struct sum_link *l = find_link(n, rank);

    if (!l)
        return;
    l->memory.push = push;
    l->memory.sums = sums;
    l->memory.is_offered = l->memory.is_read = true;
}
