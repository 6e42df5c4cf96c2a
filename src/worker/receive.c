/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the frames from the coordinator. */
#include "wire/vector_in.h"
#include "worker/agent/agent.h"
#include "worker/peers/peers.h"

#include "base/clock.h"

#include <ebsp/policy.h>

static int
on_piece(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    if (vector_in_add(&w->coming, w->iteration, h, body, err) != 0)
        return -1;
    w->pulled_ns = clock_now_ns();
    engine_feed(w, w->coming.done);
    return 0;
}

/* Such an ORDER brings fewer parameters. */
static bool
is_for_subnet(const struct worker *w, const struct frame_head *h,
              const void *body)
{
    struct msg_order o;

    if (h->bulk_len > worker_vector_bytes(w) ||
        msg_get_order(&o, body, h->body_len, NULL) != 0)
        return false;
    msg_order_release(&o);
    return o.terms.width > 0;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct worker *w = ctx;

    (void)c;
    if (h->type == MSG_DATA && w->dataset_fetch)
        return dataset_fetch_on_body(w->dataset_fetch, h, body, bulk, err);
    if (h->type == MSG_PIECE)
        return vector_in_place(&w->coming, w->iteration, h, body, w->params,
                               bulk, err);
    if (h->type != MSG_ORDER)
        return vector_in_refuse(h, err);
    if (!w->ready || engine_is_busy(w) || w->due)
        return err_set(err, ERR_PROTO, "unexpected ORDER");
    if (h->bulk_len != 0 && h->bulk_len != worker_vector_bytes(w) &&
        !is_for_subnet(w, h, body))
        return err_set(err, ERR_PROTO, "parameters of %llu bytes, expected %zu",
                       (unsigned long long)h->bulk_len, worker_vector_bytes(w));
    if (h->bulk_len == 0)
        return 0;
    *bulk = compute_own(engine_get_compute(w), err);
    return *bulk ? 0 : -1;
}

static int
choose_params(struct worker *w, const struct frame_head *h,
              const struct msg_order *o, struct err *err)
{
    bool shared = o->flags & MSG_ORDER_SHARED;
    bool bulk = o->flags & MSG_ORDER_PARAMS;
    bool pieces = o->flags & MSG_ORDER_PIECES;
    bool served = o->flags & MSG_ORDER_SERVED;
    struct compute *c = engine_get_compute(w);

    if (bulk != (h->bulk_len > 0) || bulk + shared + pieces + served > 1 ||
        (w->join.served ? bulk || shared || pieces : served))
        return err_set(err, ERR_PROTO, "ORDER: flags and bulk disagree");
    if (o->terms.width > 0 && (!bulk || o->contribution != EBSP_PUSH_MODEL))
        return err_set(err, ERR_PROTO,
                       "ORDER: a subnet is pulled, and pushed as a model");
    if (shared)
        return compute_use_slot(c, o->slot, err);
    if (pieces) {
        w->params = compute_own(c, err);
        pieces_begin(&w->coming, c->t->n_floats, false);
        return w->params ? 0 : -1;
    }
    if (served) {
        w->params = compute_own(c, err);
        return w->params ? 0 : -1;
    }
    if (!c->params && !c->replica)
        return err_set(err, ERR_PROTO,
                       "ORDER: the first one has no "
                       "parameters");
    return 0;
}

static int
on_order(struct worker *w, struct conn *c, const struct frame_head *h,
         const void *body, struct err *err)
{
    int64_t first = conn_get_frame_start(c), idle;
    struct msg_order order;
    size_t have;

    w->coming = (struct pieces){0};
    if (w->leaving) /* the reply can arrive before the send callback */
        delivery_end(w->leaving);
    if (msg_get_order(&order, body, h->body_len, err) != 0)
        return -1;
    if (choose_params(w, h, &order, err) != 0 ||
        peers_on_order(w->peers, &order, err) != 0) {
        msg_order_release(&order);
        return -1;
    }
    /* A repeated order: its first result was bad, and so may be what local
     * steps have left behind. */
    if (order.iteration == w->iteration)
        compute_reset(engine_get_compute(w));
    w->iteration = order.iteration;
    uplink_settle(&w->up);
    /* The worker was idle from the last byte sent to the first one received.
     * The order says how long the policy held it; the rest is transfer and
     * queues. */
    idle = first - w->push_sent_ns;
    if (idle < 0)
        idle = 0;
    w->exchange.wait_ns = order.held_ns < idle ? order.held_ns : idle;
    w->exchange.push_ns += idle - w->exchange.wait_ns;
    w->ordered_ns = first;
    w->pulled_ns = clock_now_ns();
    w->exchange.pull_ns = w->pulled_ns - first;
    w->total.times.push_ns += idle - w->exchange.wait_ns;
    w->total.times.wait_ns += w->exchange.wait_ns;
    w->total.times.pull_ns += w->exchange.pull_ns;
    w->given = false;
    w->leaving_ns = 0;
    if (w->join.served)
        have = server_links_begin(w, !(order.flags & MSG_ORDER_SERVED));
    else
        have = w->coming.n ? 0 : SIZE_MAX;
    engine_order(w, &order, have);
    return 0;
}

static void
on_beat(struct worker *w)
{
    int64_t now = clock_now_ns();

    adaptive_timeout_add(&w->silence, now - w->heard_ns);
    w->heard_ns = now;
    if (w->ready)
        uplink_settle(&w->up);
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct worker *w = ctx;

    (void)bulk;
    if (h->type >= MSG_PEERS)
        return peers_on_frame(w, h->type, body, h->body_len, err);
    if (w->agent && h->type >= MSG_MODEL)
        return agent_on_frame(w->agent, h->type, body, h->body_len, err);
    switch (h->type) {
    case MSG_ORDER:
        return on_order(w, c, h, body, err);
    case MSG_PIECE:
        return on_piece(w, h, body, err);
    case MSG_DATA:
        if (w->dataset_fetch)
            dataset_fetch_on_frame(w->dataset_fetch, h);
        return 0;
    case MSG_SERVERS:
        return server_links_on_servers(w, body, h->body_len, err);
    case MSG_EMULATE:
        return worker_on_emulate(w, body, h->body_len, err);
    case MSG_STOP:
        worker_send_bye(w);
        return 0;
    case MSG_BEAT:
        on_beat(w);
        return 0;
    case MSG_ERROR:
        return uplink_on_error(&w->up, body, h->body_len, err);
    default:
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct worker *w = ctx;

    (void)c;
    uplink_on_closed(&w->up, why);
}

const struct conn_handlers worker_handlers = {
    .on_body = on_body,
    .on_frame = on_frame,
    .on_closed = on_closed,
};
