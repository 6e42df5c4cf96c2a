/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the inbox of the neighbour above within one vector, however many send
 * to it.  The plan gives each of them a part of that room.  A term takes room
 * until its sum comes back, so no further message is needed.
 *
 * Senders could fill their parts with different pieces, and then none would be
 * added up.  So some more room is reserved for the last pieces of the vector
 * that have no sum yet.  These are due, and all senders agree on them. */
#include "core/sum/node_impl.h"

/* The reserved bytes, and the least of the others.  Together they fill a link
 * of 1 Gbit/s with a round trip of a quarter of a second. */
#define FIXED_ROOM ((int64_t)16 << 20)

static int64_t
count_reserved(const struct sum_piece *p)
{
    return (int64_t)(p->count * sizeof(float));
}

static void
make_due(struct sum_link *l)
{
    const struct sum_node *n = l->node;

    while (l->room.n_reserved >= 0 && l->room.n_undue > 0) {
        struct sum_piece *p = &n->model.piece[--l->room.n_undue];

        if (n->plan.above[p->tree] != l || p->now.is_summed)
            continue;
        p->now.is_due = true;
        l->room.n_reserved -= count_reserved(p);
        l->room.n_free += p->now.n_sent;
        if (p->now.is_queued)
            piece_list_add(&l->urgent, l->room.n_undue);
    }
}

/* While the second vector of sums is in use, it takes the place of the inbox.
 * Compressed terms have no limit, because that would cost round trips on just
 * the links that need a codec. */
void
link_open_queue(struct sum_link *l)
{
    const struct sum_node *n = l->node;
    int64_t all = (int64_t)(n->model.t->n_floats * sizeof(float));

    piece_list_clear(&l->urgent);
    l->room = (struct link_room){.n_free = INT64_MAX};
    if (!(l->edge.flags & MSG_EDGE_LIMITED) || n->model.pushed.codec)
        return;
    if (all < FIXED_ROOM || n->memory.has_second)
        all = FIXED_ROOM;
    l->room = (struct link_room){all * l->edge.room / MSG_ALL_ROOM,
                                 FIXED_ROOM * l->edge.room / MSG_ALL_ROOM,
                                 n->model.n_pieces};
    make_due(l);
}

void
link_queue_term(struct sum_link *l, uint32_t piece)
{
    struct piece_progress *now = &l->node->model.piece[piece].now;

    if (now->is_queued)
        return;
    now->is_queued = true;
    piece_list_add(&l->terms, piece);
    if (now->is_due || now->was_sent_ahead)
        piece_list_add(&l->urgent, piece);
}

/* Skips the terms that have left by the other list. */
static bool
has_queued(const struct node_model *m, struct piece_list *list)
{
    while (!piece_list_is_empty(list) &&
           !m->piece[list->piece[list->next]].now.is_queued)
        list->next++;
    return !piece_list_is_empty(list);
}

struct piece_list *
link_find_terms(struct sum_link *l)
{
    if (!has_queued(&l->node->model, &l->terms))
        return NULL;
    if (l->room.n_free > 0)
        return &l->terms;
    return has_queued(&l->node->model, &l->urgent) ? &l->urgent : NULL;
}

void
link_take_room(struct sum_link *l, const struct msg_entry *e)
{
    struct piece_progress *now = &l->node->model.piece[e->piece].now;

    if (now->is_due)
        return;
    now->n_sent += e->n_bytes;
    l->room.n_free -= e->n_bytes;
}

void
link_return_room(struct sum_link *l, const struct sum_piece *p)
{
    if (p->now.is_due)
        l->room.n_reserved += count_reserved(p);
    else
        l->room.n_free += p->now.n_sent;
    make_due(l);
}
