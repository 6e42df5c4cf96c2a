/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/ranges.h"

#include "base/buf.h"
#include "base/mem.h"
#include "net/io/conn.h"
#include "net/wire/piece_queue.h"

#define IN_FLIGHT 4

struct ranges {
    struct conn *conn; /* NULL: closed */
    const float *v;
    const struct ranges_handlers *h;
    void *ctx;
    struct piece_queue waiting;
    bool is_flushing;
    unsigned n_flying;
    struct flight {
        struct ranges *ranges; /* NULL: it is free */
        void *packed;
    } flight[IN_FLIGHT];
};

struct ranges *
ranges_new(struct conn *c, const float *v, const struct ranges_handlers *h,
           void *ctx)
{
    struct ranges *r = mem_alloc(1, sizeof *r);

    if (!r)
        return NULL;
    *r = (struct ranges){.conn = c, .v = v, .h = h, .ctx = ctx};
    for (size_t i = 0; h->pack && i < IN_FLIGHT; i++)
        if (!(r->flight[i].packed = mem_alloc(RANGES_MAX_BULK, 1))) {
            ranges_close(r);
            return NULL;
        }
    return r;
}

void
ranges_close(struct ranges *r)
{
    if (!r)
        return;
    r->conn = NULL;
    if (r->n_flying > 0)
        return;
    for (size_t i = 0; i < IN_FLIGHT; i++)
        mem_free(r->flight[i].packed);
    piece_queue_release(&r->waiting);
    mem_free(r);
}

void
ranges_add(struct ranges *r, size_t first, size_t count)
{
    if (piece_queue_add(&r->waiting, first, count, NULL) != 0)
        conn_close(r->conn, false);
}

static void
on_sent(void *ctx, int status)
{
    struct flight *f = ctx;
    struct ranges *r = f->ranges;

    f->ranges = NULL;
    r->n_flying--;
    if (!r->conn)
        ranges_close(r);
    else if (status == 0) /* else on_closed follows */
        ranges_send(r);
}

static void
send_next(struct ranges *r)
{
    struct piece x = piece_queue_take(&r->waiting);
    struct msg_range m = {.first = x.first, .count = x.count};
    struct buf body = BUF_INIT(64);
    struct flight *f = r->flight;
    size_t n_packed;

    while (f->ranges)
        f++;
    n_packed = r->h->pack ? r->h->pack(r->ctx, &m, f->packed) : 0;
    msg_put_range(&body, &m);
    if (!body.bad &&
        conn_send(r->conn, MSG_RANGE, body.data, body.len,
                  n_packed ? f->packed : (const void *)(r->v + m.first),
                  n_packed ? n_packed : m.count * sizeof(float), on_sent, f,
                  NULL) == 0) {
        f->ranges = r;
        r->n_flying++;
    } else {
        conn_close(r->conn, false);
    }
    buf_release(&body);
}

void
ranges_send(struct ranges *r)
{
    while (!piece_queue_is_empty(&r->waiting) && r->n_flying < IN_FLIGHT &&
           !conn_is_closing(r->conn))
        send_next(r);
    if (r->is_flushing && piece_queue_is_empty(&r->waiting)) {
        r->is_flushing = false;
        r->h->on_queued(r->ctx);
    }
}

void
ranges_flush(struct ranges *r)
{
    r->is_flushing = true;
    ranges_send(r);
}
