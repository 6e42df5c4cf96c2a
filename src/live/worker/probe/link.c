/* SPDX-License-Identifier: Apache-2.0 */
/* Delay and bandwidth between two probes, over the same kind of connection as
 * between worker and coordinator: same handshake, same frames, same TLS.
 *
 * After the handshake one side sends BEAT, and the other answers with a BEAT
 * that has the address of the first.  That one then runs a gauge. */
#include "base/mem.h"
#include "base/str.h"
#include "live/worker/probe/probe_impl.h"
#include "net/io/gauge.h"

#include <stdio.h>
#include <string.h>

/* Users compare the figures also of links beyond GAUGE_PRECISE_RATE. */
#define MAX_BYTES  (6 * GAUGE_MAX_BYTES)
#define LIMIT_MS   12000 /* for the whole measurement */
#define CONNECT_MS 6000

struct links {
    uv_loop_t *loop;
    const struct join *join;
    struct listener *listener;
    struct conn *peer; /* connection of the one probe that asks */
    bool is_asking;
    struct conn *conn;   /* on which this probe asks; or NULL */
    struct gauge *gauge; /* of that connection; NULL: it has not begun */
    uv_timer_t limit;
    char own[CONN_CAP_HOST]; /* own address on the last connection, or "" */
    bool closing;
};

/* ---- words of a question ------------------------------------------------- */

/* "ADDRESS PORT plain|tls|insecure" */
static int
parse(const char *args, char host[64], uint16_t *port, struct io_security *how,
      struct err *err)
{
    char word[16], number[8];
    uint64_t n;

    if (sscanf(args, "%63s %7s %15s", host, number, word) != 3 ||
        !str_u64(number, &n) || n > UINT16_MAX)
        return err_set(err, ERR_PROTO, "malformed question \"%s\"", args);
    *port = (uint16_t)n;
    *how = (struct io_security){.tls = strcmp(word, "tls") == 0,
                                .insecure = strcmp(word, "insecure") == 0};
    return 0;
}

/* Closes a connection without calling its handlers. */
static void
forget(struct conn *c)
{
    static const struct conn_handlers none = {.on_closed = NULL};

    conn_set_handlers(c, &none, NULL);
    conn_close(c, false);
}

/* ---- the side that answers ----------------------------------------------- */

static int
on_asked(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    const char *peer = conn_get_peer(c);

    (void)ctx, (void)bulk;
    if (h->type == MSG_GAUGE)
        return gauge_answer(c, h, body, err);
    if (h->type != MSG_BEAT)
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    return conn_send(c, MSG_BEAT, peer, strlen(peer), NULL, 0, NULL, NULL, err);
}

static void
on_peer_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct links *l = ctx;

    (void)c;
    (void)why;
    l->peer = NULL;
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    static const struct conn_handlers h = {.on_frame = on_asked,
                                           .on_closed = on_peer_closed};
    struct links *l = ctx;

    (void)hello;
    if (l->peer) /* its probe may have gone without closing it */
        return err_set(err, ERR_SYS, "another link is being measured");
    l->peer = c;
    conn_set_handlers(c, &h, l);
    return 0;
}

static void
stop_listening(struct links *l)
{
    if (l->listener)
        listener_close(l->listener);
    l->listener = NULL;
    if (l->peer)
        forget(l->peer);
    l->peer = NULL;
}

void
links_listen(struct links *l, const char *args)
{
    static const struct listener_handlers h = {.on_peer = on_peer};
    struct err err = ERR_INIT;
    struct io_security how = {.tls = false};
    uint16_t port = 0;
    char host[64];

    stop_listening(l);
    if (parse(args, host, &port, &how, &err) == 0)
        l->listener = listener_new(l->loop, listener_choose_host(host, l->own),
                                   port, l->join->key, how, &h, l, &err);
    if (!l->listener) {
        probe_failed("listen", &err);
        return;
    }
    probe_print("port", "%u", listener_get_port(l->listener));
    probe_done("listen");
}

/* ---- the side that asks -------------------------------------------------- */

static void
finish(struct links *l, const struct err *why)
{
    if (!l->is_asking)
        return;
    l->is_asking = false;
    uv_timer_stop(&l->limit);
    if (l->conn)
        forget(l->conn);
    l->conn = NULL;
    mem_free(l->gauge);
    l->gauge = NULL;
    if (l->closing)
        return;
    if (why)
        probe_failed("link", why);
    else
        probe_done("link");
}

static int
on_answer(void *ctx, struct conn *c, const struct frame_head *h,
          const void *body, void *bulk, struct err *err)
{
    struct links *l = ctx;
    const struct gauge_result *r;

    (void)bulk;
    if (h->type != (l->gauge ? MSG_ECHO : MSG_BEAT))
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (!l->gauge) {
        probe_print("seen_as", "%.*s", (int)h->body_len, (const char *)body);
        l->gauge = gauge_start(c, MAX_BYTES, MAX_BYTES);
        return 0;
    }
    if (gauge_on_echo(l->gauge, h, err) != 0)
        return -1;
    r = gauge_get_result(l->gauge);
    if (!r)
        return 0;
    probe_print("rtt_s", "%.9f", r->median_round_trip);
    probe_print("rtt_min_s", "%.9f", 2 * r->path.latency);
    probe_print("up_bytes_per_s", "%.0f", r->out_rate);
    probe_print("down_bytes_per_s", "%.0f", r->in_rate);
    finish(l, NULL);
    return 0;
}

static void
on_lost(void *ctx, struct conn *c, const struct err *why)
{
    struct links *l = ctx;
    struct err e = ERR_INIT;

    if (l->conn != c)
        return;
    l->conn = NULL;
    err_set(&e, why->code ? why->code : ERR_SYS, "%s",
            why->code ? why->text : "the connection was closed");
    finish(l, &e);
}

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    static const struct conn_handlers h = {.on_frame = on_answer,
                                           .on_closed = on_lost};
    struct links *l = ctx;

    if (!c) {
        finish(l, why);
        return;
    }
    if (!l->is_asking || l->conn || l->closing) { /* too late */
        conn_close(c, false);
        return;
    }
    conn_get_own_host(c, l->own);
    l->conn = c;
    conn_set_handlers(c, &h, l);
    if (conn_send_type(c, MSG_BEAT) != 0)
        conn_close(c, false); /* on_lost follows */
}

static void
on_limit(uv_timer_t *t)
{
    struct err err = ERR_INIT;

    err_set(&err, ERR_SYS, "not done within %d s", LIMIT_MS / 1000);
    finish(t->data, &err);
}

void
links_connect(struct links *l, const char *args)
{
    struct conn_request to = {
        .key = l->join->key, .rank = l->join->rank, .timeout_ms = CONNECT_MS};
    struct err err = ERR_INIT;
    char host[64];

    if (l->is_asking) {
        err_set(&err, ERR_SYS, "another link is being measured");
        probe_failed("link", &err);
        return;
    }
    l->is_asking = true;
    uv_timer_start(&l->limit, on_limit, LIMIT_MS, 0);
    to.host = host;
    if (parse(args, host, &to.port, &to.how, &err) != 0 ||
        conn_connect(l->loop, &to, on_connected, l, &err) != 0)
        finish(l, &err);
}

/* ---- reachability -------------------------------------------------------- */

struct reaching {
    struct links *links;
    char name[16]; /* "reach:K" */
};

static void
on_reached(void *ctx, struct conn *c, const struct err *why)
{
    struct reaching *r = ctx;

    if (c) {
        conn_get_own_host(c, r->links->own);
        forget(c);
    }
    if (!r->links->closing && c)
        probe_done(r->name);
    else if (!r->links->closing)
        probe_failed(r->name, why);
    mem_free(r);
}

void
links_reach(struct links *l, const char *args)
{
    struct conn_request to = {
        .key = l->join->key, .rank = l->join->rank, .timeout_ms = CONNECT_MS};
    struct reaching *r = mem_alloc(1, sizeof *r);
    size_t n = strcspn(args, " ");
    struct err err = ERR_INIT;
    char host[64];

    if (!r) {
        err_nomem(&err);
        probe_failed("reach", &err);
        return;
    }
    r->links = l;
    (void)str_printf(r->name, sizeof r->name, "reach:%.*s",
                     (int)(n < 8 ? n : 8), args);
    to.host = host;
    if (parse(args + n, host, &to.port, &to.how, &err) != 0 ||
        conn_connect(l->loop, &to, on_reached, r, &err) != 0) {
        probe_failed(r->name, &err);
        mem_free(r);
    }
}

/* ---- start and end ------------------------------------------------------- */

struct links *
links_new(uv_loop_t *loop, const struct join *j, struct err *err)
{
    struct links *l = mem_alloc(1, sizeof *l);

    if (!l) {
        err_nomem(err);
        return NULL;
    }
    l->loop = loop;
    l->join = j;
    l->limit.data = l;
    uv_timer_init(loop, &l->limit);
    return l;
}

void
links_close(struct links *l)
{
    if (!l || l->closing)
        return;
    l->closing = true;
    stop_listening(l);
    finish(l, NULL);
    uv_close((uv_handle_t *)&l->limit, NULL);
}

void
links_free(struct links *l)
{
    mem_free(l);
}
