/* SPDX-License-Identifier: Apache-2.0 */
/* Pulls from the parameter servers and pushes to them, one range each.  Orders
 * come over the coordinator's connection and parameters over the servers', so
 * either may arrive first. */
#include "live/worker/servers/links.h"

#include "base/clock.h"
#include "net/io/conn_wait.h"
#include "net/wire/vector_in.h"

/* ---- parameters ---------------------------------------------------------- */

/* Returns whether the server has opened the current order, not an earlier try
 * of it. */
static bool
is_open(const struct server_link *p)
{
    return p->open != 0 && p->open == p->w->iteration && !p->given;
}

/* Returns how many floats at the start of the parameters have arrived. */
static size_t
count_arrived(const struct worker *w)
{
    const struct server_links *all = server_links_of(w);
    size_t n = 0;

    for (uint32_t k = 0; k < all->n; k++) {
        const struct server_link *p = &all->link[k];

        if (!is_open(p))
            return n;
        n += p->coming.done;
        if (!pieces_is_whole(&p->coming))
            return n;
    }
    return n;
}

size_t
server_links_count_pulled(const struct worker *w)
{
    const struct server_links *all = server_links_of(w);
    size_t n = 0;

    for (const struct server_link *p = all->link; p < all->link + all->n; p++) {
        n += p->coming.done;
        if (p->codec && p->conn) /* a difference is one frame */
            n += conn_count_arrived(p->conn, p->server.count);
    }
    return n;
}

static void send_final(struct worker *w);

int
server_link_on_open(struct server_link *p, const void *body, size_t n,
                    struct err *err)
{
    struct worker *w = p->w;
    struct msg_open m;

    if (msg_get_open(&m, body, n, err) != 0)
        return -1;
    if (!m.params && m.iteration < w->iteration)
        return 0; /* a program has answered that order without a push */
    if (!w->ready || (w->engine->is_busy(w) && m.iteration != w->iteration))
        return err_set(err, ERR_PROTO, "unexpected OPEN");
    if (m.params && !w->engine->is_busy(w) && worker_use_pulled(w, err) != 0)
        return -1;
    if (m.params && !w->model->pulled)
        return err_set(err, ERR_PROTO, "OPEN: no parameters were ordered");
    p->codec = m.is_packed ? codecs_get(&w->model->order->compressor.codecs,
                                        CODEC_PULL, m.bits)
                           : NULL;
    if (m.is_packed && (!p->codec || !p->has_copy))
        return err_set(err, ERR_PROTO, "OPEN: a difference without %s",
                       p->has_copy ? "a codec" : "earlier parameters");
    /* The server repeats an iteration before its order comes: the contribution
     * that exists is obsolete. */
    if (p->open == m.iteration && p->given)
        server_links_of(w)->ordered = false;
    p->open = m.iteration;
    p->given = false;
    p->busy_ns = 0;
    p->n_taken = 0;
    pieces_begin(&p->coming, m.params ? (size_t)p->server.count : 0, false);
    send_final(w);
    return 0;
}

int
server_link_place_piece(struct server_link *p, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err)
{
    if (!p->codec)
        return vector_in_place(&p->coming, p->open, h, body,
                               p->w->model->pulled + p->server.first, bulk,
                               err);
    if (vector_in_check_packed(&p->coming, p->open, h, body, SIZE_MAX, err) !=
        0)
        return -1;
    p->differences.first = (size_t)p->server.first;
    p->differences.n = (size_t)p->server.count;
    *bulk = copy_receiver_place(&p->differences, p->codec, h->bulk_len, err);
    return *bulk ? 0 : -1;
}

int
server_link_on_piece(struct server_link *p, const struct frame_head *h,
                     const void *body, struct err *err)
{
    struct worker *w = p->w;

    if (vector_in_add(&p->coming, p->open, h, body, err) != 0 ||
        (p->codec &&
         copy_receive(&p->differences, p->codec, h->bulk_len,
                      w->model->pulled + p->server.first, err) != 0))
        return -1;
    p->has_copy = pieces_is_whole(&p->coming);
    w->pulled_ns = clock_now_ns();
    if (server_links_of(w)->ordered && is_open(p))
        w->engine->feed(w, count_arrived(w));
    return 0;
}

int
server_links_pull(struct worker *w, const struct msg_order *o, size_t *have,
                  struct err *err)
{
    struct server_links *all = server_links_of(w);

    (void)err;
    all->ordered = true;
    all->complete = all->accounted = all->is_slow = false;
    all->v = NULL;
    all->final = 0;
    *have = o->flags & MSG_ORDER_SERVED ? count_arrived(w) : SIZE_MAX;
    return 0;
}

/* ---- the contribution ---------------------------------------------------- */

int64_t
server_links_get_sending_ns(const struct worker *w, int64_t now_ns)
{
    const struct server_links *all = server_links_of(w);
    int64_t most = 0;

    for (uint32_t k = 0; k < all->n; k++) {
        const struct server_link *p = &all->link[k];
        int64_t ns =
            p->leaving ? delivery_get_busy_ns(p->leaving, now_ns) : p->busy_ns;

        most = ns > most ? ns : most;
    }
    return most;
}

/* Accounts for the exchange once everything is sent. */
static void
account(struct worker *w)
{
    struct server_links *all = server_links_of(w);

    for (uint32_t k = 0; k < all->n; k++)
        if (!all->link[k].given || all->link[k].leaving)
            return;
    if (!all->complete || all->accounted)
        return;
    all->accounted = true;
    worker_push_is_sent(w);
}

static void
on_given(void *ctx)
{
    struct server_link *p = ctx;

    p->given = true;
}

static void
on_over(void *ctx)
{
    struct server_link *p = ctx;
    struct worker *w = p->w;

    p->busy_ns = delivery_get_busy_ns(p->leaving, clock_now_ns());
    p->leaving = NULL;
    if (w->up.ending || !w->up.conn)
        return;
    account(w);
    send_final(w);
}

/* Returns how many floats at the end of the server's range can be sent. */
static size_t
ready(const struct server_link *p)
{
    size_t end = (size_t)(p->server.first + p->server.count);
    size_t after = worker_vector_floats(p->w) - end,
           n = server_links_of(p->w)->final;

    n = n > after ? n - after : 0;
    return n < p->server.count ? n : (size_t)p->server.count;
}

static int
begin_delivery(struct server_link *p, struct err *err)
{
    static const struct delivery_handlers h = {.on_given = on_given,
                                               .on_over = on_over};
    const struct server_links *all = server_links_of(p->w);
    const struct compressor *c = &p->w->model->order->compressor;
    const size_t *at = &c->begin[p - all->link];

    p->leaving =
        delivery_new(p->conn, p->w->iteration, all->v + p->server.first,
                     (size_t)p->server.count, true, &h, p, err);
    if (!p->leaving)
        return -1;
    if (all->complete && c->n_bytes > 0)
        delivery_pack(p->leaving, c->bytes + at[0], at[1] - at[0]);
    return 0;
}

/* Sends the final floats to the servers that have opened the iteration. */
static void
send_final(struct worker *w)
{
    struct server_links *all = server_links_of(w);
    struct err err = ERR_INIT;

    if (!all->ordered || !all->v)
        return;
    for (uint32_t k = 0; k < all->n; k++) {
        struct server_link *p = &all->link[k];
        size_t n = ready(p);

        if (!is_open(p) || n == 0 || !p->conn || conn_is_closing(p->conn))
            continue;
        if (!p->leaving && begin_delivery(p, &err) != 0) {
            uplink_fail(&w->up, &err);
            return;
        }
        delivery_ready(p->leaving, n);
    }
}

void
server_links_push_early(struct worker *w, const float *v, size_t n)
{
    struct server_links *all = server_links_of(w);

    all->v = v;
    all->final = n;
    send_final(w);
}

/* The coordinator gets the PUSH without any numbers. */
void
server_links_push(struct worker *w)
{
    w->push.flags = MSG_PUSH_SERVED;
    worker_send_push_frame(w, NULL, 0, false);
    server_links_of(w)->complete = true;
    server_links_push_early(w, w->model->state.push, worker_vector_floats(w));
    account(w);
}
