/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of io/conn.h that coordinator and agents call.  Because they
 * are defined here, the linker takes none of the real ones from the library. */
#include "base/str.h"
#include "net/io/conn_wait.h"
#include "rig.h"

#include <string.h>

#define LATENCY_NS       (3 * MS)
#define LAG_NS           (20 * MS)
#define COORDINATOR_PORT 1

/* One end of a connection. */
struct conn {
    struct conn *next, *other;
    struct process *owner; /* NULL: the coordinator */
    const struct conn_handlers *h;
    void *ctx;
    char peer[16];
    bool is_closing;
    bool drops;        /* the frames that it has sent arrive no more */
    int64_t broken_ns; /* 0: it works */
    int64_t last_ns;   /* when the last event that it has sent is due */
    int64_t silent_ns, heard_again_ns; /* see net_silence */
    uint64_t n_sent, occasion;
    struct flying *first, *last; /* the frames that have not had their `done` */
};

struct flying {
    struct flying *next;
    struct conn *from;
    struct frame_head h;
    const void *body, *bulk;
    void *place;   /* that the receiver has given for the bulk */
    bool is_split; /* its bulk is an event of its own */
    conn_sent_fn *done;
    void *ctx;
    uint64_t occasion;
};

struct listener {
    struct listener *next;
    struct process *owner;
    uint16_t port;
    const struct listener_handlers *h; /* NULL: it is closed */
    void *ctx;
};

static unsigned
get_host(const struct process *p)
{
    return p ? p->host : 0;
}

static int
get_rank(const struct conn *c)
{
    return c->owner ? (int)c->owner->rank : -1;
}

static bool
can_reach(const struct process *a, const struct process *b)
{
    return !(a && a->is_hung) && !(b && b->is_hung) &&
           !hosts_are_apart(get_host(a), get_host(b));
}

double
net_get_rate(const struct conn *c)
{
    return hosts_get_rate(get_host(c->owner), get_host(c->other->owner));
}

uint64_t
net_get_occasion(const struct conn *c)
{
    return c->occasion;
}

/* ---- faults -------------------------------------------------------------- */

void
net_break(struct conn *c)
{
    if (!c->broken_ns)
        c->broken_ns = c->other->broken_ns = rig.now_ns;
}

void
net_break_unreachable(void)
{
    for (struct conn *c = rig.conns; c; c = c->next)
        if (!can_reach(c->owner, c->other->owner))
            net_break(c);
}

void
net_stall(struct conn *c, int64_t ns)
{
    if (c->other->last_ns < rig.now_ns + ns)
        c->other->last_ns = rig.now_ns + ns;
}

void
net_silence(struct conn *c, int64_t ns)
{
    net_stall(c, ns);
    c->silent_ns = rig.now_ns;
    c->heard_again_ns = rig.now_ns + ns;
}

/* ---- frames -------------------------------------------------------------- */

static void
enqueue(struct conn *from, void (*fn)(void *), void *ctx)
{
    bool lags = rig.plan->setup->lags && from->owner && from->other->owner;
    int64_t at_ns = rig.now_ns + rig_draw(LATENCY_NS) + lags * LAG_NS;

    from->last_ns =
        at_ns > from->last_ns ? at_ns : from->last_ns + rig_draw(MS);
    rig_after(from->last_ns - rig.now_ns, fn, ctx);
}

static const void *
copy(const void *p, size_t n)
{
    return n > 0 ? memcpy(rig_alloc(n), p, n) : "";
}

static void
trace(const struct flying *f)
{
    rig.outcome.saw[SAW_LOST_SUM] |= f->h.type == MSG_REPEAT &&
                                     f->from->owner &&
                                     f->from->owner->agent.holds_result;
    rig.outcome.trace = rng_hash(
        rig.outcome.trace, (uint64_t)rig.now_ns,
        f->h.type == MSG_BLOB ? f->h.bulk_len /* its number may be random */
                              : wire_hash(f->body, f->h.body_len));
    if (f->h.type == MSG_BLOB)
        rig.outcome.state_bytes[get_host(f->from->owner) +
                                get_host(f->from->other->owner)] +=
            f->h.bulk_len;
    log_debug(rig.co->c.log, "net", "%s from %d to %d", msg_name(f->h.type),
              get_rank(f->from), get_rank(f->from->other));
}

static bool
carries(const struct conn *from)
{
    return !from->drops && !from->broken_ns && !from->other->is_closing;
}

static void
finish_first(struct conn *c)
{
    const struct flying *f = c->first;

    c->first = f->next;
    if (f->done)
        f->done(f->ctx, c->is_closing ? -1 : 0);
}

/* A broken connection keeps its bulks until it is closed. */
static void
deliver_bulk(void *ctx)
{
    const struct flying *f = ctx;
    struct conn *c = f->from->other;
    struct err err = ERR_INIT;

    if (!carries(f->from))
        return;
    must(f->place || f->h.bulk_len == 0, "a bulk has no place");
    if (f->place && f->h.bulk_len > 0)
        memcpy(f->place, f->bulk, f->h.bulk_len);
    trace(f);
    c->occasion = f->occasion;
    must(c->h->on_frame(c->ctx, c, &f->h, f->body, f->place, &err) == 0,
         "%s to %d fails: %s", msg_name(f->h.type), get_rank(c), err.text);
    if (f->from->first == f)
        finish_first(f->from);
}

static void
deliver_body(void *ctx)
{
    struct flying *f = ctx;
    struct conn *c = f->from->other;
    struct err err = ERR_INIT;

    if (!carries(f->from))
        return;
    if (c->h->on_body(c->ctx, c, &f->h, f->body, &f->place, &err) != 0) {
        must(!c->owner && f->from->owner->is_removed, "a frame is refused: %s",
             err.text);
        conn_close(c, false);
    } else if (!f->is_split) {
        deliver_bulk(f);
    }
}

/* A bulk of the coordinator is read as late as it may be.  That of an agent
 * may arrive after its body, so a fault can come in the middle of a frame. */
int
conn_send(struct conn *c, uint16_t type, const void *body, size_t body_len,
          const void *bulk, size_t bulk_len, conn_sent_fn *done, void *ctx,
          struct err *err)
{
    struct flying *f;

    if (c->is_closing)
        return err_set(err, ERR_SYS, "the connection is closed");
    if (c->owner && c->owner->withholds &&
        (type == MSG_PIECES || type == MSG_RECEIPT)) {
        type = MSG_BEAT;
        body_len = bulk_len = 0;
    }
    f = rig_alloc(sizeof *f);
    *f = (struct flying){.from = c,
                         .h = {.type = type,
                               .body_len = (uint32_t)body_len,
                               .bulk_len = bulk_len},
                         .body = copy(body, body_len),
                         .bulk = c->owner ? copy(bulk, bulk_len) : bulk,
                         .done = done,
                         .ctx = ctx,
                         .occasion = referee_get_occasion()};
    *(c->first ? &c->last->next : &c->first) = f;
    c->last = f;
    c->n_sent += body_len + bulk_len;
    if (type == MSG_BLOB && bulk_len > 0 &&
        (rig.plan->setup->far >> get_host(c->other->owner) & 1))
        net_stall(c->other, 4 * NS_PER_S);
    enqueue(c, deliver_body, f);
    f->is_split = bulk_len > 0 && c->owner &&
                  (type != MSG_PIECES || rng_below(&rig.rng, 4) == 0);
    if (f->is_split)
        enqueue(c, deliver_bulk, f);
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
    must(false, "worker %d gets an error: %s", get_rank(c->other), why->text);
}

/* ---- the state of a connection ------------------------------------------- */

static void
report_closed(void *ctx)
{
    struct conn *c = ctx;

    while (c->first)
        finish_first(c);
    if (c->h)
        c->h->on_closed(c->ctx, c, &(struct err)ERR_INIT);
}

static void
deliver_end(void *ctx)
{
    struct conn *c = ctx;

    if (!c->broken_ns)
        conn_close(c, false);
}

/* The kernel may have taken an agent's frames already, and still sends them. */
void
conn_close(struct conn *c, bool flush)
{
    if (c->is_closing)
        return;
    c->is_closing = true;
    c->drops = !c->owner || (!flush && rng_below(&rig.rng, 2));
    rig_after(c->owner ? 0 : rig_draw(LATENCY_NS), report_closed, c);
    if (!c->other->is_closing)
        enqueue(c, deliver_end, c->other);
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
    if (rig.now_ns < c->heard_again_ns)
        return c->silent_ns;
    return c->broken_ns ? c->broken_ns : rig.now_ns;
}

void
conn_beat(struct conn *c)
{
    (void)c;
}

bool
conn_resends_in_vain(const struct conn *c)
{
    (void)c;
    return false;
}

const struct frame_head *
conn_get_slow_frame(const struct conn *c, uint64_t *done)
{
    (void)c;
    *done = 0;
    return NULL;
}

void
conn_tell_wait(struct conn *c, const struct msg_wait *m)
{
    (void)c, (void)m;
}

void
conn_set_limits(struct conn *c, uint32_t max_body, uint64_t max_bulk)
{
    (void)c, (void)max_body, (void)max_bulk;
}

uint64_t
conn_get_received(const struct conn *c)
{
    return c->other->n_sent;
}

uint64_t
conn_get_sent(const struct conn *c)
{
    return c->n_sent;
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
    return c->peer;
}

void
conn_get_own_host(const struct conn *c, char to[CONN_CAP_HOST])
{
    str_printf(to, CONN_CAP_HOST, "%s", hosts_get_name(get_host(c->owner)));
}

bool
conn_has_sums(const struct conn *c)
{
    (void)c;
    return false;
}

/* ---- connecting ---------------------------------------------------------- */

/* The coordinator is the first to listen. */
struct listener *
listener_new(uv_loop_t *loop, const char *host, uint16_t port,
             const uint8_t key[IO_KEY_BYTES], struct io_security how,
             const struct listener_handlers *h, void *ctx, struct err *err)
{
    struct listener *l = rig_alloc(sizeof *l);

    (void)host, (void)port, (void)key, (void)how, (void)err;
    *l = (struct listener){rig.listeners, NULL, COORDINATOR_PORT, h, ctx};
    if (l->next) {
        l->owner = (void *)loop;
        l->port = (uint16_t)(l->next->port + 1);
    }
    return rig.listeners = l;
}

const char *
listener_choose_host(const char *host, const char *own)
{
    (void)own;
    return host;
}

uint16_t
listener_get_port(const struct listener *l)
{
    return l->port;
}

void
listener_close(struct listener *l)
{
    l->h = NULL;
}

static const struct listener *
find_listener(uint16_t port)
{
    const struct listener *l = rig.listeners;

    while (l->port != port)
        l = l->next;
    return l;
}

static struct conn *
make_end(struct process *owner, const struct process *peer)
{
    struct conn *c = rig_alloc(sizeof *c);

    *c = (struct conn){.next = rig.conns, .owner = owner};
    str_printf(c->peer, sizeof c->peer, "%s:1", hosts_get_name(get_host(peer)));
    return rig.conns = c;
}

static struct conn *
connect_to(struct process *p, const struct listener *l)
{
    struct msg_hello hello = {.rank = p->rank, .life = p->life};
    struct conn *c = make_end(p, l->owner);

    str_printf(hello.host, sizeof hello.host, "%s", hosts_get_name(p->host));
    c->other = make_end(l->owner, p);
    c->other->other = c;
    return l->h && l->h->on_peer(l->ctx, c->other, &hello, NULL) == 0 ? c
                                                                      : NULL;
}

struct conn *
net_connect(struct process *p)
{
    return connect_to(p, find_listener(COORDINATOR_PORT));
}

struct dial {
    struct process *from;
    const struct listener *to;
    connect_fn *on_ready;
    void *ctx;
};

static void
end_dial(void *ctx)
{
    const struct dial *d = ctx;
    struct err err = ERR_INIT;
    struct conn *c = NULL;

    if (!d->from->is_dead && can_reach(d->from, d->to->owner))
        c = connect_to(d->from, d->to);
    if (!c)
        err_set(&err, ERR_SYS, "no answer");
    d->on_ready(d->ctx, c, &err);
}

int
conn_connect(uv_loop_t *loop, const struct conn_request *to,
             connect_fn *on_ready, void *ctx, struct err *err)
{
    struct dial *d = rig_alloc(sizeof *d);

    (void)err;
    *d = (struct dial){(void *)loop, find_listener(to->port), on_ready, ctx};
    rig_after(can_reach(d->from, d->to->owner) ? rig_draw(3 * LATENCY_NS)
                                               : to->timeout_ms * MS,
              end_dial, d);
    return 0;
}
