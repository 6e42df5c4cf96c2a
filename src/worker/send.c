/* SPDX-License-Identifier: Apache-2.0 */
/* Sends frames to the coordinator, and accounts for the worker's time. */
#include "worker/worker_impl.h"

#include "base/buf.h"
#include "base/clock.h"

/* A failed send closes the connection; on_closed follows. */
static void
send_frame(struct worker *w, uint16_t type, struct buf *body, const void *bulk,
           size_t n, conn_sent_fn *done)
{
    struct err err = ERR_INIT;

    if (buf_ok(body, &err) != 0)
        uplink_end(&w->up, &err);
    else if (!conn_is_closing(w->up.conn) &&
             conn_send(w->up.conn, type, body->data, body->len, bulk, n, done,
                       w, &err) != 0)
        conn_close(w->up.conn, false);
    buf_release(body);
}

void
worker_send_ready(struct worker *w)
{
    struct compute *c;
    struct buf body = BUF_INIT(256);
    struct err err = ERR_INIT;
    struct msg_ready m;

    if (!w->up.conn || w->ready || engine_is_busy(w) ||
        !server_links_are_ready(w))
        return;
    if (server_links_check(w, &err) != 0) {
        uplink_fail(&w->up, &err);
        return;
    }
    c = engine_get_compute(w);
    compute_reset(c); /* the last order may be lost, computed or not */
    w->push_sent_ns = clock_now_ns();
    if (w->ready_ns == 0)
        w->ready_ns = w->push_sent_ns;
    m = (struct msg_ready){
        .segments_hash = segtab_fingerprint(c->t),
        .n_floats = c->t->n_floats,
        .data_hash = c->data ? c->data->hash : 0,
        .setup_ns = w->ready_ns - w->start_ns,
    };
    conn_set_limits(w->up.conn, FRAME_MAX_BODY, worker_vector_bytes(w));
    msg_put_ready(&body, &m);
    w->ready = true;
    send_frame(w, MSG_READY, &body, NULL, 0, NULL);
}

void
worker_push_is_sent(struct worker *w)
{
    w->push_sent_ns = clock_now_ns();
    w->exchange.push_ns = w->push_sent_ns - w->push_start_ns;
    w->total.times.push_ns += w->exchange.push_ns;
}

static void
on_push_sent(void *ctx, int status)
{
    struct worker *w = ctx;

    if (status == 0 && !w->join.served) /* else on_closed, or server_links.c */
        worker_push_is_sent(w);
}

static void
send_push(struct worker *w, const void *bulk, size_t n)
{
    struct buf body = BUF_INIT(512);

    w->due = false;
    msg_put_push(&body, &w->push);
    send_frame(w, MSG_PUSH, &body, bulk, n, on_push_sent);
}

/* ---- a contribution in pieces -------------------------------------------- */

static void
on_given(void *ctx)
{
    struct worker *w = ctx;

    w->given = true;
    if (w->due)
        send_push(w, NULL, 0);
}

static void
on_over(void *ctx)
{
    struct worker *w = ctx;

    w->leaving_ns = delivery_get_busy_ns(w->leaving, clock_now_ns());
    w->leaving = NULL;
}

/* The last n floats of v can be sent. */
static void
send_pieces(struct worker *w, const float *v, size_t n)
{
    static const struct delivery_handlers handlers = {.on_given = on_given,
                                                      .on_over = on_over};
    struct err err = ERR_INIT;

    if (!w->leaving)
        w->leaving = delivery_new(w->up.conn, w->iteration, v,
                                  worker_vector_bytes(w) / sizeof *v, true,
                                  &handlers, w, &err);
    if (w->leaving)
        delivery_ready(w->leaving, n);
    else
        uplink_fail(&w->up, &err);
}

void
worker_send_pieces(struct worker *w)
{
    const float *v;
    size_t n = compute_thread_get_final(w->compute_thread, &v);

    if (n == 0 || !w->ready || w->up.ending || w->given ||
        conn_is_closing(w->up.conn))
        return;
    if (w->join.served)
        server_links_push(w, v, n, false);
    else
        send_pieces(w, v, n);
}

/* ---- contributions ------------------------------------------------------- */

/* A PUSH reports the exchange before its iteration.  Transfer of the
 * contribution up to this moment was hidden behind computing. */
static void
account(struct worker *w)
{
    struct work_times *t = &w->push.times; /* of this iteration alone */
    int64_t moved = w->pulled_ns - w->ordered_ns;

    w->push_start_ns = w->push_sent_ns = clock_now_ns();
    w->total.iterations++;
    work_times_add(&w->total.times, t);
    work_times_add(t, &w->exchange);
    t->pull_hidden_ns = moved > t->pull_ns ? moved - t->pull_ns : 0;
    w->exchange.push_hidden_ns =
        w->join.served ? server_links_get_busy_ns(w, w->push_start_ns)
        : w->leaving   ? delivery_get_busy_ns(w->leaving, w->push_start_ns)
                       : w->leaving_ns;
    w->total.times.pull_hidden_ns += t->pull_hidden_ns;
    w->total.times.push_hidden_ns += w->exchange.push_hidden_ns;
}

void
worker_send_push(struct worker *w)
{
    const struct compute *c = engine_get_compute(w);
    /* An emulated link has to carry the contribution itself. */
    bool shared = compute_is_shared(c) && !conn_has_link(w->up.conn);
    size_t n = compute_get_table(c)->n_floats * sizeof(float);
    const float *push;

    w->push = *engine_get_result(w, &push);
    account(w);
    if (w->push.flags == MSG_PUSH_STAYS) {
        send_push(w, NULL, 0);
    } else if (w->join.served) {
        w->push.flags = MSG_PUSH_SERVED;
        send_push(w, NULL, 0);
        server_links_push(w, push, n / sizeof *push, true);
    } else if (shared) {
        w->push.flags = MSG_PUSH_SHARED;
        send_push(w, NULL, 0);
    } else if (c->compressor.n_bytes > 0) {
        send_push(w, c->compressor.bytes, c->compressor.n_bytes);
    } else if (n <= PIECE_MAX * sizeof *push || c->is_narrow) {
        send_push(w, push, n);
    } else {
        w->push.flags = MSG_PUSH_PIECES;
        w->due = true;
        if (w->given)
            send_push(w, NULL, 0);
        else
            send_pieces(w, push, n / sizeof *push);
    }
}

void
worker_send_bye(struct worker *w)
{
    struct buf body = BUF_INIT(256);
    int64_t now = clock_now_ns();

    /* Idle since the last push: there was no work left for it. */
    if (w->ready && !engine_is_busy(w) && now > w->push_sent_ns)
        w->total.times.wait_ns += now - w->push_sent_ns;
    w->total.wall_ns = w->ready_ns ? now - w->ready_ns : 0;
    msg_put_bye(&body, &w->total);
    send_frame(w, MSG_BYE, &body, NULL, 0, NULL);
    uplink_end(&w->up, NULL);
}

void
worker_send_fetch(struct worker *w, const struct msg_fetch *m)
{
    struct buf body = BUF_INIT(64);

    msg_put_fetch(&body, m);
    send_frame(w, MSG_FETCH, &body, NULL, 0, NULL);
}
