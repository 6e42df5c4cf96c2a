/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the frames of a neighbour.  A bulk arrives in a buffer of its link and
 * not in a vector, because its round may end before it is whole. */
#include "core/sum/node_impl.h"

#include "base/err.h"
#include "core/job/job.h"
#include "net/io/conn.h"

#include <string.h>

/* A kept piece needs fewer bytes for its entries and the heads of its frames.
 */
#define KEPT_PER_PIECE 256

struct frame_bytes {
    const void *body, *bulk;
    uint32_t n_body, n_bulk;
};

/* ---- entries ------------------------------------------------------------- */

static int
refuse(const struct msg_entry *e, struct err *err)
{
    return err_set(err, ERR_PROTO, "PIECES: piece %u does not fit the round",
                   e->piece);
}

static int
decode(const struct sum_link *l, const struct range_codec *c,
       const struct msg_entry *e, const void *bytes, float *to, struct err *err)
{
    const struct sum_piece *p = &l->node->model.piece[e->piece];

    if (e->form == MSG_FORM_PACKED)
        return node_decode(l->node, c, l->edge.rank, p, bytes, e->n_bytes, to,
                           err);
    if (e->n_bytes != precision_count_bytes(e->precision, p->count))
        return refuse(e, err);
    precision_decode(e->precision, bytes, p->count, to);
    return 0;
}

static int
hold_term(struct sum_link *l, const struct msg_entry *e, const void *bytes,
          struct err *err)
{
    const struct node_model *m = &l->node->model;
    bool is_packed = e->form == MSG_FORM_PACKED;
    void *to;

    if (!is_packed && e->n_bytes != precision_count_bytes(
                                        e->precision, m->piece[e->piece].count))
        return refuse(e, err);
    to = link_hold_term(l, e->piece, is_packed ? CODEC_NONE : e->precision);
    if (!to)
        return err_nomem(err);
    if (is_packed)
        return decode(l, &m->pushed, e, bytes, to, err);
    memcpy(to, bytes, e->n_bytes);
    return 0;
}

/* The term has no numbers if the entry names none that exist.  No piece lies
 * further back in a narrow push than among floats. */
static struct term
describe_term(const struct sum_link *l, const struct msg_entry *e)
{
    const struct held_term *held = l->received[e->piece].held;
    size_t first = l->node->model.piece[e->piece].first;
    const float *push = l->memory.push;
    struct term x = {
        .factor = e->factor, .weight = e->weight, .precision = e->precision};

    if (e->form == MSG_FORM_SHARED) {
        x.v = push ? push + first : NULL;
    } else if (e->form == MSG_FORM_NARROW) {
        if (push && e->at / sizeof *push <= first)
            x.v = push + e->at / sizeof *push;
        x.type = e->precision;
        x.precision = node_get_precision(l->node, x.type);
    } else if (e->form != MSG_FORM_ABSENT && held) {
        x.v = held->v;
        x.type = held->type;
    }
    return x;
}

/* A server tells each member when it has all of its terms. */
static void
count_term(struct sum_link *l)
{
    struct sum_node *n = l->node;

    if (++l->n_terms < n->plan.n_pieces || !n->model.v.is_served ||
        !link_get_conn(l))
        return;
    buf_clear(&n->body);
    msg_put_receipt(&n->body, n->round.id);
    conn_send_or_close(link_get_conn(l), MSG_RECEIPT, &n->body);
}

static int
take_term(struct sum_link *l, const struct msg_entry *e, const void *bytes,
          struct err *err)
{
    const struct sum_node *n = l->node;
    bool is_in_bulk = e->form >= MSG_FORM_PLAIN && e->form <= MSG_FORM_AHEAD;
    struct term x;

    if (n->now.is_broken)
        return 0;
    if (!link_is_below(l, &n->model.piece[e->piece]) ||
        l->received[e->piece].round == n->round.id)
        return refuse(e, err);
    if (is_in_bulk && hold_term(l, e, bytes, err) != 0)
        return -1;
    x = describe_term(l, e);
    if (!x.v && e->form != MSG_FORM_ABSENT)
        return refuse(e, err);
    if (e->form == MSG_FORM_AHEAD)
        return 0;
    node_take_term(l, e->piece, x);
    count_term(l);
    return 0;
}

static int
take_sum(struct sum_link *l, const struct msg_entry *e, const void *bytes,
         struct err *err)
{
    struct sum_node *n = l->node;
    struct sum_piece *p = &n->model.piece[e->piece];
    const float *v = node_locate_sum(n, p);

    if (n->now.is_cut_off && /* see sum_node_send_again */
        (l->edge.rank != WIRE_COORDINATOR || p->now.is_summed))
        return 0;
    if ((n->plan.above[p->tree] != l && !n->now.is_cut_off) ||
        p->now.is_summed || p->now.n_terms < n->plan.n_below[p->tree] ||
        e->form > MSG_FORM_PACKED ||
        (e->form == MSG_FORM_SHARED && !l->memory.sums))
        return refuse(e, err);
    p->is_present = e->form != MSG_FORM_ABSENT;
    p->precision = e->precision;
    if (e->form == MSG_FORM_SHARED) {
        v = link_read_sum(l, p);
    } else if (p->is_present) {
        node_use_own_sums(n);
        if (decode(l, &n->model.pulled, e, bytes, node_locate_sum(n, p), err) !=
            0)
            return -1;
    }
    buf_clear(&p->packed);
    if (e->form == MSG_FORM_PACKED && !n->plan.is_leaf)
        buf_add(&p->packed, bytes, e->n_bytes);
    else
        buf_release(&p->packed);
    if (buf_ok(&p->packed, err) != 0)
        return -1;
    node_take_sum(n, e->piece, v);
    return 0;
}

/* ---- frames -------------------------------------------------------------- */

/* A server gets only its own range of the vector. */
static size_t
count_own_floats(const struct sum_node *n)
{
    const struct node_model *m = &n->model;

    return m->v.is_served && n->rank >= WIRE_SERVER_RANK
               ? job_get_range(m->v.job, n->rank - WIRE_SERVER_RANK).count
               : m->t->n_floats;
}

/* Only the frames of the latest round can still be of use. */
static int
keep(struct sum_link *l, uint64_t round, const struct frame_bytes *f,
     struct err *err)
{
    const struct node_model *m = &l->node->model;

    if (l->node->rank == WIRE_COORDINATOR)
        return err_set(err, ERR_PROTO, "PIECES: the round has not begun");
    if (round != l->kept_round)
        buf_clear(&l->kept);
    l->kept_round = round;
    l->kept.max = count_own_floats(l->node) * NODE_MOST_BYTES +
                  (size_t)m->n_pieces * KEPT_PER_PIECE;
    if (2 * sizeof(uint32_t) + f->n_body + f->n_bulk >
        l->kept.max - l->kept.len)
        return err_set(err, ERR_PROTO, "PIECES: more than a round can have");
    buf_u32(&l->kept, f->n_body);
    buf_u32(&l->kept, f->n_bulk);
    buf_add(&l->kept, f->body, f->n_body);
    buf_add(&l->kept, f->bulk, f->n_bulk);
    return buf_ok(&l->kept, err);
}

static int
take_pieces(struct sum_link *l, const struct frame_bytes *f, struct err *err)
{
    struct sum_node *n = l->node;
    struct in in = in_init(MSG_PIECES, f->body, f->n_body, err);
    struct msg_pieces head = msg_read_pieces(&in);
    struct msg_entry e = {0};
    struct rd bulk;

    if (in.bad || in.r.bad)
        return in_end(&in);
    if (head.round > n->round.id)
        return keep(l, head.round, f, err);
    if (head.round < n->round.id || !n->now.is_open)
        return 0;
    if (n->rank == WIRE_COORDINATOR && link_is_shared(l))
        n->memory.is_pinned |= head.pins_sums;
    if (!head.has_sums)
        n->now.has_moves |= head.has_moves;
    else if (link_is_to_agent(l))
        n->n_pulled += f->n_body + f->n_bulk;
    rd_init(&bulk, f->bulk, f->n_bulk);
    while (msg_read_entry(&in, n->model.n_pieces, &e)) {
        const void *bytes = rd_skip(&bulk, e.n_bytes);

        if (bulk.bad)
            return refuse(&e, err);
        if ((head.has_sums ? take_sum : take_term)(l, &e, bytes, err) != 0)
            return -1;
    }
    if (in_end(&in) != 0)
        return -1;
    return rd_done(&bulk) ? 0 : refuse(&e, err);
}

void
link_take_kept(struct sum_link *l)
{
    struct rd r;

    if (l->kept.len == 0 || l->kept_round > l->node->round.id)
        return;
    for (rd_init(&r, l->kept.data, l->kept.len); !rd_done(&r);) {
        struct frame_bytes f;

        f.n_body = rd_u32(&r);
        f.n_bulk = rd_u32(&r);
        f.body = rd_skip(&r, f.n_body);
        f.bulk = rd_skip(&r, f.n_bulk);
        if (!r.bad && take_pieces(l, &f, NULL) == 0)
            continue;
        if (link_get_conn(l))
            conn_close(link_get_conn(l), false);
        break;
    }
    buf_release(&l->kept);
}

int
sum_node_on_body(struct sum_node *n, uint32_t rank, const struct frame_head *h,
                 void **bulk, struct err *err)
{
    bool is_short = h->type == MSG_RECEIPT || h->type == MSG_MEMORY ||
                    h->type == MSG_MAPPED;
    struct sum_link *l;

    if (rank == n->rank || (h->type != MSG_PIECES && !is_short) ||
        h->bulk_len > (is_short ? 0 : NODE_MAX_BULK))
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (!(l = node_get_link(n, rank)))
        return err_nomem(err);
    buf_clear(&l->bulk);
    *bulk = buf_grow(&l->bulk, h->bulk_len);
    return buf_ok(&l->bulk, err);
}

int
sum_node_on_frame(struct sum_node *n, uint32_t rank, const struct frame_head *h,
                  const void *body, struct err *err)
{
    struct sum_link *l = node_get_link(n, rank);
    struct frame_bytes f = {body, l->bulk.data, h->body_len,
                            (uint32_t)l->bulk.len};

    if (h->type == MSG_MEMORY)
        return link_map_memory(l, body, h->body_len, err);
    if (!n->model.t)
        return 0;
    if (h->type == MSG_MAPPED)
        link_take_answer(l, h->body_len == 0);
    if (h->type == MSG_RECEIPT &&
        msg_get_receipt(&l->receipt, body, h->body_len, err) != 0)
        return -1;
    if (h->type == MSG_PIECES && take_pieces(l, &f, err) != 0)
        return -1;
    sum_node_advance(n);
    return 0;
}
