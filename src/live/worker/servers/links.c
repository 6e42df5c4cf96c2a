/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which parameter servers hold the parameters: its table, and
 * the worker's connections to the servers. */
#include "live/worker/servers/links.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "live/worker/routes/hosts.h"
#include "net/io/conn_wait.h"
#include "net/wire/vector_in.h"

#define CONNECT_LIMIT_MS 10000

/* Closes the connection to the coordinator, which then starts over with this
 * worker. Losing one server is as bad as losing all. */
static void
close_coordinator(struct worker *w)
{
    if (w->up.conn && !w->up.ending)
        conn_close(w->up.conn, false);
}

static void
stop_sending(struct server_link *p)
{
    if (p->leaving)
        delivery_stop(p->leaving);
}

static void
detach_link(struct server_link *p)
{
    p->stale = p->connecting;
    p->open = p->n_taken = 0;
    p->coming = (struct pieces){0};
    p->has_copy = p->is_retried = false;
    stop_sending(p);
    if (!p->conn)
        return;
    conn_set_handlers(p->conn, NULL, NULL);
    conn_close(p->conn, false);
    p->conn = NULL;
}

/* A worker of the run's own keeps trying, and reports the server as missing.
 * No server moves for a joiner, so its worker ends if it has never been ready.
 */
static void
on_unreachable(struct server_link *p, const struct err *why)
{
    struct err err = ERR_INIT;

    if (!p->w->join.is_joiner) {
        p->is_retried = true;
        return;
    }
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

static uint32_t
get_rank(const struct server_link *p)
{
    return WIRE_SERVER_RANK + (uint32_t)(p - server_links_of(p->w)->link);
}

static int
place_routed(const struct server_link *p, const struct frame_head *h,
             const void *body, void **bulk, struct err *err)
{
    struct hosts_route *route = server_links_of(p->w)->route;

    return route ? hosts_route_on_body(route, get_rank(p), h, body, bulk, err)
                 : worker_refuse(h, err);
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)c;
    switch (h->type) {
    case MSG_PIECE:
        return server_link_place_piece(ctx, h, body, bulk, err);
    case MSG_PIECES:
    case MSG_RECEIPT:
        return place_routed(ctx, h, body, bulk, err);
    default:
        return vector_in_refuse(h, err);
    }
}

static int
on_routed(const struct server_link *p, const struct frame_head *h,
          const void *body, struct err *err)
{
    struct server_links *all = server_links_of(p->w);

    if (h->type == MSG_RECEIPT)
        all->is_slow = false;
    return hosts_route_on_frame(all->route, get_rank(p), h, body, err);
}

static int
take_beat(struct server_link *p, const void *body, size_t n, struct err *err)
{
    struct msg_wait m = {0};

    if (n > 0 && msg_get_wait(&m, body, n, err) != 0)
        return -1;
    p->n_taken = m.done;
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct server_link *p = ctx;
    struct msg_error e;

    (void)c;
    (void)bulk;
    switch (h->type) {
    case MSG_OPEN:
        return server_link_on_open(p, body, h->body_len, err);
    case MSG_PIECE:
        return server_link_on_piece(p, h, body, err);
    case MSG_PIECES:
    case MSG_RECEIPT:
        return on_routed(p, h, body, err);
    case MSG_BEAT:
        return take_beat(p, body, h->body_len, err);
    case MSG_ERROR:
        if (msg_get_error(&e, body, h->body_len, err) != 0)
            return -1;
        return err_set(err, (enum err_code)e.code, "server: %s", e.text);
    default:
        return worker_refuse(h, err);
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct server_link *p = ctx;

    (void)c;
    (void)why;
    p->conn = NULL;
    stop_sending(p);
    close_coordinator(p->w);
}

static const struct conn_handlers handlers = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};

static void connect_link(struct server_link *p);

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    struct server_link *p = ctx;
    struct worker *w = p->w;

    p->connecting = false;
    if (p->stale || w->up.ending || !w->up.conn) {
        if (c)
            conn_close(c, false);
        if (p->stale && !w->up.ending && w->up.conn)
            connect_link(p);
        return;
    }
    if (!c) {
        on_unreachable(p, why);
        return;
    }
    p->conn = c;
    conn_set_handlers(c, &handlers, p);
    conn_set_limits(c, FRAME_MAX_BODY,
                    FRAME_MAX_BULK); /* on_body checks each */
    worker_send_ready(w);
}

static void
connect_link(struct server_link *p)
{
    const struct join *j = &p->w->join;
    bool tls = server_links_of(p->w)->tls;
    struct conn_request to = {.host = p->server.host,
                              .port = p->server.port,
                              .how = {.tls = tls, .insecure = !tls},
                              .key = j->key,
                              .is_own_key = j->is_joiner,
                              .rank = j->rank,
                              .life = j->life,
                              .timeout_ms = CONNECT_LIMIT_MS};
    struct err err = ERR_INIT;

    if (server_links_of(p->w)->is_retired)
        return;
    p->stale = p->is_retried = false;
    p->connecting = true;
    if (conn_connect(&p->w->up.loop, &to, on_connected, p, &err) == 0)
        return;
    p->connecting = false;
    on_unreachable(p, &err);
}

static void
detach(struct worker *w)
{
    struct server_links *all = server_links_of(w);

    for (uint32_t k = 0; all && k < all->n; k++)
        detach_link(&all->link[k]);
}

static int
retire(struct worker *w, struct err *err)
{
    if (!w->placement_state)
        w->placement_state = mem_alloc(1, sizeof(struct server_links));
    if (!w->placement_state)
        return err_nomem(err);
    server_links_of(w)->is_retired = true;
    detach(w);
    worker_send_ready(w);
    return 0;
}

/* SERVERS names the servers, anew on each connection to the coordinator. */
static int
on_servers(struct worker *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    struct server_links *all = server_links_of(w);
    struct msg_servers m;

    if (h->body_len == 0 && w->join.program_env)
        return retire(w, err);
    if (w->ready)
        return worker_refuse(h, err);
    if (msg_get_servers(&m, body, h->body_len, err) != 0)
        return -1;
    if (!all) {
        all = mem_alloc(1, sizeof *all + m.n * sizeof(struct server_link));
        if (!all)
            return err_nomem(err);
        all->n = m.n;
        w->placement_state = all;
    }
    if (m.n != all->n)
        return err_set(err, ERR_PROTO, "SERVERS: %u of them, there were %u",
                       m.n, all->n);
    all->tls = m.tls;
    for (uint32_t k = 0; k < m.n; k++) {
        struct server_link *p = &all->link[k];

        detach_link(p);
        if (!p->w)
            p->heard_ns = clock_now_ns();
        p->w = w;
        p->server = m.server[k];
        if (!p->connecting)
            connect_link(p);
    }
    return 0;
}

/* READY waits until all servers are connected.  The worker fails if they hold
 * more or fewer floats than its model has. */
static bool
check_ready(struct worker *w)
{
    const struct server_links *all = server_links_of(w);
    const struct msg_server *last;
    struct err err = ERR_INIT;

    if (!all)
        return false;
    if (all->is_retired)
        return true;
    for (uint32_t k = 0; k < all->n; k++)
        if (!all->link[k].conn)
            return false;
    last = &all->link[all->n - 1].server;
    if (last->first + last->count == worker_vector_floats(w))
        return true;
    err_set(&err, ERR_PROTO, "the servers hold %llu numbers, not %zu",
            (unsigned long long)(last->first + last->count),
            worker_vector_floats(w));
    uplink_fail(&w->up, &err);
    return false;
}

/* A new connection may work where one has been silent for most_ns. */
static void
keep_alive(struct server_link *p, int64_t now_ns, int64_t most_ns)
{
    if (p->is_retried)
        connect_link(p);
    if (!p->conn)
        return;
    p->heard_ns = conn_get_last_heard(p->conn);
    if (p->heard_ns < p->w->up.excused_ns)
        p->heard_ns = p->w->up.excused_ns;
    if (now_ns - p->heard_ns > most_ns)
        close_coordinator(p->w);
    else
        conn_beat(p->conn);
}

/* The coordinator does not see the pushes. */
static void
tell_of_push(const struct worker *w)
{
    const struct server_links *all = server_links_of(w);
    struct msg_wait m = {.kind = MSG_WAIT_FRAME,
                         .text = "a push for the servers"};

    for (const struct server_link *p = all->link; p < all->link + all->n; p++) {
        m.done += p->n_taken;
        m.total += p->server.count * sizeof(float);
    }
    if (m.done > 0 && m.done < m.total)
        conn_tell_wait(w->up.conn, &m);
}

static void
on_beat(struct worker *w, int64_t now_ns, int64_t limit_ns, int64_t most_ns)
{
    struct server_links *all = server_links_of(w);
    struct buf body = BUF_INIT(64);
    struct msg_missing m = {0};

    (void)limit_ns;
    if (!all || all->is_retired || !w->up.conn)
        return;
    if (all->is_slow)
        tell_of_push(w);
    all->is_slow = true;
    for (uint32_t k = 0; k < all->n; k++) {
        keep_alive(&all->link[k], now_ns, most_ns);
        if (now_ns - all->link[k].heard_ns > WIRE_MISSED_S * NS_PER_S)
            m.servers |= UINT64_C(1) << k;
    }
    if (m.servers == 0 || conn_is_closing(w->up.conn))
        return;
    msg_put_missing(&body, &m);
    conn_send_or_close(w->up.conn, MSG_MISSING, &body);
    buf_release(&body);
}

static void
set_route(struct worker *w, struct hosts_route *route)
{
    server_links_of(w)->route = route;
}

static struct conn *
get_server(const struct worker *w, uint32_t k)
{
    const struct server_links *all = server_links_of(w);

    return all && k < all->n ? all->link[k].conn : NULL;
}

static void
release(struct worker *w)
{
    struct server_links *all = server_links_of(w);

    if (!all)
        return;
    for (uint32_t k = 0; k < all->n; k++)
        copy_receiver_release(&all->link[k].differences);
    mem_free(all);
}

static const struct worker_frame frames[] = {
    {MSG_SERVERS, on_servers, NULL},
    {0},
};

const struct placement worker_servers_placement = {
    .frames = frames,
    .pull_flags = MSG_ORDER_SERVED,
    .check_ready = check_ready,
    .count_pulled = server_links_count_pulled,
    .pull = server_links_pull,
    .push_early = server_links_push_early,
    .push = server_links_push,
    .get_sending_ns = server_links_get_sending_ns,
    .set_route = set_route,
    .get_server = get_server,
    .on_beat = on_beat,
    .detach = detach,
    .release = release,
};
