/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the frames from the coordinator that every worker gets, and passes
 * the others on to the engine or the placement. */
#include "live/worker/worker_impl.h"
#include "net/io/gauge.h"

#include "base/clock.h"
#include "base/mem.h"
#include "net/wire/vector_in.h"

#include <ebsp/policy.h>

int
worker_refuse(const struct frame_head *h, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
}

/* ---- an order ------------------------------------------------------------ */

static int
place_params(struct worker *w, const struct frame_head *h, const void *body,
             void **bulk, struct err *err)
{
    size_t n_bytes = (size_t)h->bulk_len;
    struct msg_order o;

    if (!worker_takes_order(w))
        return worker_refuse(h, err);
    if (msg_get_order(&o, body, h->body_len, err) != 0)
        return -1;
    msg_order_release(&o);
    if (w->engine->select_task && w->engine->select_task(w, o.task, err) != 0)
        return -1;
    if (n_bytes == 0)
        return 0;
    if (o.flags & MSG_ORDER_PACKED) {
        *bulk = worker_place_difference(w, &o, n_bytes, err);
        return *bulk ? 0 : -1;
    }
    /* An ORDER for a subnet brings fewer parameters than the model has. */
    if (o.terms.width > 0 ? n_bytes > worker_vector_bytes(w)
                          : n_bytes != worker_vector_bytes(w))
        return err_set(err, ERR_PROTO, "parameters of %zu bytes, expected %zu",
                       n_bytes, worker_vector_bytes(w));
    if (worker_use_pulled(w, err) != 0)
        return -1;
    *bulk = w->model->pulled;
    return 0;
}

/* Points w->model->state.params at the order's parameters.  An order that
 * brings none keeps those that the worker has. */
static int
choose_params(struct worker *w, const struct frame_head *h,
              const struct msg_order *o, struct err *err)
{
    uint32_t way = o->flags & MSG_ORDER_PULLS;
    bool is_in_bulk = way & (MSG_ORDER_PARAMS | MSG_ORDER_PACKED);
    bool has_two_ways = way & (way - 1);

    if (is_in_bulk != (h->bulk_len > 0) || has_two_ways ||
        (way & ~w->placement->pull_flags))
        return err_set(err, ERR_PROTO, "ORDER: flags and bulk disagree");
    if (o->terms.width > 0 &&
        (way != MSG_ORDER_PARAMS || o->contribution != EBSP_PUSH_MODEL))
        return err_set(err, ERR_PROTO,
                       "ORDER: a subnet is pulled, and pushed as a model");
    if (way == MSG_ORDER_STAGE) /* its placement has a vector of its own */
        return 0;
    if (way == MSG_ORDER_PACKED &&
        worker_add_difference(w, o, (size_t)h->bulk_len, err) != 0)
        return -1;
    if (way)
        w->has_copy = way != MSG_ORDER_SHARED && o->terms.width == 0;
    if (way == MSG_ORDER_SHARED)
        return worker_use_slot(w, o->slot, err);
    return way ? worker_use_pulled(w, err) : 0;
}

/* Sets *have as the placement's pull does. */
static int
accept_order(struct worker *w, const struct frame_head *h,
             const struct msg_order *o, size_t *have, struct err *err)
{
    if (choose_params(w, h, o, err) != 0)
        return -1;
    w->iteration = o->iteration;
    if (w->placement->pull(w, o, have, err) != 0)
        return -1;
    if (!step_state_has_params(&w->model->state))
        return err_set(err, ERR_PROTO,
                       "ORDER: the first one has no parameters");
    return 0;
}

/* The worker was idle from the last byte that it sent to the first byte of the
 * order.  The policy held it for held_ns; the rest is transfer and queues. */
static void
account(struct worker *w, int64_t held_ns)
{
    int64_t first = conn_get_frame_start(w->up.conn);
    int64_t idle = first > w->push_sent_ns ? first - w->push_sent_ns : 0;

    w->exchange.wait_ns = held_ns < idle ? held_ns : idle;
    w->exchange.push_ns += idle - w->exchange.wait_ns;
    w->ordered_ns = first;
    w->pulled_ns = clock_now_ns();
    w->exchange.pull_ns = w->pulled_ns - first;
    w->total.times.push_ns += idle - w->exchange.wait_ns;
    w->total.times.wait_ns += w->exchange.wait_ns;
    w->total.times.pull_ns += w->exchange.pull_ns;
}

static int
on_order(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    uint64_t last = w->iteration;
    struct msg_order order;
    size_t have;

    if (msg_get_order(&order, body, h->body_len, err) != 0)
        return -1;
    if (accept_order(w, h, &order, &have, err) != 0) {
        msg_order_release(&order);
        return -1;
    }
    uplink_settle(&w->up);
    account(w, order.held_ns);
    worker_start_order(w, &order, order.iteration == last, have);
    return 0;
}

/* ---- the other common frames --------------------------------------------- */

static int
on_beat(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    int64_t now = clock_now_ns();

    (void)h;
    (void)body;
    (void)err;
    adaptive_timeout_add(&w->silence, now - w->heard_ns);
    w->heard_ns = now;
    if (w->ready)
        uplink_settle(&w->up);
    return 0;
}

static int
on_gauge(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    return gauge_answer(w->up.conn, h, body, err);
}

static int
on_stop(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    (void)h;
    (void)body;
    (void)err;
    worker_send_bye(w);
    return 0;
}

static int
on_error(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    return uplink_on_error(&w->up, body, h->body_len, err);
}

static const struct worker_frame common_frames[] = {
    {MSG_ORDER, on_order, place_params},
    {MSG_BEAT, on_beat, NULL},
    {MSG_GAUGE, on_gauge, NULL},
    {MSG_EMULATE, worker_on_emulate, NULL},
    {MSG_STOP, on_stop, NULL},
    {MSG_ERROR, on_error, NULL},
    {0},
};

/* ---- the connection ------------------------------------------------------ */

static const struct worker_frame *
find_handler(const struct worker *w, uint16_t type)
{
    const struct worker_frame *lists[] = {common_frames, w->placement->frames,
                                          w->engine->frames};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (const struct worker_frame *f = lists[i]; f->type; f++)
            if (f->type == type)
                return f;
    return NULL;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    const struct worker_frame *f = find_handler(ctx, h->type);

    (void)c;
    return f && f->on_body ? f->on_body(ctx, h, body, bulk, err)
                           : vector_in_refuse(h, err);
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    const struct worker_frame *f = find_handler(ctx, h->type);

    (void)c;
    (void)bulk;
    return f ? f->on_frame(ctx, h, body, err) : worker_refuse(h, err);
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
