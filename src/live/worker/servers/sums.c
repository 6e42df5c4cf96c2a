/* SPDX-License-Identifier: Apache-2.0 */
/* A program in lockstep: sends each parameter server its range of a push, and
 * receives that range of the sum. */
#include "live/worker/servers/links.h"

#include "base/buf.h"
#include "net/io/ranges.h"

/* ---- pushes -------------------------------------------------------------- */

static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    const struct server_link *p = ctx;
    const struct server_links *all = server_links_of(p->w);

    return all->sums.h->pack(all->sums.ctx, m, to);
}

static void
on_queued(void *ctx)
{
    struct server_link *p = ctx;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_sent m = {.is_finite = true,
                         .present = {server_links_of(p->w)->sums.present,
                                     (uint32_t)p->w->model->order->tensors->n}};

    msg_put_sent(&body, &m);
    conn_send_or_close(p->conn, MSG_SENT, &body);
    buf_release(&body);
}

static void
open_route(struct worker *w, const struct sum_handlers *h, void *ctx)
{
    static const struct ranges_handlers handlers = {pack, on_queued};
    struct server_links *all = server_links_of(w);

    all->sums.h = h;
    all->sums.ctx = ctx;
    all->sums.is_finite = true;
    all->sums.codec.job = w->model->order->job;
    all->sums.codec.way = CODEC_PULL;
    for (struct server_link *p = all->link; p < all->link + all->n; p++) {
        struct range r = {(size_t)p->server.first, (size_t)p->server.count};

        p->in = (struct range_in){.codec = &all->sums.codec,
                                  .range = r,
                                  .v = w->model->pulled + r.first,
                                  .packed = p->in.packed};
        p->out = ranges_new(p->conn, w->model->state.push, &handlers, p);
        if (!p->out)
            conn_close(p->conn, false);
    }
}

static void
close_route(struct worker *w)
{
    if (server_links_of(w))
        server_links_of(w)->sums.h = NULL;
}

static void
add(struct worker *w, size_t tensor)
{
    struct server_links *all = server_links_of(w);

    for (struct server_link *p = all->link; p < all->link + all->n; p++) {
        struct range x =
            range_clip_tensor(w->model->order->tensors, tensor, &p->in.range);

        if (p->out && x.count > 0)
            ranges_add(p->out, x.first, x.count);
    }
}

static void
send_waiting(struct worker *w)
{
    struct server_links *all = server_links_of(w);

    for (struct server_link *p = all->link; p < all->link + all->n; p++)
        if (p->out)
            ranges_send(p->out);
}

static void
flush(struct worker *w, const uint8_t *present)
{
    struct server_links *all = server_links_of(w);

    all->sums.present = present;
    for (struct server_link *p = all->link; p < all->link + all->n; p++) {
        p->owes_have = true;
        if (p->out)
            ranges_flush(p->out);
    }
}

int
server_link_on_have(struct server_link *p, const struct frame_head *h,
                    struct err *err)
{
    const struct server_links *all = server_links_of(p->w);

    if (!p->owes_have)
        return worker_refuse(h, err);
    p->owes_have = false;
    for (uint32_t k = 0; k < all->n; k++)
        if (all->link[k].owes_have)
            return 0;
    all->sums.h->on_pushed(all->sums.ctx);
    return 0;
}

const struct sum_route server_links_sums = {.open = open_route,
                                            .close = close_route,
                                            .add = add,
                                            .send = send_waiting,
                                            .flush = flush};

/* ---- sums ---------------------------------------------------------------- */

static bool
may_send_sum(const struct server_link *p)
{
    const struct server_links *all = server_links_of(p->w);

    return all->sums.h && all->sums.h->is_waiting(all->sums.ctx) && !p->has_sum;
}

int
server_link_place_range(struct server_link *p, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err)
{
    return may_send_sum(p) ? range_in_place(&p->in, h, body, bulk, err)
                           : worker_refuse(h, err);
}

int
server_link_on_sum(struct server_link *p, const struct frame_head *h,
                   const void *body, struct err *err)
{
    struct server_links *all = server_links_of(p->w);
    struct msg_sent m;
    bool is_finite;

    if (!may_send_sum(p))
        return worker_refuse(h, err);
    if (h->type == MSG_RANGE)
        return range_in_add(&p->in, h, body, err);
    if (msg_get_sent(&m, body, h->body_len, err) != 0)
        return -1;
    p->has_sum = true;
    is_finite = all->sums.is_finite &= m.is_finite;
    for (uint32_t k = 0; k < all->n; k++)
        if (!all->link[k].has_sum)
            return 0;
    for (uint32_t k = 0; k < all->n; k++)
        all->link[k].has_sum = false;
    all->sums.is_finite = true;
    return all->sums.h->on_summed(all->sums.ctx, is_finite, err);
}
