/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers vectors over a worker's connection: parameters to it, contributions
 * from it.  Short ones are the bulk of their message, others travel in
 * pieces. */
#include "base/buf.h"
#include "base/mem.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/io/deliver.h"
#include "net/wire/vector_in.h"

#include <ebsp/policy.h>

static size_t
n_floats(const struct worker_slot *w)
{
    return w->order.narrow.n ? w->order.narrow.n : w->model->t->n_floats;
}

/* ---- parameters ---------------------------------------------------------- */

uint32_t
transfer_flag(const struct worker_slot *w)
{
    return n_floats(w) > PIECE_MAX && !w->coordinator->placement->pulls_whole
               ? MSG_ORDER_PIECES
               : MSG_ORDER_PARAMS;
}

static void
on_over(void *ctx)
{
    store_unref(ctx);
}

static void
on_sent(void *ctx, int status)
{
    (void)status; /* a failure closes the connection: on_closed handles it */
    store_unref(ctx);
}

static uint64_t
get_sum(void *ctx, const struct piece *x)
{
    return store_get_sum(ctx, x);
}

/* The store knows the sum of parameters that fit into one piece. */
static int
send_whole(struct worker_slot *w, const struct buf *order, struct params *p,
           struct err *err)
{
    struct piece all = {0, n_floats(w)};
    size_t n_bytes = all.count * sizeof *p->v;

    if (all.count <= PIECE_MAX && conn_has_sums(w->conn))
        return conn_send_summed(w->conn, MSG_ORDER, order->data, order->len,
                                p->v, n_bytes, get_sum(p, &all), on_sent, p,
                                err);
    return conn_send(w->conn, MSG_ORDER, order->data, order->len, p->v, n_bytes,
                     on_sent, p, err);
}

int
transfer_params(struct worker_slot *w, const struct buf *order,
                struct params *p, struct err *err)
{
    static const struct delivery_handlers handlers = {.get_sum = get_sum,
                                                      .on_over = on_over};
    struct delivery *d = NULL;
    int r;

    if (transfer_flag(w) == MSG_ORDER_PARAMS) {
        r = send_whole(w, order, p, err);
    } else {
        r = conn_send_body(w->conn, MSG_ORDER, order, err);
        if (r == 0)
            d = delivery_new(w->conn, w->order.iteration, p->v, n_floats(w),
                             false, &handlers, p, err);
        r = d ? 0 : -1;
        if (d)
            delivery_ready(d, n_floats(w));
    }
    if (r != 0)
        store_unref(p);
    return r;
}

static void
on_copy_sent(void *ctx, int status)
{
    (void)status;
    copy_unref(ctx);
}

int
transfer_copy(struct worker_slot *w, const struct buf *order,
              bool is_difference, struct err *err)
{
    struct copy *c = copy_ref(w->order.copy);
    const void *bulk = is_difference ? (void *)c->message : c->v;
    size_t n_bytes = is_difference ? c->n_bytes : n_floats(w) * sizeof *c->v;
    int r = conn_send(w->conn, MSG_ORDER, order->data, order->len, bulk,
                      n_bytes, on_copy_sent, c, err);

    if (r != 0)
        copy_unref(c);
    return r;
}

/* ---- contributions ------------------------------------------------------- */

static const struct codec *
get_codec(const struct worker_slot *w)
{
    return codecs_get(&w->model->ledger.codecs, CODEC_PUSH, w->order.bits);
}

/* A compressed contribution is not sent in pieces: its bytes for a tensor
 * depend on the whole tensor. */
static bool
is_packed(const struct worker_slot *w)
{
    return get_codec(w) && w->order.contribution <= EBSP_PUSH_DELTA;
}

static bool
stays(const struct worker_slot *w)
{
    return w->order.contribution == EBSP_PUSH_LOCAL;
}

static uint64_t
packed_bound(const struct trained_model *m)
{
    return codecs_bound(&m->ledger.codecs, CODEC_PUSH, m->t->n_floats);
}

uint64_t
transfer_max_bulk(const struct trained_model *m)
{
    uint64_t plain = (uint64_t)m->t->n_floats * sizeof(float);

    if (m->coordinator->placement->is_bypassed)
        return 0;
    return packed_bound(m) > plain ? packed_bound(m) : plain;
}

void
transfer_expect(struct worker_slot *w)
{
    bool elsewhere =
        is_packed(w) || stays(w) || w->coordinator->placement->is_bypassed;

    w->answered = w->order.iteration;
    w->pushed = false;
    pieces_begin(&w->coming, elsewhere ? 0 : n_floats(w), true);
}

int
transfer_place_push(struct worker_slot *w, const struct frame_head *h,
                    const void *body, void **bulk, struct err *err)
{
    uint64_t most = n_floats(w) * sizeof *w->push, least = most;

    (void)body;
    if (w->coordinator->placement->place_push)
        return w->coordinator->placement->place_push(w, h, bulk, err);
    if (h->bulk_len == 0)
        return 0; /* in pieces, in shared memory or at parameter servers */
    if (is_packed(w)) {
        most = codec_bound(get_codec(w), 0, n_floats(w));
        least = 1;
    }
    if (h->bulk_len < least || h->bulk_len > most)
        return err_set(err, ERR_PROTO, "push of %llu bytes, expected %llu",
                       (unsigned long long)h->bulk_len,
                       (unsigned long long)most);
    if (is_packed(w) && !w->packed &&
        !(w->packed = mem_alloc(packed_bound(w->model), 1)))
        return err_nomem(err);
    *bulk = is_packed(w) ? (void *)w->packed : w->push;
    return 0;
}

static int
unpack(struct worker_slot *w, size_t n_bytes, struct err *err)
{
    const struct coordinator *co = w->coordinator;
    struct msg_cursor at = co->engine->get_key(w);
    uint64_t key = job_codec_key(w->model->c.job, at.epoch, at.shard, at.first);

    if (codec_decode(get_codec(w), key, 0, n_floats(w), w->packed, n_bytes,
                     w->push, err) != 0)
        return err_wrap(err, "PUSH");
    return 0;
}

int
transfer_place_piece(struct worker_slot *w, const struct frame_head *h,
                     const void *body, void **bulk, struct err *err)
{
    return vector_in_place(&w->coming, w->answered, h, body, w->push, bulk,
                           err);
}

int
transfer_on_piece(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    return vector_in_add(&w->coming, w->answered, h, body, err);
}

int
transfer_take_push(struct worker_slot *w, const struct msg_push *m,
                   const struct frame_head *h, struct err *err)
{
    if (w->coordinator->placement->take_push)
        return w->coordinator->placement->take_push(w, h, err);
    if ((m->flags == MSG_PUSH_BULK) != (h->bulk_len > 0) ||
        (m->flags == MSG_PUSH_STAYS) != stays(w) ||
        (m->flags == MSG_PUSH_SHARED && !w->shared.base) ||
        (m->flags == MSG_PUSH_SERVED) != w->coordinator->placement->is_bypassed)
        return err_set(err, ERR_PROTO, "PUSH: flags and bulk disagree");
    if (m->flags == MSG_PUSH_PIECES ? !pieces_is_whole(&w->coming)
                                    : w->coming.done > 0)
        return err_set(err, ERR_PROTO,
                       "PUSH: %zu of %zu numbers have come in pieces",
                       w->coming.done, w->coming.n);
    return h->bulk_len > 0 && is_packed(w) ? unpack(w, (size_t)h->bulk_len, err)
                                           : 0;
}
