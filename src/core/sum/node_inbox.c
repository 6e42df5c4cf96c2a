/* SPDX-License-Identifier: Apache-2.0 */
/* A term that has come over a connection is held in the type in which it came,
 * and only until its piece is added up.  The senders limit how many there are
 * (node_queue.c). */
#include "core/sum/node_impl.h"

#include "base/mem.h"

#include <malloc.h>

static void
free_held(struct node_inbox *in, struct held_term *x)
{
    in->n_bytes -= x->n_bytes;
    mem_free(x);
}

static struct held_term *
take_spare(struct node_inbox *in)
{
    struct held_term *x = in->spare;

    in->spare = x->next;
    return x;
}

/* Most bytes are in pieces of the full size.  Their memory is used again,
 * because fresh pages cost more than the adding. */
static bool
is_full(const struct sum_node *n, uint32_t piece)
{
    return n->model.piece[piece].count == n->model.piece_size;
}

static void
drop_term(struct sum_link *l, uint32_t piece)
{
    struct held_term *x = l->received ? l->received[piece].held : NULL;
    struct node_inbox *in = &l->node->inbox;

    if (!x)
        return;
    l->received[piece].held = NULL;
    in->n_held--;
    if (is_full(l->node, piece)) {
        x->next = in->spare;
        in->spare = x;
    } else {
        free_held(in, x);
    }
}

/* The inbox grows beyond its earlier peak only if nothing in it is spare. */
static struct held_term *
allocate(struct node_inbox *in, size_t n_bytes)
{
    struct held_term *x;

    if (in->spare && in->spare->n_bytes == n_bytes)
        return take_spare(in);
    while (in->spare && in->n_bytes + n_bytes > in->peak)
        free_held(in, take_spare(in));
    if (!(x = mem_alloc(1, sizeof *x + n_bytes)))
        return NULL;
    x->n_bytes = (uint32_t)n_bytes;
    in->n_bytes += n_bytes;
    if (in->peak < in->n_bytes)
        in->peak = in->n_bytes;
    return x;
}

void *
link_hold_term(struct sum_link *l, uint32_t piece, enum codec_kind type)
{
    struct sum_node *n = l->node;
    struct held_term *x;

    drop_term(l, piece);
    x = allocate(&n->inbox,
                 precision_count_bytes(type, n->model.piece[piece].count));
    if (!x)
        return NULL;
    x->type = type;
    l->received[piece].held = x;
    n->inbox.n_held++;
    return x->v;
}

void
node_drop_terms(struct sum_node *n, uint32_t piece)
{
    for (uint32_t k = 0; n->inbox.n_held > 0 && k < n->plan.n_links; k++)
        drop_term(n->plan.link[k], piece);
}

void
node_empty_inbox(struct sum_node *n)
{
    for (uint32_t i = 0; n->inbox.n_held > 0 && i < n->model.n_pieces; i++)
        node_drop_terms(n, i);
}

void
node_free_inbox(struct sum_node *n)
{
    struct node_inbox *in = &n->inbox;

    node_empty_inbox(n);
    while (in->spare)
        free_held(in, take_spare(in));
    if (in->peak > NODE_MAX_BULK)
        (void)malloc_trim(0);
    in->peak = 0;
}
