/* SPDX-License-Identifier: Apache-2.0 */
/* Sends frames to the coordinator, and accounts for the worker's time. */
#include "live/worker/worker_impl.h"

#include "base/buf.h"
#include "base/clock.h"
#include "core/job/tuning.h"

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
    struct buf body = BUF_INIT(256);
    struct msg_ready m;

    if (!w->up.conn || w->ready || w->engine->is_busy(w) ||
        (w->engine->delays_ready && w->engine->delays_ready(w)) ||
        (w->placement->check_ready && !w->placement->check_ready(w)))
        return;
    /* The last order may be lost, whether it was computed or not. */
    step_state_reset(&w->model->state);
    w->has_copy = false;
    w->push_sent_ns = clock_now_ns();
    if (w->ready_ns == 0)
        w->ready_ns = w->push_sent_ns;
    m = (struct msg_ready){
        .segments_hash = segtab_fingerprint(w->model->order->tensors),
        .n_floats = worker_vector_floats(w),
        .data_hash = w->data_hash,
        .setup_ns = w->ready_ns - w->start_ns,
        .build_hash = tuning_hash_build(),
    };
    conn_set_limits(w->up.conn, FRAME_MAX_BODY, worker_max_bulk(w));
    msg_put_ready(&body, &m);
    w->ready = true;
    send_frame(w, MSG_READY, &body, NULL, 0, NULL);
    if (w->engine->on_ready)
        w->engine->on_ready(w);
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
    if (status == 0) /* else on_closed follows */
        worker_push_is_sent(ctx);
}

void
worker_send_push_frame(struct worker *w, const void *bulk, size_t n_bytes,
                       bool is_last)
{
    struct buf body = BUF_INIT(512);

    msg_put_push(&body, &w->push);
    send_frame(w, MSG_PUSH, &body, bulk, n_bytes,
               is_last ? on_push_sent : NULL);
}

void
worker_send_early(struct worker *w, const float *v, size_t n)
{
    if (w->placement->push_early && w->ready && !w->up.ending &&
        !conn_is_closing(w->up.conn))
        w->placement->push_early(w, v, n);
}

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
    w->exchange.data_ns = w->exchange.compute_ns = 0; /* of an overlap */
    t->pull_hidden_ns = moved > t->pull_ns ? moved - t->pull_ns : 0;
    w->exchange.push_hidden_ns =
        w->placement->get_sending_ns
            ? w->placement->get_sending_ns(w, w->push_start_ns)
            : 0;
    w->total.times.pull_hidden_ns += t->pull_hidden_ns;
    w->total.times.push_hidden_ns += w->exchange.push_hidden_ns;
}

void
worker_send_push(struct worker *w)
{
    w->push = w->model->order->result;
    account(w);
    w->placement->push(w);
    w->overlap.is_running = !w->up.ending && w->engine->go_ahead(w);
}

void
worker_send_bye(struct worker *w)
{
    struct buf body = BUF_INIT(256);
    int64_t now = clock_now_ns();

    /* The worker was idle since its last push: no work was left for it. */
    if (w->ready && !w->engine->is_busy(w) && now > w->push_sent_ns)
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
