/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which the coordinator holds the parameters.  A vector goes
 * through shared memory, as the bulk of one frame, or in pieces that travel
 * while the engine computes. */
#include "live/worker/worker_impl.h"

#include "base/clock.h"
#include "base/mem.h"
#include "net/io/deliver.h"
#include "net/wire/vector_in.h"

struct direct {
    struct pieces coming;     /* parameters of the last order */
    struct delivery *leaving; /* pieces that are being sent; NULL: none */
    bool is_queued;           /* all pieces of the contribution are queued */
    bool is_push_due;         /* the PUSH waits until they are */
    int64_t sending_ns;       /* how long pieces were being sent */
};

/* ---- parameters ---------------------------------------------------------- */

static int
pull(struct worker *w, const struct msg_order *o, size_t *have, struct err *err)
{
    struct direct *d = w->placement_state;

    if (d->is_push_due)
        return err_set(err, ERR_PROTO, "unexpected ORDER");
    if (d->leaving) /* the reply can arrive before the send callback */
        delivery_end(d->leaving);
    *d = (struct direct){0};
    if (o->flags & MSG_ORDER_PIECES)
        pieces_begin(&d->coming, worker_vector_floats(w), false);
    *have = d->coming.n ? 0 : SIZE_MAX;
    return 0;
}

static size_t
count_pulled(const struct worker *w)
{
    const struct direct *d = w->placement_state;

    return d->coming.done;
}

static int
place_piece(struct worker *w, const struct frame_head *h, const void *body,
            void **bulk, struct err *err)
{
    struct direct *d = w->placement_state;

    return vector_in_place(&d->coming, w->iteration, h, body, w->model->pulled,
                           bulk, err);
}

static int
on_piece(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct direct *d = w->placement_state;

    if (vector_in_add(&d->coming, w->iteration, h, body, err) != 0)
        return -1;
    w->pulled_ns = clock_now_ns();
    worker_feed(w, d->coming.done);
    return 0;
}

/* ---- the contribution ---------------------------------------------------- */

static void
send_push(struct worker *w, const void *bulk, size_t n_bytes)
{
    struct direct *d = w->placement_state;

    d->is_push_due = false;
    worker_send_push_frame(w, bulk, n_bytes, true);
}

static void
on_queued(void *ctx)
{
    struct worker *w = ctx;
    struct direct *d = w->placement_state;

    d->is_queued = true;
    if (d->is_push_due)
        send_push(w, NULL, 0);
}

static void
on_delivered(void *ctx)
{
    struct worker *w = ctx;
    struct direct *d = w->placement_state;

    d->sending_ns = delivery_get_busy_ns(d->leaving, clock_now_ns());
    d->leaving = NULL;
}

/* Sends those of the last n floats of v that have not been sent yet. */
static void
send_pieces(struct worker *w, const float *v, size_t n)
{
    static const struct delivery_handlers handlers = {.on_given = on_queued,
                                                      .on_over = on_delivered};
    struct direct *d = w->placement_state;
    struct err err = ERR_INIT;

    if (d->is_queued)
        return;
    if (!d->leaving)
        d->leaving =
            delivery_new(w->up.conn, w->iteration, v, worker_vector_floats(w),
                         true, &handlers, w, &err);
    if (d->leaving)
        delivery_ready(d->leaving, n);
    else
        uplink_fail(&w->up, &err);
}

static void
push(struct worker *w)
{
    struct direct *d = w->placement_state;
    const struct compressor *packed = &w->model->order->compressor;
    bool is_subnet = w->model->order->t != w->model->order->tensors;
    size_t n = w->model->order->t->n_floats;

    if (w->push.flags == MSG_PUSH_STAYS) {
        send_push(w, NULL, 0);
    } else if (worker_shares_memory(w) && !conn_has_link(w->up.conn)) {
        /* An emulated link would have to carry the contribution itself. */
        w->push.flags = MSG_PUSH_SHARED;
        send_push(w, NULL, 0);
    } else if (packed->n_bytes > 0) {
        send_push(w, packed->bytes, packed->n_bytes);
    } else if (n <= PIECE_MAX || is_subnet) {
        send_push(w, w->model->state.push, n * sizeof(float));
    } else {
        w->push.flags = MSG_PUSH_PIECES;
        d->is_push_due = true;
        if (d->is_queued)
            send_push(w, NULL, 0);
        else
            send_pieces(w, w->model->state.push, n);
    }
}

static int64_t
get_sending_ns(const struct worker *w, int64_t now_ns)
{
    const struct direct *d = w->placement_state;

    return d->leaving ? delivery_get_busy_ns(d->leaving, now_ns)
                      : d->sending_ns;
}

/* ---- the table ----------------------------------------------------------- */

static int
init(struct worker *w, struct err *err)
{
    w->placement_state = mem_alloc(1, sizeof(struct direct));
    return w->placement_state ? 0 : err_nomem(err);
}

static void
detach(struct worker *w)
{
    struct direct *d = w->placement_state;

    d->is_push_due = false;
    d->coming = (struct pieces){0};
    if (d->leaving)
        delivery_stop(d->leaving);
}

static void
release(struct worker *w)
{
    mem_free(w->placement_state);
}

static const struct worker_frame frames[] = {
    {MSG_PIECE, on_piece, place_piece},
    {MSG_PEERS, peers_on_invitation, NULL},
    {0},
};

const struct placement worker_direct_placement = {
    .frames = frames,
    .pull_flags = MSG_ORDER_PARAMS | MSG_ORDER_SHARED | MSG_ORDER_PIECES |
                  MSG_ORDER_PACKED,
    .init = init,
    .pull = pull,
    .count_pulled = count_pulled,
    .push_early = send_pieces,
    .push = push,
    .get_sending_ns = get_sending_ns,
    .detach = detach,
    .release = release,
};
