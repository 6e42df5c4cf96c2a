/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's connections to the parameter servers.  Each server has a range of
 * the vector: it sends these parameters and receives this part of the
 * contribution.  Orders come over the coordinator's connection and parameters
 * over these, so either may arrive first. */
#include "wire/vector_in.h"
#include "worker/worker_impl.h"

#include "base/clock.h"
#include "base/mem.h"

#include <string.h>

#define CONNECT_LIMIT_MS 10000

/* The link to one parameter server. */
struct part {
    struct worker *w;
    struct msg_server server;
    struct conn *conn;      /* NULL: not connected */
    bool connecting, stale; /* stale: to a previous server */
    uint64_t open;          /* iteration that the server has opened; 0: none */
    struct pieces coming;   /* the server's parameters */
    struct delivery *leaving;
    bool given;      /* all of its contribution is queued */
    int64_t busy_ns; /* how long some of its contribution was being sent */
};

struct server_links {
    uint32_t n;
    bool tls;
    bool ordered;   /* an order has come, and no server has repeated it */
    const float *v; /* the contribution */
    size_t final;   /* floats at the end of `v` that can be sent */
    bool complete;  /* all of `v` can be sent */
    bool accounted; /* all of `v` is sent and accounted for */
    struct part part[];
};

static size_t
n_floats(const struct worker *w)
{
    return worker_vector_bytes(w) / sizeof(float);
}

/* ---- connections --------------------------------------------------------- */

/* One lost server is as bad as all: closes the connection to the coordinator,
 * which starts over with this worker. */
static void
close_coordinator(struct worker *w)
{
    if (w->up.conn && !w->up.ending)
        conn_close(w->up.conn, false);
}

static void
detach(struct part *p)
{
    p->stale = p->connecting;
    p->open = 0;
    p->coming = (struct pieces){0};
    if (p->leaving)
        delivery_stop(p->leaving);
    if (!p->conn)
        return;
    conn_set_handlers(p->conn, NULL, NULL);
    conn_close(p->conn, false);
    p->conn = NULL;
}

void
server_links_detach(struct worker *w)
{
    for (uint32_t k = 0; w->links && k < w->links->n; k++)
        detach(&w->links->part[k]);
}

void
server_links_free(struct worker *w)
{
    mem_free(w->links);
    w->links = NULL;
}

bool
server_links_are_ready(const struct worker *w)
{
    if (!w->join.served)
        return true;
    for (uint32_t k = 0; w->links && k < w->links->n; k++)
        if (!w->links->part[k].conn)
            return false;
    return w->links != NULL;
}

/* Ends the worker if it was never ready: a network that has not connected it to
 * a server so far is not made for servers, and retrying would not help. */
static void
on_unreachable(struct part *p, const struct err *why)
{
    struct err err = ERR_INIT;

    if (p->w->ready_ns != 0) {
        close_coordinator(p->w); /* it may be back later */
        return;
    }
    err_set(&err, ERR_SYS,
            "parameter server at %s port %u: %s; hosts have to reach each "
            "other for that, without it: --servers 0",
            p->server.host, p->server.port, why->text);
    uplink_fail(&p->w->up, &err);
}

static const struct conn_handlers handlers;
static void connect_part(struct part *p);

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    struct part *p = ctx;
    struct worker *w = p->w;

    p->connecting = false;
    if (p->stale || w->up.ending || !w->up.conn) {
        if (c)
            conn_close(c, false);
        if (p->stale && !w->up.ending && w->up.conn)
            connect_part(p);
        return;
    }
    if (!c) {
        on_unreachable(p, why);
        return;
    }
    p->conn = c;
    conn_set_handlers(c, &handlers, p);
    conn_set_limits(c, WIRE_MAX_HELLO, PIECE_MAX * sizeof(float));
    worker_send_ready(w);
}

static void
connect_part(struct part *p)
{
    const struct join *j = &p->w->join;
    bool tls = p->w->links->tls;
    struct conn_request to = {.host = p->server.host,
                              .port = p->server.port,
                              .how = {.tls = tls, .insecure = !tls},
                              .key = j->key,
                              .rank = j->rank,
                              .life = j->life,
                              .timeout_ms = CONNECT_LIMIT_MS};
    struct err err = ERR_INIT;

    p->stale = false;
    p->connecting = true;
    if (conn_connect(&p->w->up.loop, &to, on_connected, p, &err) == 0)
        return;
    p->connecting = false;
    on_unreachable(p, &err);
}

int
server_links_on_servers(struct worker *w, const void *body, size_t n,
                        struct err *err)
{
    struct msg_servers m;

    if (!w->join.served || w->ready)
        return err_set(err, ERR_PROTO, "unexpected SERVERS");
    if (msg_get_servers(&m, body, n, err) != 0)
        return -1;
    if (!w->links) {
        w->links = mem_alloc(1, sizeof *w->links + m.n * sizeof(struct part));
        if (!w->links)
            return err_nomem(err);
        w->links->n = m.n;
    }
    if (m.n != w->links->n)
        return err_set(err, ERR_PROTO, "SERVERS: %u of them, there were %u",
                       m.n, w->links->n);
    w->links->tls = m.tls;
    for (uint32_t k = 0; k < m.n; k++) {
        struct part *p = &w->links->part[k];

        detach(p);
        p->w = w;
        p->server = m.server[k];
        if (!p->connecting)
            connect_part(p);
    }
    return 0;
}

int
server_links_check(const struct worker *w, struct err *err)
{
    const struct msg_server *last;

    if (!w->join.served)
        return 0;
    last = &w->links->part[w->links->n - 1].server;
    if (last->first + last->count == n_floats(w))
        return 0;
    return err_set(err, ERR_PROTO, "the servers hold %llu numbers, not %zu",
                   (unsigned long long)(last->first + last->count),
                   n_floats(w));
}

void
server_links_watch(struct worker *w, int64_t now_ns, int64_t limit_ns)
{
    for (uint32_t k = 0; w->links && k < w->links->n; k++) {
        struct conn *c = w->links->part[k].conn;
        int64_t heard = c ? conn_get_last_heard(c) : now_ns;

        if (heard < w->up.excused_ns)
            heard = w->up.excused_ns;
        if (now_ns - heard > limit_ns)
            close_coordinator(w);
        else if (c)
            conn_beat(c);
    }
}

/* ---- parameters ---------------------------------------------------------- */

/* Returns whether the server has opened the current order, not an earlier try
 * of it. */
static bool
is_open(const struct part *p)
{
    return p->open != 0 && p->open == p->w->iteration && !p->given;
}

/* Returns how many floats at the start of the parameters have arrived. */
static size_t
have(const struct worker *w)
{
    size_t n = 0;

    for (uint32_t k = 0; k < w->links->n; k++) {
        const struct part *p = &w->links->part[k];

        if (!is_open(p))
            return n;
        n += p->coming.done;
        if (!pieces_is_whole(&p->coming))
            return n;
    }
    return n;
}

static void send_final(struct worker *w);

static int
on_open(struct part *p, const void *body, size_t n, struct err *err)
{
    struct worker *w = p->w;
    struct msg_open m;

    if (msg_get_open(&m, body, n, err) != 0)
        return -1;
    if (!w->ready || (engine_is_busy(w) && m.iteration != w->iteration))
        return err_set(err, ERR_PROTO, "unexpected OPEN");
    if (m.params && !engine_is_busy(w))
        w->params = compute_own(engine_get_compute(w), err);
    if (m.params && !w->params)
        return err_set(err, ERR_PROTO, "OPEN: no parameters were ordered");
    /* The server repeats an iteration before its order comes: the contribution
     * that exists is obsolete. */
    if (p->open == m.iteration && p->given)
        w->links->ordered = false;
    p->open = m.iteration;
    p->given = false;
    p->busy_ns = 0;
    pieces_begin(&p->coming, m.params ? (size_t)p->server.count : 0, false);
    send_final(w);
    return 0;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct part *p = ctx;

    (void)c;
    if (h->type != MSG_PIECE)
        return vector_in_refuse(h, err);
    return vector_in_place(&p->coming, p->open, h, body,
                           p->w->params + p->server.first, bulk, err);
}

static int
on_piece(struct part *p, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct worker *w = p->w;

    if (vector_in_add(&p->coming, p->open, h, body, err) != 0)
        return -1;
    w->pulled_ns = clock_now_ns();
    if (w->links->ordered && is_open(p))
        engine_feed(w, have(w));
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct part *p = ctx;
    struct msg_error e;

    (void)c;
    (void)bulk;
    switch (h->type) {
    case MSG_OPEN:
        return on_open(p, body, h->body_len, err);
    case MSG_PIECE:
        return on_piece(p, h, body, err);
    case MSG_BEAT:
        return 0;
    case MSG_ERROR:
        if (msg_get_error(&e, body, h->body_len, err) != 0)
            return -1;
        return err_set(err, (enum err_code)e.code, "server: %s", e.text);
    default:
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct part *p = ctx;

    (void)c;
    (void)why;
    p->conn = NULL;
    if (p->leaving)
        delivery_stop(p->leaving);
    close_coordinator(p->w);
}

static const struct conn_handlers handlers = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};

size_t
server_links_begin(struct worker *w, bool keep)
{
    w->links->ordered = true;
    w->links->complete = w->links->accounted = false;
    w->links->v = NULL;
    w->links->final = 0;
    return keep ? SIZE_MAX : have(w);
}

/* ---- the contribution ---------------------------------------------------- */

int64_t
server_links_get_busy_ns(const struct worker *w, int64_t now_ns)
{
    int64_t most = 0;

    for (uint32_t k = 0; k < w->links->n; k++) {
        const struct part *p = &w->links->part[k];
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
    struct server_links *all = w->links;

    for (uint32_t k = 0; k < all->n; k++)
        if (!all->part[k].given || all->part[k].leaving)
            return;
    if (!all->complete || all->accounted)
        return;
    all->accounted = true;
    worker_push_is_sent(w);
}

static void
on_given(void *ctx)
{
    struct part *p = ctx;

    p->given = true;
}

static void
on_over(void *ctx)
{
    struct part *p = ctx;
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
ready(const struct part *p)
{
    size_t end = (size_t)(p->server.first + p->server.count);
    size_t after = n_floats(p->w) - end, n = p->w->links->final;

    n = n > after ? n - after : 0;
    return n < p->server.count ? n : (size_t)p->server.count;
}

/* Sends the final floats to the servers that have opened the iteration. */
static void
send_final(struct worker *w)
{
    static const struct delivery_handlers h = {.on_given = on_given,
                                               .on_over = on_over};
    struct err err = ERR_INIT;

    if (!w->links->ordered || !w->links->v)
        return;
    for (uint32_t k = 0; k < w->links->n; k++) {
        struct part *p = &w->links->part[k];
        size_t n = ready(p);

        if (!is_open(p) || n == 0 || !p->conn || conn_is_closing(p->conn))
            continue;
        if (!p->leaving)
            p->leaving = delivery_new(
                p->conn, w->iteration, w->links->v + p->server.first,
                (size_t)p->server.count, true, &h, p, &err);
        if (!p->leaving) {
            uplink_fail(&w->up, &err);
            return;
        }
        delivery_ready(p->leaving, n);
    }
}

void
server_links_push(struct worker *w, const float *v, size_t n, bool complete)
{
    w->links->v = v;
    w->links->final = n;
    w->links->complete = complete;
    send_final(w);
    account(w);
}
