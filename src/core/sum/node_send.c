/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the pieces that wait for a link.  A frame is made only when the
 * connection has room for it, so a slow link costs no memory. */
#include "core/sum/node_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/io/conn.h"

/* No frame is made while the connection holds so many bytes.  Large frames thus
 * take turns in one buffer, which stays in the processor's cache. */
#define MAX_IN_FLIGHT (PIECE_MAX * sizeof(float))

/* ---- entries ------------------------------------------------------------- */

/* The caller checks the buffer. */
static void
put_plain(struct buf *bulk, enum codec_kind precision, const float *v,
          size_t count)
{
    void *to = buf_grow(bulk, precision_count_bytes(precision, count));

    if (to)
        precision_encode(precision, v, count, to);
}

static const float *
widen(const struct sum_node *n, const struct term *x, size_t count)
{
    if (x->type == CODEC_NONE)
        return x->v;
    precision_decode(x->type, x->v, count, n->model.scratch);
    return n->model.scratch;
}

static void
put_shared(const struct sum_node *n, const struct term *x, struct msg_entry *e)
{
    e->form = x->is_narrow ? MSG_FORM_NARROW : MSG_FORM_SHARED;
    if (!x->is_narrow)
        return;
    e->precision = (uint8_t)x->type;
    e->at = (uint64_t)((const char *)x->v - (const char *)n->model.v.push);
}

static int
put_term(struct sum_link *l, struct msg_entry *e, struct buf *bulk,
         struct err *err)
{
    struct sum_node *n = l->node;
    struct sum_piece *p = &n->model.piece[e->piece];
    struct term x;

    p->now.is_queued = false;
    if (p->now.n_terms == 0) {
        p->now.was_sent_ahead = true;
        e->form = MSG_FORM_AHEAD;
        e->precision = (uint8_t)node_find_precision(n, p);
        put_plain(bulk, e->precision, n->model.v.push + p->first, p->count);
        return 0;
    }
    x = node_join_terms(n, e->piece);
    e->factor = x.factor;
    e->weight = x.weight;
    e->precision = (uint8_t)x.precision;
    if (!x.v) {
        e->form = MSG_FORM_ABSENT;
    } else if (p->now.was_sent_ahead) {
        e->form = MSG_FORM_KEPT;
    } else if (n->model.pushed.codec && (l->edge.flags & MSG_EDGE_COMPRESSES)) {
        e->form = MSG_FORM_PACKED;
        return node_encode(n, &n->model.pushed, p, widen(n, &x, p->count), bulk,
                           err);
    } else if (link_is_shared(l) && n->plan.is_leaf) {
        put_shared(n, &x, e);
    } else if (x.type == x.precision) {
        e->form = MSG_FORM_PLAIN;
        buf_add(bulk, x.v, precision_count_bytes(x.type, p->count));
    } else {
        e->form = MSG_FORM_PLAIN;
        put_plain(bulk, x.precision, widen(n, &x, p->count), p->count);
    }
    return 0;
}

static void
put_sum(const struct sum_link *l, struct msg_entry *e, struct buf *bulk)
{
    const struct sum_piece *p = &l->node->model.piece[e->piece];

    e->precision = (uint8_t)p->precision;
    if (!p->is_present) {
        e->form = MSG_FORM_ABSENT;
    } else if (l->of_sums.is_near && l->memory.is_read) {
        e->form = MSG_FORM_SHARED;
    } else if (p->packed.len > 0) {
        e->form = MSG_FORM_PACKED;
        buf_add(bulk, p->packed.data, p->packed.len);
    } else {
        e->form = MSG_FORM_PLAIN;
        put_plain(bulk, p->precision, l->of_sums.v + p->first, p->count);
    }
}

/* Terms go first, because their sums have yet to come back.  But the neighbour
 * cannot begin this round before it has the sums of the last. */
static bool
are_sums_next(struct sum_link *l)
{
    return !piece_list_is_empty(&l->sums) &&
           (!link_find_terms(l) || l->of_sums.round != l->node->round.id);
}

/* Returns the list whose next piece may leave now, or NULL. */
static struct piece_list *
find_pieces(struct sum_link *l, bool are_sums)
{
    if (!are_sums)
        return link_find_terms(l);
    return piece_list_is_empty(&l->sums) ? NULL : &l->sums;
}

static int
fill_frame(struct sum_link *l, struct buf *bulk, struct err *err)
{
    struct sum_node *n = l->node;
    bool has_sums = are_sums_next(l);
    struct piece_list *list;
    struct msg_pieces head = {has_sums ? l->of_sums.round : n->round.id,
                              has_sums, n->now.has_moves, n->memory.is_pinned};
    struct msg_entry last = {0};

    buf_clear(&n->body);
    buf_clear(bulk);
    msg_put_pieces(&n->body, &head);
    while ((list = find_pieces(l, has_sums)) &&
           n->body.len + bulk->len < NODE_FRAME_BYTES) {
        struct msg_entry e = {.piece = list->piece[list->next++]};
        size_t before = bulk->len;

        if (has_sums)
            put_sum(l, &e, bulk);
        else if (put_term(l, &e, bulk, err) != 0)
            return -1;
        e.n_bytes = (uint32_t)(bulk->len - before);
        if (!has_sums) {
            link_take_room(l, &e);
            node_drop_terms(n, e.piece);
        }
        msg_put_entry(&n->body, &e, &last);
        last = e;
    }
    if (!has_sums && link_is_to_agent(l))
        n->n_pushed += n->body.len + bulk->len;
    return buf_ok(&n->body, err) != 0 ? -1 : buf_ok(bulk, err);
}

/* ---- frames -------------------------------------------------------------- */

static bool
has_waiting(struct sum_link *l)
{
    return l->memory.n_unanswered == 0 &&
           (link_find_terms(l) || !piece_list_is_empty(&l->sums));
}

static bool
may_send(struct sum_link *l)
{
    size_t n_bytes = 0;

    for (size_t i = 0; i < NODE_FLIGHTS; i++)
        if (l->flight[i] && l->flight[i]->is_out)
            n_bytes += l->flight[i]->bulk.len;
    return n_bytes < MAX_IN_FLIGHT && has_waiting(l);
}

static void
free_flight(struct flight *f)
{
    buf_release(&f->bulk);
    mem_free(f);
}

void
link_drop_flights(struct sum_link *l)
{
    for (struct flight **f = l->flight; f < l->flight + NODE_FLIGHTS; f++) {
        if (*f && (*f)->is_out)
            (*f)->link = NULL;
        else if (*f)
            free_flight(*f);
        *f = NULL;
    }
}

static void
on_sent(void *ctx, int status)
{
    struct flight *f = ctx;

    f->is_out = false;
    if (!f->link)
        free_flight(f);
    else if (status == 0 && has_waiting(f->link)) /* else on_closed follows */
        sum_node_advance(f->link->node);
}

static int
send_frame(struct sum_link *l, struct flight *f, struct conn *c,
           struct err *err)
{
    const struct buf *body = &l->node->body;

    f->link = l;
    f->bulk.max = NODE_MAX_BULK;
    if (fill_frame(l, &f->bulk, err) != 0)
        return -1;
    f->is_out = conn_send(c, MSG_PIECES, body->data, body->len, f->bulk.data,
                          f->bulk.len, on_sent, f, NULL) == 0;
    if (!f->is_out)
        conn_close(c, false);
    return 0;
}

/* The coordinator hears of a lost connection, and repeats the round. */
int
link_send(struct sum_link *l, struct err *err)
{
    for (size_t i = 0; i < NODE_FLIGHTS && may_send(l); i++) {
        struct conn *c = link_get_conn(l);

        if (!c) {
            piece_list_clear(&l->terms);
            piece_list_clear(&l->sums);
            break;
        }
        if (!l->flight[i] && !(l->flight[i] = mem_alloc(1, sizeof **l->flight)))
            return err_nomem(err);
        if (!l->flight[i]->is_out && send_frame(l, l->flight[i], c, err) != 0)
            return -1;
    }
    return 0;
}
