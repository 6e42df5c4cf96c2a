/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of io/conn.h that the coordinator calls.  Because they are
 * defined here, the linker takes none of the real ones from the library. */
#include "rig.h"

#include <string.h>

#define LATENCY_NS (3 * MS)

struct conn {
    struct process *peer;
    const struct conn_handlers *h;
    void *ctx;
    bool is_closing;
    int64_t broken_ns; /* 0: it works */
    struct direction {
        int64_t last_ns; /* when its last event is due */
        uint64_t n_bytes;
    } up, down;
};

struct flying {
    struct conn *c;
    struct frame_head h;
    const void *body, *bulk;
    void *place; /* that the coordinator has given for the bulk */
    conn_sent_fn *done;
    void *ctx;
    uint64_t occasion;
};

static struct listener {
    const struct listener_handlers *h; /* NULL: it is closed */
    void *ctx;
} listener;

static void
enqueue(struct direction *d, void (*fn)(void *), void *ctx)
{
    int64_t at_ns = rig.now_ns + rig_draw(LATENCY_NS);

    d->last_ns = at_ns > d->last_ns ? at_ns : d->last_ns + rig_draw(MS);
    rig_after(d->last_ns - rig.now_ns, fn, ctx);
}

static const void *
copy(const void *p, size_t n)
{
    return n > 0 ? memcpy(rig_alloc(n), p, n) : "";
}

static struct flying *
make_frame(struct conn *c, uint16_t type, const void *body, size_t n_body,
           const void *bulk, size_t n_bulk)
{
    struct flying *f = rig_alloc(sizeof *f);

    *f = (struct flying){
        .c = c,
        .h = {.type = type, .body_len = (uint32_t)n_body, .bulk_len = n_bulk},
        .body = copy(body, n_body),
        .bulk = bulk};
    return f;
}

static void
trace(const struct flying *f, const char *direction)
{
    rig.outcome.trace = rng_hash(rig.outcome.trace, (uint64_t)rig.now_ns,
                                 wire_hash(f->body, f->h.body_len));
    log_debug(rig.co->c.log, "net", "%s %s %u", msg_name(f->h.type), direction,
              f->c->peer->rank);
}

static bool
carries(const struct conn *c)
{
    return !c->is_closing && !c->broken_ns;
}

/* ---- the worker's end ---------------------------------------------------- */

struct conn *
net_connect(struct process *p)
{
    struct msg_hello hello = {.rank = p->rank, .life = p->life, .host = "host"};
    struct conn *c = rig_alloc(sizeof *c);

    c->peer = p;
    return listener.h && listener.h->on_peer(listener.ctx, c, &hello, NULL) == 0
               ? c
               : NULL;
}

static void
deliver_bulk(void *ctx)
{
    const struct flying *f = ctx;
    struct err err = ERR_INIT;

    if (!carries(f->c))
        return;
    if (f->place)
        memcpy(f->place, f->bulk, f->h.bulk_len);
    trace(f, "from");
    must(f->c->h->on_frame(f->c->ctx, f->c, &f->h, f->body, f->place, &err) ==
             0,
         "a frame fails: %s", err.text);
}

static void
deliver_body(void *ctx)
{
    struct flying *f = ctx;
    struct err err = ERR_INIT;

    if (!carries(f->c))
        return;
    if (f->c->h->on_body(f->c->ctx, f->c, &f->h, f->body, &f->place, &err) !=
        0) {
        must(f->c->peer->is_removed, "a frame is refused: %s", err.text);
        conn_close(f->c, false);
    } else if (f->h.bulk_len == 0) {
        deliver_bulk(f);
    }
}

/* A bulk is an event of its own, so a fault can come in the middle of a frame.
 */
void
net_send(struct conn *c, uint16_t type, const struct buf *body,
         const void *bulk, size_t n_bulk)
{
    struct flying *f =
        make_frame(c, type, body->data, body->len, copy(bulk, n_bulk), n_bulk);

    c->up.n_bytes += body->len + n_bulk;
    enqueue(&c->up, deliver_body, f);
    if (n_bulk > 0)
        enqueue(&c->up, deliver_bulk, f);
}

static void
deliver_end(void *ctx)
{
    conn_close(ctx, false);
}

void
net_hang_up(struct conn *c)
{
    enqueue(&c->up, deliver_end, c);
}

void
net_break(struct conn *c)
{
    if (!c->broken_ns)
        c->broken_ns = rig.now_ns;
}

/* ---- the coordinator's end ----------------------------------------------- */

/* A borrowed bulk is read as late as it may be. */
static void
deliver_down(void *ctx)
{
    const struct flying *f = ctx;

    if (carries(f->c) && f->c->peer->agent.conn == f->c) {
        trace(f, "to");
        agent_receive(f->c->peer, &f->h, f->body, f->bulk, f->occasion);
    }
    if (f->done)
        f->done(f->ctx, f->c->is_closing ? -1 : 0);
}

int
conn_send(struct conn *c, uint16_t type, const void *body, size_t body_len,
          const void *bulk, size_t bulk_len, conn_sent_fn *done, void *ctx,
          struct err *err)
{
    struct flying *f;

    if (c->is_closing)
        return err_set(err, ERR_SYS, "the connection is closed");
    f = make_frame(c, type, body, body_len, bulk, bulk_len);
    f->done = done;
    f->ctx = ctx;
    f->occasion = referee_get_occasion();
    c->down.n_bytes += body_len + bulk_len;
    enqueue(&c->down, deliver_down, f);
    return 0;
}

int
conn_send_summed(struct conn *c, uint16_t type, const void *body,
                 size_t body_len, const void *bulk, size_t bulk_len,
                 uint64_t bulk_sum, conn_sent_fn *done, void *ctx,
                 struct err *err)
{
    (void)bulk_sum;
    return conn_send(c, type, body, body_len, bulk, bulk_len, done, ctx, err);
}

int
conn_send_type(struct conn *c, uint16_t type)
{
    return conn_send(c, type, NULL, 0, NULL, 0, NULL, NULL, NULL);
}

int
conn_send_body(struct conn *c, uint16_t type, const struct buf *body,
               struct err *err)
{
    return conn_send(c, type, body->data, body->len, NULL, 0, NULL, NULL, err);
}

void
conn_send_or_close(struct conn *c, uint16_t type, const struct buf *body)
{
    (void)conn_send_body(c, type, body, NULL);
}

void
conn_send_error(struct conn *c, const struct err *why)
{
    must(false, "worker %u gets an error: %s", c->peer->rank, why->text);
}

static void
report_closed(void *ctx)
{
    struct conn *c = ctx;

    if (c->h)
        c->h->on_closed(c->ctx, c, &(struct err)ERR_INIT);
    if (c->peer->agent.conn == c)
        agent_reconnect(c->peer, rig_draw(50 * MS));
}

void
conn_close(struct conn *c, bool flush)
{
    (void)flush;
    if (!c->is_closing)
        enqueue(&c->down, report_closed, c);
    c->is_closing = true;
}

bool
conn_is_closing(const struct conn *c)
{
    return c->is_closing;
}

void
conn_set_handlers(struct conn *c, const struct conn_handlers *h, void *ctx)
{
    c->h = h;
    c->ctx = ctx;
}

/* A connection is heard until it breaks, so heartbeats need no frames. */
int64_t
conn_get_last_heard(const struct conn *c)
{
    return c->broken_ns ? c->broken_ns : rig.now_ns;
}

void
conn_beat(struct conn *c)
{
    (void)c;
}

void
conn_set_limits(struct conn *c, uint32_t max_body, uint64_t max_bulk)
{
    (void)c, (void)max_body, (void)max_bulk;
}

uint64_t
conn_get_received(const struct conn *c)
{
    return c->up.n_bytes;
}

uint64_t
conn_get_sent(const struct conn *c)
{
    return c->down.n_bytes;
}

size_t
conn_get_queued(const struct conn *c)
{
    (void)c;
    return 0;
}

const char *
conn_get_peer(const struct conn *c)
{
    (void)c;
    return "host:1";
}

bool
conn_has_sums(const struct conn *c)
{
    (void)c;
    return false;
}

struct listener *
listener_new(uv_loop_t *loop, const char *host, uint16_t port,
             const uint8_t key[IO_KEY_BYTES], struct io_security how,
             const struct listener_handlers *h, void *ctx, struct err *err)
{
    (void)loop, (void)host, (void)port, (void)key, (void)how, (void)err;
    listener = (struct listener){h, ctx};
    return &listener;
}

uint16_t
listener_get_port(const struct listener *l)
{
    (void)l;
    return 1;
}

void
listener_close(struct listener *l)
{
    l->h = NULL;
}

/* This network has no direct connections, so no worker enters the survey. */
void __wrap_survey_on_attach(struct worker_slot *w);

void
__wrap_survey_on_attach(struct worker_slot *w)
{
    (void)w;
}
