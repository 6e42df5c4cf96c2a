/* SPDX-License-Identifier: Apache-2.0 */
/* The workers' connections.  The server's role handles their frames. */
#include "base/mem.h"
#include "live/paramserver/param_server_impl.h"
#include "net/io/conn_wait.h"

/* Adds the bytes that its connection has moved since the last call. */
static void
count(struct client *c)
{
    uint64_t received = conn_get_received(c->conn);
    uint64_t sent = conn_get_sent(c->conn);

    c->server->received += received - c->received;
    c->server->sent += sent - c->sent;
    c->received = received;
    c->sent = sent;
}

/* Closes its connection; none of its handlers run again. */
static void
detach(struct client *c)
{
    if (!c->conn)
        return;
    count(c);
    conn_set_handlers(c->conn, NULL, NULL);
    conn_close(c->conn, false);
    c->conn = NULL;
    c->server->role->on_detach(c);
}

/* ---- frames -------------------------------------------------------------- */

static int
on_body(void *ctx, struct conn *conn, const struct frame_head *h,
        const void *body, void **bulk, struct err *err)
{
    struct client *c = ctx;

    (void)conn;
    if (h->type == MSG_BEAT && h->bulk_len == 0)
        return 0;
    return c->server->role->on_body(c, h, body, bulk, err);
}

static int
on_frame(void *ctx, struct conn *conn, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct client *c = ctx;

    (void)conn;
    (void)bulk;
    return h->type == MSG_BEAT ? 0 : c->server->role->on_frame(c, h, body, err);
}

void
clients_send_have(struct param_server *s, struct msg_have m)
{
    struct buf body = BUF_INIT(128);

    for (uint32_t i = 0; i < s->n_clients; i++)
        if (s->client[i].conn)
            count(&s->client[i]);
    m.received = s->received;
    m.sent = s->sent;
    msg_put_have(&body, &m);
    if (s->up.conn)
        conn_send_or_close(s->up.conn, MSG_HAVE, &body);
    buf_release(&body);
}

/* The reason is not needed here: the worker reports it to the coordinator. */
static void
on_closed(void *ctx, struct conn *conn, const struct err *why)
{
    struct client *c = ctx;

    (void)conn;
    (void)why;
    count(c);
    c->conn = NULL;
    c->server->role->on_detach(c);
}

static const struct conn_handlers handlers = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};

/* ---- connections --------------------------------------------------------- */

static int
on_peer(void *ctx, struct conn *conn, const struct msg_hello *hello,
        struct err *err)
{
    struct param_server *s = ctx;
    struct client *c;

    if (hello->rank >= s->n_clients)
        return err_set(err, ERR_PROTO, "rank %u of %u workers", hello->rank,
                       s->n_clients);
    c = &s->client[hello->rank];
    if (hello->life < c->life)
        return err_set(err, ERR_FAIL, "worker %u has been replaced", c->rank);
    detach(c); /* the worker noticed the lost connection first */
    c->life = hello->life;
    c->conn = conn;
    c->expected = 0; /* earlier orders went to another connection */
    c->received = c->sent = 0;
    conn_set_handlers(conn, &handlers, c);
    conn_set_limits(conn, FRAME_MAX_BODY,
                    FRAME_MAX_BULK); /* the role checks each */
    return 0;
}

int
clients_open(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    static const struct listener_handlers peers = {.on_peer = on_peer};
    const struct job *j = &s->job;
    /* The coordinator has warned the user about a run without TLS. */
    struct io_security how = {.tls = m->tls, .insecure = !m->tls};
    char own[CONN_CAP_HOST] = "";

    s->n_clients = faults_max_workers(&j->faults, j->workers);
    s->client = mem_alloc(s->n_clients, sizeof *s->client);
    if (!s->client)
        return err_nomem(err);
    for (uint32_t i = 0; i < s->n_clients; i++) {
        s->client[i].server = s;
        s->client[i].rank = i;
    }
    if (s->up.conn)
        conn_get_own_host(s->up.conn, own);
    s->listener = listener_new(&s->up.loop, listener_choose_host(m->host, own),
                               0, s->up.join->key, how, &peers, s, err);
    return s->listener ? 0 : -1;
}

void
clients_close(struct param_server *s)
{
    if (s->listener)
        listener_close(s->listener);
    s->listener = NULL;
    for (uint32_t i = 0; i < s->n_clients; i++)
        detach(&s->client[i]);
}

void
clients_release(struct param_server *s)
{
    for (uint32_t i = 0; i < s->n_clients; i++)
        mem_free(s->client[i].push);
    mem_free(s->client);
}

/* A worker cannot tell how much of its push lies in buffers on the way. */
static void
beat(const struct client *c)
{
    const struct param_server *s = c->server;
    struct msg_wait m = {.kind = MSG_WAIT_FRAME,
                         .done = s->role->count_arrived(c) * sizeof(float),
                         .total = s->range.count * sizeof(float)};

    if (client_is_connected(c) && conn_get_queued(c->conn) == 0)
        conn_tell_wait(c->conn, &m);
}

void
clients_beat(struct param_server *s)
{
    for (uint32_t i = 0; i < s->n_clients; i++) {
        if (s->client[i].conn)
            beat(&s->client[i]);
    }
}

/* ---- commands ------------------------------------------------------------ */

struct client *
clients_find(struct param_server *s, uint32_t rank, struct err *err)
{
    if (rank < s->n_clients)
        return &s->client[rank];
    err_set(err, ERR_PROTO, "COMMAND: rank %u of %u workers", rank,
            s->n_clients);
    return NULL;
}

bool
client_is_connected(const struct client *c)
{
    return c->conn && !conn_is_closing(c->conn);
}

int
client_forget(struct param_server *s, const struct msg_command *m,
              struct err *err)
{
    struct client *c = clients_find(s, m->rank, err);

    if (!c)
        return -1;
    if (c->life > m->life)
        return 0;
    detach(c);
    if (m->command == SERVER_BAR)
        c->life = m->life + 1;
    return 0;
}
