/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/deliver.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/io/conn.h"

/* Pieces in the connection's queue at a time: when one is sent, the kernel
 * already has the next. */
#define FLYING 3

struct delivery {
    struct conn *c;
    uint64_t iteration;
    const float *v;
    const void *packed; /* is sent in place of `v`; NULL: nothing */
    size_t n_packed;    /* bytes */
    struct pieces at;
    size_t ready;
    unsigned flying;
    bool given, stopped;
    int64_t busy_ns, since_ns;         /* time with pieces in flight */
    const struct delivery_handlers *h; /* NULL: on_over was called */
    void *ctx;
};

struct delivery *
delivery_new(struct conn *c, uint64_t iteration, const float *v, size_t n,
             bool from_end, const struct delivery_handlers *h, void *ctx,
             struct err *err)
{
    struct delivery *d = mem_alloc(1, sizeof *d);

    if (!d) {
        err_nomem(err);
        return NULL;
    }
    d->c = c;
    d->iteration = iteration;
    d->v = v;
    d->h = h;
    d->ctx = ctx;
    pieces_begin(&d->at, n, from_end);
    return d;
}

void
delivery_pack(struct delivery *d, const void *bytes, size_t n_bytes)
{
    d->packed = bytes;
    d->n_packed = n_bytes;
}

static bool
find_next(const struct delivery *d, struct piece *x)
{
    if (!d->packed)
        return pieces_next(&d->at, d->ready, x);
    *x = (struct piece){0, d->at.n};
    return d->at.done == 0 && d->ready == d->at.n;
}

static void on_sent(void *ctx, int status);

static int
send_piece(struct delivery *d, const struct piece *x, struct err *err)
{
    struct msg_piece m = {
        .iteration = d->iteration, .first = x->first, .count = x->count};
    struct buf body = BUF_INIT(64);
    const void *bulk = d->packed ? d->packed : d->v + x->first;
    size_t n = d->packed ? d->n_packed : x->count * sizeof *d->v;
    int r;

    msg_put_piece(&body, &m);
    r = buf_ok(&body, err);
    if (r == 0 && d->h->get_sum && conn_has_sums(d->c))
        r = conn_send_summed(d->c, MSG_PIECE, body.data, body.len, bulk, n,
                             d->h->get_sum(d->ctx, x), on_sent, d, err);
    else if (r == 0)
        r = conn_send(d->c, MSG_PIECE, body.data, body.len, bulk, n, on_sent, d,
                      err);
    buf_release(&body);
    return r;
}

/* Queues pieces as far as FLYING and `ready` allow. */
static void
send_ready(struct delivery *d)
{
    struct err err = ERR_INIT;
    struct piece x;

    while (!d->stopped && d->flying < FLYING && find_next(d, &x)) {
        if (conn_is_closing(d->c)) {
            d->stopped = true;
        } else if (send_piece(d, &x, &err) != 0) {
            d->stopped = true;
            conn_close(d->c, false);
        } else {
            pieces_add(&d->at, &x);
            if (d->flying++ == 0)
                d->since_ns = clock_now_ns();
        }
    }
    if (d->h && !d->given && pieces_is_whole(&d->at)) {
        d->given = true;
        if (d->h->on_given)
            d->h->on_given(d->ctx);
    }
}

static void
free_if_over(struct delivery *d)
{
    if (d->flying > 0 || !(d->given || d->stopped))
        return;
    if (d->h)
        d->h->on_over(d->ctx);
    mem_free(d);
}

static void
on_sent(void *ctx, int status)
{
    struct delivery *d = ctx;

    if (--d->flying == 0)
        d->busy_ns += clock_now_ns() - d->since_ns;
    d->stopped |= status != 0;
    send_ready(d);
    free_if_over(d);
}

void
delivery_ready(struct delivery *d, size_t ready)
{
    d->ready = ready;
    send_ready(d);
    free_if_over(d);
}

void
delivery_stop(struct delivery *d)
{
    d->stopped = true;
    free_if_over(d);
}

void
delivery_end(struct delivery *d)
{
    d->stopped = true;
    d->h->on_over(d->ctx);
    d->h = NULL;
    free_if_over(d);
}

int64_t
delivery_get_busy_ns(const struct delivery *d, int64_t now_ns)
{
    return d->busy_ns + (d->flying > 0 ? now_ns - d->since_ns : 0);
}
