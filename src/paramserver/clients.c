/* SPDX-License-Identifier: Apache-2.0 */
/* The workers' connections: receives pushes, sends parameters. */
#include "base/buf.h"
#include "base/mem.h"
#include "io/deliver.h"
#include "paramserver/param_server_impl.h"
#include "wire/vector_in.h"

#include <ebsp/policy.h>

#define MAX_BODY 256 /* largest body that a worker sends */

static size_t
n_floats(const struct client *c)
{
    return c->server->part.n_floats;
}

/* The most bytes of a compressed contribution. */
static size_t
packed_bound(const struct param_server *s)
{
    return s->codec ? codec_bound(s->codec, s->range.first, s->range.count) : 0;
}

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
    c->coming = (struct pieces){0};
}

/* ---- pushes -------------------------------------------------------------- */

/* An order of an earlier connection is not answered on this one. */
static int
check_life(const struct client *c, struct err *err)
{
    if (c->life == c->expected_life)
        return 0;
    return err_set(err, ERR_PROTO,
                   "a piece that answers an earlier connection");
}

static int
on_body(void *ctx, struct conn *conn, const struct frame_head *h,
        const void *body, void **bulk, struct err *err)
{
    struct client *c = ctx;

    (void)conn;
    if (h->type == MSG_BEAT && h->bulk_len == 0)
        return 0;
    if (h->type != MSG_PIECE)
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (check_life(c, err) != 0)
        return -1;
    if (!c->is_packed)
        return vector_in_place(&c->coming, c->expected, h, body, c->push, bulk,
                               err);
    *bulk = c->packed;
    return vector_in_check_packed(&c->coming, c->expected, h, body,
                                  packed_bound(c->server), err);
}

static void
send_have(struct client *c)
{
    struct param_server *s = c->server;
    struct buf body = BUF_INIT(128);
    struct msg_have m = {
        .rank = c->rank, .life = c->life, .iteration = c->have};

    count(c);
    m.received = s->received;
    m.sent = s->sent;
    msg_put_have(&body, &m);
    if (s->up.conn)
        conn_send_or_close(s->up.conn, MSG_HAVE, &body);
    buf_release(&body);
}

static int
on_frame(void *ctx, struct conn *conn, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct client *c = ctx;
    const struct param_server *s = c->server;

    (void)conn;
    (void)bulk;
    if (h->type != MSG_PIECE)
        return 0;
    if (check_life(c, err) != 0 ||
        vector_in_add(&c->coming, c->expected, h, body, err) != 0)
        return -1;
    if (c->is_packed &&
        codec_decode(s->codec, c->key, s->range.first, s->range.count,
                     c->packed, h->bulk_len, c->push, err) != 0)
        return -1;
    if (pieces_is_whole(&c->coming)) {
        c->have = c->expected;
        c->coming = (struct pieces){0};
        send_have(c);
    }
    return 0;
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
    c->coming = (struct pieces){0};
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
    conn_set_limits(conn, MAX_BODY,
                    PIECE_MAX * sizeof(float) + packed_bound(s));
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
    for (uint32_t i = 0; i < s->n_clients; i++) {
        mem_free(s->client[i].push);
        mem_free(s->client[i].packed);
    }
    mem_free(s->client);
}

void
clients_beat(struct param_server *s)
{
    for (uint32_t i = 0; i < s->n_clients; i++) {
        if (s->client[i].conn)
            conn_beat(s->client[i].conn);
    }
}

/* ---- commands ------------------------------------------------------------ */

static struct client *
find(struct param_server *s, const struct msg_command *m, struct err *err)
{
    if (m->rank < s->n_clients)
        return &s->client[m->rank];
    err_set(err, ERR_PROTO, "COMMAND: rank %u of %u workers", m->rank,
            s->n_clients);
    return NULL;
}

static void
on_over(void *ctx)
{
    store_unref(ctx);
}

static uint64_t
get_sum(void *ctx, const struct piece *x)
{
    return store_get_sum(ctx, x);
}

static int
send_params(struct client *c, struct err *err)
{
    static const struct delivery_handlers h = {.get_sum = get_sum,
                                               .on_over = on_over};
    struct params *p = store_ref(c->server->store);
    struct delivery *d = delivery_new(c->conn, c->expected, p->v, n_floats(c),
                                      false, &h, p, err);

    if (!d) {
        store_unref(p);
        return -1;
    }
    delivery_ready(d, n_floats(c));
    return 0;
}

int
client_order(struct param_server *s, const struct msg_command *m,
             struct err *err)
{
    struct client *c = find(s, m, err);
    struct msg_open open = {.iteration = m->iteration, .params = !m->keep};
    struct buf body = BUF_INIT(64);

    if (!c)
        return -1;
    if (m->iteration == 0)
        return err_set(err, ERR_PROTO, "COMMAND: iteration 0");
    if (!c->push &&
        !(c->push = mem_alloc_aligned(n_floats(c) * sizeof *c->push)))
        return err_nomem(err);
    c->is_packed = s->codec && m->kind <= EBSP_PUSH_DELTA;
    if (c->is_packed && !c->packed &&
        !(c->packed = mem_alloc(packed_bound(s), 1)))
        return err_nomem(err);
    /* From here on the worker may write its next contribution. */
    if (store_flush_push(s->store, c->push, err) != 0)
        return -1;
    c->have = 0;
    c->key = m->key;
    c->expected = m->iteration;
    c->expected_life = m->life;
    /* A disconnected worker reconnects by itself; there is nothing to send
     * now. */
    if (!c->conn || c->life != m->life || conn_is_closing(c->conn))
        return 0;
    pieces_begin(&c->coming, n_floats(c), true);
    msg_put_open(&body, &open);
    conn_send_or_close(c->conn, MSG_OPEN, &body);
    buf_release(&body);
    return m->keep || conn_is_closing(c->conn) ? 0 : send_params(c, err);
}

int
client_add(struct param_server *s, const struct msg_command *m, struct err *err)
{
    struct client *c = find(s, m, err);

    if (!c)
        return -1;
    if (m->iteration == 0 || c->have != m->iteration)
        return err_set(err, ERR_PROTO,
                       "COMMAND: contribution %llu of worker %u is not here",
                       (unsigned long long)m->iteration, m->rank);
    return updates_add(s, c->push, m, err);
}

int
client_forget(struct param_server *s, const struct msg_command *m,
              struct err *err)
{
    struct client *c = find(s, m, err);

    if (!c)
        return -1;
    if (c->life <= m->life)
        detach(c);
    return 0;
}
