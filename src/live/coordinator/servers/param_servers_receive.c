/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a parameter server its range and handles its messages. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/str.h"
#include "core/job/job.h"
#include "live/coordinator/servers/param_servers_impl.h"
#include "net/io/deliver.h"
#include "net/wire/vector_in.h"

#include <math.h>
#include <string.h>

#define MAX_BODY 4096 /* largest body that a server sends */

/* ---- its range ----------------------------------------------------------- */

void
param_servers_send_range(struct member *m)
{
    struct param_servers *f = m->servers;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_serve serve = {
        .tls = m->tls, .first = m->range.first, .count = m->range.count};

    if (!f->job || !m->conn)
        return;
    memcpy(serve.host, m->address, sizeof serve.host);
    serve.version = store_get_version(f->store);
    serve.updates = optim_get_count(store_get_optim(f->store));
    if (store_get_outer(f->store))
        serve.outer_updates = optim_get_count(store_get_outer(f->store));
    serve.counts.bytes = optim_get_counts(store_get_optim(f->store));
    if (serve.counts.bytes)
        serve.counts.n =
            (uint32_t)(job_get_segments(f->job)->n * sizeof(uint64_t));
    if (f->model.len > 0)
        param_servers_send(m, MSG_MODEL, &f->model);
    msg_put_serve(&body, &serve);
    param_servers_send(m, MSG_SERVE, &body);
    buf_release(&body);
}

static void load_next(struct member *m);

static void
on_loaded(void *ctx)
{
    struct member *m = ctx;
    struct param_servers *f = m->servers;

    if (m->plane++ < store_count_planes(f->store)) {
        load_next(m);
        return;
    }
    m->state = MEMBER_LOADED;
    if (param_servers_is_loaded(f))
        f->h->on_loaded(f->ctx);
}

static void
on_over(void *ctx)
{
    (void)ctx; /* the store owns the numbers */
}

/* Sends one plane after the other, each when the previous one is sent. */
static void
load_next(struct member *m)
{
    static const struct delivery_handlers h = {.on_given = on_loaded,
                                               .on_over = on_over};
    struct store *store = m->servers->store;
    const float *v;
    struct delivery *d;

    if (!m->conn || conn_is_closing(m->conn))
        return;
    v = m->plane == 0 ? store_peek(store)
                      : store_get_plane(store, m->plane - 1).v;
    d = delivery_new(m->conn, (uint64_t)m->plane + 1, v + m->range.first,
                     m->range.count, false, &h, m, NULL);
    if (d)
        delivery_ready(d, m->range.count);
    else
        conn_close(m->conn, false);
}

void
param_servers_load(struct param_servers *f)
{
    if (!param_servers_is_ready(f) || f->due == MEMBER_LOADED)
        return;
    f->due = MEMBER_LOADED;
    f->due_ns = clock_now_ns();
    for (uint32_t k = 0; k < f->n; k++)
        load_next(&f->member[k]);
}

/* ---- messages ------------------------------------------------------------ */

static int
on_serving(struct member *m, const void *body, size_t n, struct err *err)
{
    struct param_servers *f = m->servers;
    struct msg_serving s;

    if (m->state != MEMBER_JOINED || !f->job)
        return err_set(err, ERR_PROTO, "unexpected SERVING");
    if (msg_get_serving(&s, body, n, err) != 0)
        return -1;
    m->port = s.port;
    m->state = MEMBER_SERVING;
    if (param_servers_is_ready(f))
        f->h->on_ready(f->ctx);
    return 0;
}

static int
on_have(struct member *m, const void *body, size_t n, struct err *err)
{
    struct msg_have have;

    if (m->state < MEMBER_SERVING)
        return err_set(err, ERR_PROTO, "unexpected HAVE");
    if (msg_get_have(&have, body, n, err) != 0)
        return -1;
    m->received = have.received;
    m->sent = have.sent;
    if (m->servers->h->on_have)
        m->servers->h->on_have(m->servers->ctx, m->k, &have);
    return 0;
}

/* The squares are added up in the order of the ranges, as store_measure does.
 */
static int
on_square(struct member *m, const void *body, size_t n, struct err *err)
{
    struct param_servers *f = m->servers;
    struct msg_square part;
    double square = 0;

    if (m->state != MEMBER_LOADED || m->has_square)
        return err_set(err, ERR_PROTO, "unexpected SQUARE");
    if (msg_get_square(&part, body, n, err) != 0)
        return -1;
    m->has_square = true;
    m->square = part.square;
    for (uint32_t k = 0; k < f->n; k++) {
        if (!f->member[k].has_square)
            return 0;
        square += f->member[k].square;
    }
    for (uint32_t k = 0; k < f->n; k++)
        f->member[k].has_square = false;
    param_servers_command(
        f, &(struct msg_command){.command = SERVER_CLIP, .norm = sqrt(square)});
    return 0;
}

/* A vector that a parameter server sends because of a gather. */
struct answer {
    struct gather *gather;
    uint64_t id; /* of its pieces */
    struct pieces *coming;
    float *v;
};

static int
find_answer(const struct member *m, struct answer *a,
            const struct frame_head *h, const void *body, struct err *err)
{
    struct msg_piece p;

    if (msg_get_piece(&p, body, h->body_len, err) != 0)
        return -1;
    for (struct gather *g = m->servers->gathers; g; g = g->next) {
        uint64_t i = p.iteration - g->first;

        if (p.iteration < g->first || i >= g->n)
            continue;
        *a = (struct answer){.gather = g,
                             .id = p.iteration,
                             .coming = &g->coming[i * m->servers->n + m->k],
                             .v = g->v[i] + m->range.first};
        return 0;
    }
    return err_set(err, ERR_PROTO, "a piece that was not requested");
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct answer a;

    (void)c;
    if (h->type != MSG_PIECE)
        return vector_in_refuse(h, err);
    if (find_answer(ctx, &a, h, body, err) != 0)
        return -1;
    return vector_in_place(a.coming, a.id, h, body, a.v, bulk, err);
}

static int
on_piece(struct member *m, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct answer a;

    if (find_answer(m, &a, h, body, err) != 0 ||
        vector_in_add(a.coming, a.id, h, body, err) != 0)
        return -1;
    if (pieces_is_whole(a.coming))
        a.gather->left--;
    param_servers_end_gathers(m->servers);
    return 0;
}

static int
on_error(struct member *m, const void *body, size_t n, struct err *err)
{
    struct msg_error e;
    char text[WIRE_TEXT_CAP];

    if (msg_get_error(&e, body, n, err) != 0)
        return -1;
    str_escape(text, sizeof text, e.text, strlen(e.text));
    param_servers_lose(m, (enum err_code)e.code, text);
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct member *m = ctx;

    (void)c;
    (void)bulk;
    switch (h->type) {
    case MSG_SERVING:
        return on_serving(m, body, h->body_len, err);
    case MSG_HAVE:
        return on_have(m, body, h->body_len, err);
    case MSG_SQUARE:
        return on_square(m, body, h->body_len, err);
    case MSG_PIECE:
        return on_piece(m, h, body, err);
    case MSG_BEAT:
        return 0;
    case MSG_ERROR:
        return on_error(m, body, h->body_len, err);
    default:
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct member *m = ctx;

    (void)c;
    m->conn = NULL;
    if (why->code == ERR_PROTO)
        param_servers_lose(m, ERR_PROTO, why->text);
    else
        param_servers_cut(m,
                          why->code ? why->text : "it closed its connection");
}

static const struct conn_handlers handlers = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};

int
param_servers_attach(struct param_servers *f, struct conn *c,
                     const struct msg_hello *hello, const char *address,
                     bool tls, struct err *err)
{
    uint32_t k = hello->rank - WIRE_SERVER_RANK;
    struct member *m;

    if (k >= f->n || f->over || f->member[k].state != MEMBER_ABSENT)
        return err_set(err, ERR_FAIL, "no such parameter server is waited for");
    m = &f->member[k];
    str_escape(m->host, sizeof m->host, hello->host, strlen(hello->host));
    if (!str_printf(m->address, sizeof m->address, "%s", address))
        return err_set(err, ERR_PROTO, "an address of that length");
    m->pid = hello->pid;
    m->tls = tls;
    m->conn = c;
    m->state = MEMBER_JOINED;
    conn_set_handlers(c, &handlers, m);
    conn_set_limits(c, MAX_BODY, PIECE_MAX * sizeof(float));
    param_servers_send_range(m);
    return 0;
}
