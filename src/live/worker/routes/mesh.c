/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/routes/mesh.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/worker/contact.h"
#include "net/io/gauge.h"

#include <string.h>

/* TCP repeats a lost SYN after a second.  A firewall that drops packets costs
 * this time in each direction. */
#define ANSWER_MS  1300
#define WELCOME_MS 3000
#define MAX_RANKS  65536
#define JUMBO_MTU  9000

enum port { PORT_LOOPBACK, PORT_NETWORK, N_PORTS };

/* One try to connect, and then its connection.  When it is given up, it lives
 * on until the last callback of either. */
struct edge {
    struct mesh *mesh;
    uint64_t id;
    uint32_t rank, life;
    bool dials;     /* else it accepts */
    enum port port; /* at which it accepts */
    struct conn *conn;
    bool is_open;        /* the first frame of the other end has arrived */
    struct gauge *gauge; /* NULL: this end does not measure now */
};

struct mesh {
    uv_loop_t *loop;
    const struct join *join;
    struct conn *up;
    const struct mesh_handlers *handlers;
    void *ctx;
    struct listener *listener[N_PORTS];
    struct edge **edge; /* [n_ranks]; NULL: none */
    uint32_t n_ranks;
};

static struct edge *
find_edge(const struct mesh *m, uint32_t rank)
{
    return rank < m->n_ranks ? m->edge[rank] : NULL;
}

static bool
is_current(const struct edge *e)
{
    return find_edge(e->mesh, e->rank) == e;
}

static bool
is_awaited(const struct edge *e)
{
    return e && !e->dials && !e->conn;
}

static void
report(const struct edge *e, struct msg_linked *news)
{
    struct buf body = BUF_INIT(2 * WIRE_TEXT_CAP);

    news->id = e->id;
    news->rank = e->rank;
    msg_put_linked(&body, news);
    conn_send_or_close(e->mesh->up, MSG_LINKED, &body);
    buf_release(&body);
}

/* ---- the end of a connection --------------------------------------------- */

/* Takes the edge out of the mesh and reports why, unless it is out already. */
static void
report_end(const struct edge *e, const char *why)
{
    struct msg_linked news = {.state = MSG_LINKED_CLOSED};

    if (!is_current(e))
        return;
    e->mesh->edge[e->rank] = NULL;
    str_printf(news.why, sizeof news.why, "%s", why);
    report(e, &news);
}

static void
end_edge(struct edge *e, const char *why)
{
    report_end(e, why);
    mem_free(e->gauge);
    mem_free(e);
}

static void
give_up(struct edge *e, bool flush)
{
    if (!e)
        return;
    e->mesh->edge[e->rank] = NULL;
    if (e->conn)
        conn_close(e->conn, flush);
    else if (!e->dials)
        mem_free(e);
}

static void
close_idle_ports(struct mesh *m)
{
    bool is_needed[N_PORTS] = {false};

    for (uint32_t i = 0; i < m->n_ranks; i++)
        if (is_awaited(m->edge[i]))
            is_needed[m->edge[i]->port] = true;
    for (int k = 0; k < N_PORTS; k++)
        if (m->listener[k] && !is_needed[k]) {
            listener_close(m->listener[k]);
            m->listener[k] = NULL;
        }
}

/* ---- frames of the other agent ------------------------------------------- */

static int
refuse(const struct frame_head *h, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    const struct edge *e = ctx;
    const struct mesh *m = e->mesh;

    (void)c;
    if (h->type == MSG_BEAT || h->type == MSG_ERROR || h->type == MSG_GAUGE ||
        h->type == MSG_ECHO)
        return 0;
    return m->handlers
               ? m->handlers->on_body(m->ctx, e->rank, h, body, bulk, err)
               : refuse(h, err);
}

static int
on_echo(struct edge *e, const struct frame_head *h, struct err *err)
{
    const struct gauge_result *r;

    if (gauge_on_echo(e->gauge, h, err) != 0)
        return -1;
    r = gauge_get_result(e->gauge);
    if (!r)
        return 0;
    report(e,
           &(struct msg_linked){.state = MSG_LINKED_MEASURED, .path = r->path});
    mem_free(e->gauge);
    e->gauge = NULL;
    return 0;
}

static int
on_error(const struct frame_head *h, const void *body, struct err *err)
{
    struct msg_error m;

    if (msg_get_error(&m, body, h->body_len, err) != 0)
        return -1;
    return err_set(err, ERR_FAIL, "the other end says: %s", m.text);
}

/* Only the end that has accepted measures, so no joiner can ask for ECHOs. */
static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct edge *e = ctx;
    const struct mesh *m = e->mesh;

    (void)bulk;
    if (!e->is_open)
        report(e, &(struct msg_linked){.state = MSG_LINKED_OPEN});
    e->is_open = true;
    switch (h->type) {
    case MSG_BEAT:
        return 0;
    case MSG_ERROR:
        return on_error(h, body, err);
    case MSG_GAUGE:
        return e->dials ? gauge_answer(c, h, body, err) : refuse(h, err);
    case MSG_ECHO:
        return e->gauge ? on_echo(e, h, err) : refuse(h, err);
    default:
        return m->handlers
                   ? m->handlers->on_frame(m->ctx, e->rank, h, body, err)
                   : refuse(h, err);
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct edge *e = ctx;
    const struct mesh *m = e->mesh;
    uint32_t rank = e->rank;

    (void)c;
    end_edge(e, why->code ? why->text : "the connection was closed");
    if (m->handlers)
        m->handlers->on_closed(m->ctx, rank);
}

/* ---- connecting ---------------------------------------------------------- */

/* A path with a wrong MTU passes the handshake, but drops full packets.  So the
 * first frame fills a packet, and the connection is open once that arrives. */
static void
open_edge(struct edge *e, struct conn *c)
{
    static const struct conn_handlers handlers = {
        .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
    static const char filler[JUMBO_MTU];

    e->conn = c;
    conn_set_handlers(c, &handlers, e);
    conn_set_limits(c, FRAME_MAX_BODY, FRAME_MAX_BULK);
    if (conn_send(c, MSG_BEAT, filler, sizeof filler, NULL, 0, NULL, NULL,
                  NULL) != 0)
        conn_close(c, false);
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    struct edge *e = find_edge(ctx, hello->rank);

    if (!is_awaited(e) || e->life != hello->life)
        return err_set(err, ERR_FAIL, "worker %u is not awaited", hello->rank);
    open_edge(e, c);
    return 0;
}

static void
await_peer(struct edge *e, const struct msg_address *at)
{
    static const struct listener_handlers handlers = {.on_peer = on_peer};
    struct mesh *m = e->mesh;
    struct listener **l = &m->listener[e->port];
    struct err err = ERR_INIT;

    if (!*l)
        *l = contact_listen(m->loop, m->join, m->up, at, &handlers, m, &err);
    if (*l)
        report(e, &(struct msg_linked){.state = MSG_LINKED_WAITING,
                                       .port = listener_get_port(*l)});
    else
        end_edge(e, err.text);
}

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    struct edge *e = ctx;

    if (c && is_current(e)) {
        open_edge(e, c);
        return;
    }
    if (c)
        conn_close(c, false);
    end_edge(e, why->text);
}

static void
dial(struct edge *e, const struct msg_link *o)
{
    struct conn_request to =
        contact_make_request(e->mesh->join, &o->address,
                             o->has_ticket ? o->ticket : NULL, ANSWER_MS);
    struct err err = ERR_INIT;

    to.welcome_ms = WELCOME_MS;
    if (conn_connect(e->mesh->loop, &to, on_connected, e, &err) != 0)
        end_edge(e, err.text);
}

static int
make_room(struct mesh *m, uint32_t rank, struct err *err)
{
    struct edge **more;

    if (rank >= MAX_RANKS || rank == m->join->rank)
        return err_set(err, ERR_PROTO, "LINK: %u is no other worker", rank);
    if (rank < m->n_ranks)
        return 0;
    more = mem_resize(m->edge, m->n_ranks, rank + 1, sizeof(struct edge *));
    if (!more)
        return err_nomem(err);
    m->edge = more;
    m->n_ranks = rank + 1;
    return 0;
}

static int
begin_edge(struct mesh *m, const struct msg_link *o, struct err *err)
{
    bool dials = o->verb == MSG_LINK_DIAL;
    bool is_local = strcmp(o->address.host, WIRE_LOOPBACK) == 0;
    struct edge *e;

    if (m->join->is_joiner && (!o->address.tls || (!dials && !is_local)))
        return err_set(err, ERR_PROTO,
                       "LINK: a joiner needs TLS, and listens only on the "
                       "loopback");
    if (make_room(m, o->rank, err) != 0)
        return -1;
    give_up(m->edge[o->rank], false);
    e = m->edge[o->rank] = mem_alloc(1, sizeof *e);
    if (!e)
        return err_nomem(err);
    *e = (struct edge){.mesh = m,
                       .id = o->id,
                       .rank = o->rank,
                       .life = o->life,
                       .dials = dials,
                       .port = is_local ? PORT_LOOPBACK : PORT_NETWORK};
    if (dials)
        dial(e, o);
    else
        await_peer(e, &o->address);
    return 0;
}

/* ---- the interface ------------------------------------------------------- */

int
mesh_on_order(struct mesh *m, struct conn *up, const struct frame_head *h,
              const void *body, struct err *err)
{
    struct msg_link o;
    struct edge *e;

    if (msg_get_link(&o, body, h->body_len, err) != 0)
        return -1;
    m->up = up;
    if (o.verb == MSG_LINK_ACCEPT || o.verb == MSG_LINK_DIAL)
        return begin_edge(m, &o, err);
    e = find_edge(m, o.rank);
    if (!e || e->id != o.id) /* the report of its end is on the way */
        return 0;
    if (o.verb == MSG_LINK_CLOSE)
        give_up(e, false);
    else if (e->conn && !e->dials && !e->gauge)
        e->gauge = gauge_start(e->conn, GAUGE_MAX_BYTES, GAUGE_MAX_BYTES);
    else
        return refuse(h, err);
    return 0;
}

void
mesh_tick(struct mesh *m, int64_t silent_since_ns)
{
    for (uint32_t i = 0; i < m->n_ranks; i++) {
        struct conn *c = mesh_get(m, i);

        if (c && conn_get_last_heard(c) < silent_since_ns) {
            report_end(m->edge[i], "no sign of life");
            conn_close(c, false);
        } else if (c) {
            conn_beat(c);
        }
    }
    close_idle_ports(m);
}

void
mesh_close_all(struct mesh *m, bool flush)
{
    for (uint32_t i = 0; i < m->n_ranks; i++)
        give_up(m->edge[i], flush);
    close_idle_ports(m);
    m->up = NULL;
}

struct conn *
mesh_get(const struct mesh *m, uint32_t rank)
{
    const struct edge *e = find_edge(m, rank);

    return e ? e->conn : NULL;
}

void
mesh_set_handlers(struct mesh *m, const struct mesh_handlers *h, void *ctx)
{
    m->handlers = h;
    m->ctx = ctx;
}

struct mesh *
mesh_new(uv_loop_t *loop, const struct join *j)
{
    struct mesh *m = mem_alloc(1, sizeof *m);

    if (m)
        *m = (struct mesh){.loop = loop, .join = j};
    return m;
}

void
mesh_free(struct mesh *m)
{
    if (m)
        mem_free(m->edge);
    mem_free(m);
}
