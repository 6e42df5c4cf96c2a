/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's side of the handshake: CHALLENGE, HELLO, WELCOME.
 *
 * An unauthenticated peer costs little: one of max_pending places, auth_ms of
 * time, one small message (and with TLS a handshake, 1 KiB in all).  When all
 * places are taken, new connections wait in the kernel's queue.  While any
 * wait, peers lose their place after a shorter time, the grace: first the
 * oldest peer of the address that has most places.  The grace is grace_ms, and
 * less when the queue is long, so that every connection in it gets a place
 * within little more than 2 * grace_ms: a flood can delay a worker, but not
 * keep it out.  A worker's handshake takes a round trip or two.  A worker that
 * is too slow for the grace connects again; it has more time when the others
 * come from another address. */
#include "net/io/conn.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "net/io/addr.h"
#include "net/io/admission.h"
#include "net/io/auth.h"
#include "net/io/conn_priv.h"
#include "net/io/loop.h"
#include "net/wire/msg_servers.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRY_MS  100 /* after running out of memory */
#define NS_PER_MS (NS_PER_S / 1000)

/* An unauthenticated peer. */
struct pending {
    struct listener *l;
    struct conn *c;
    struct auth_talk talk;
    uint8_t key[AUTH_KEY_BYTES]; /* that its HELLO must prove */
    int64_t start_ns;
    uint64_t source;             /* number of its address (admission_source) */
    struct pending *prev, *next; /* oldest first */
};

static_assert(AUTH_KEY_BYTES == IO_KEY_BYTES, "one key");

struct listener {
    uv_tcp_t tcp;
    uv_timer_t timer;
    int n_handles; /* not yet closed */
    bool closing;
    bool due;                    /* the timer has fired once */
    bool waiting;                /* libuv holds a connection to be accepted */
    struct pending *head, *tail; /* peers that may still authenticate */
    uint32_t n_pending;          /* these, and those whose conn is closing */
    struct listener_limits limits;
    struct admission admission;
    uint8_t key[AUTH_KEY_BYTES];
    struct tls_ctx *tls; /* NULL: frames are plain */
    const struct listener_handlers *handlers;
    void *ctx;
};

static void admit(struct listener *l);
static void set_timer(struct listener *l);

/* ---- unauthenticated peers ----------------------------------------------- */

static void
unlink_pending(struct pending *p)
{
    struct listener *l = p->l;

    if (p->prev)
        p->prev->next = p->next;
    else if (l->head == p)
        l->head = p->next;
    else
        return; /* not in the list */
    if (p->next)
        p->next->prev = p->prev;
    else
        l->tail = p->prev;
    p->prev = p->next = NULL;
}

static void
free_if_closed(struct listener *l)
{
    if (l->n_handles || l->n_pending)
        return;
    auth_wipe(l->key, sizeof l->key);
    tls_ctx_free(l->tls);
    mem_free(l);
}

/* Gives the place to the next connection. */
static void
end_pending(struct pending *p)
{
    struct listener *l = p->l;

    unlink_pending(p);
    auth_wipe(p->key, sizeof p->key);
    mem_free(p);
    l->n_pending--;
    if (l->closing) {
        free_if_closed(l);
        return;
    }
    admit(l);
    set_timer(l);
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx;
    (void)c;
    (void)body;
    (void)bulk;
    if (h->type != MSG_HELLO)
        return err_set(err, ERR_PROTO, "%s before HELLO", msg_name(h->type));
    return 0;
}

/* The key of a worker is derived from that of the listener.  A parameter server
 * has no key of its own, and the caller knows those of all others. */
static bool
find_key(void *arg, struct auth_holder of, uint8_t key[AUTH_KEY_BYTES])
{
    const struct listener *l = arg;

    if (of.rank < WIRE_SERVER_RANK)
        return auth_derive_own(l->key, of, key, NULL) == 0;
    return !l->closing && l->handlers->find_key &&
           l->handlers->find_key(l->ctx, of.rank, of.life, key);
}

/* Sets p->key to the key that the peer has to prove. */
static int
choose_key(struct pending *p, const struct msg_hello *hello, struct err *err)
{
    const struct auth_holder *holder =
        p->l->tls ? tls_get_holder(conn_get_tls(p->c)) : NULL;

    if (!holder) {
        memcpy(p->key, p->l->key, sizeof p->key);
        return 0;
    }
    if (holder->rank != hello->rank || holder->life != hello->life ||
        !find_key(p->l, *holder, p->key))
        return err_set(err, ERR_PROTO, "its key is not that of rank %u",
                       (unsigned)hello->rank);
    return 0;
}

static int
check_hello(struct pending *p, const struct msg_hello *hello, struct err *err)
{
    uint8_t proof[WIRE_PROOF_BYTES];

    p->talk.rank = hello->rank;
    p->talk.life = hello->life;
    memcpy(p->talk.hello, hello->nonce, sizeof p->talk.hello);
    if (choose_key(p, hello, err) < 0 ||
        auth_prove_hello(p->key, &p->talk, proof, err) < 0)
        return -1;
    if (!auth_is_equal(proof, hello->proof))
        return err_set(err, ERR_PROTO,
                       "wrong proof: another run's key, or "
                       "an intruder");
    return 0;
}

static int
send_welcome(struct pending *p, struct err *err)
{
    struct msg_welcome m;
    struct buf b = BUF_INIT(WIRE_MAX_HELLO);
    int rc;

    if (auth_prove_welcome(p->key, &p->talk, m.proof, err) < 0)
        return -1;
    msg_put_welcome(&b, &m);
    rc = conn_send_body(p->c, MSG_WELCOME, &b, err);
    buf_release(&b);
    return rc;
}

/* HELLO: from here on the peer is authenticated, and the conn belongs to the
 * caller if it sets handlers. */
static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct pending *p = ctx;
    const struct listener_handlers *call = p->l->handlers;
    void *call_ctx = p->l->ctx;
    struct msg_hello hello;

    (void)bulk;
    if (msg_get_hello(&hello, body, h->body_len, err) < 0 ||
        check_hello(p, &hello, err) < 0 || send_welcome(p, err) < 0)
        return -1;
    conn_set_handlers(c, NULL, NULL);
    conn_set_trusted(c);
    end_pending(p);
    if (call->on_peer(call_ctx, c, &hello, err) < 0) {
        conn_set_handlers(c, NULL, NULL);
        return err_set(err, ERR_FAIL, "worker %u is refused",
                       (unsigned)hello.rank);
    }
    if (!conn_is_taken(c))
        return err_set(err, ERR_BUG, "no callback takes worker %u",
                       (unsigned)hello.rank);
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct pending *p = ctx;
    struct listener *l = p->l;
    struct err e = *why;

    if (!conn_has_greeted(c) && conn_get_received(c))
        err_set(&e, ERR_PROTO, "closed in the middle of the TLS handshake");
    err_set(&e, ERR_PROTO, "closed before HELLO");
    if (!l->closing && l->handlers->on_refused)
        l->handlers->on_refused(l->ctx, conn_get_peer(c), &e);
    end_pending(p);
}

static const struct conn_handlers pending_handlers = {on_body, on_frame,
                                                      on_closed};

/* ---- admission ----------------------------------------------------------- */

static int
send_challenge(struct pending *p, struct err *err)
{
    struct msg_challenge m;
    struct buf b = BUF_INIT(WIRE_MAX_HELLO);
    int rc;

    if (rng_secret(p->talk.challenge, sizeof p->talk.challenge) < 0)
        return err_set(err, ERR_SYS, "no random numbers");
    memcpy(m.nonce, p->talk.challenge, sizeof m.nonce);
    msg_put_challenge(&b, &m);
    rc = conn_send_body(p->c, MSG_CHALLENGE, &b, err);
    buf_release(&b);
    return rc;
}

static void
add_pending(struct listener *l, struct pending *p)
{
    p->l = l;
    p->start_ns = clock_now_ns();
    p->prev = l->tail;
    if (l->tail)
        l->tail->next = p;
    else
        l->head = p;
    l->tail = p;
    l->n_pending++;
}

/* Accepts the waiting connection, if there is a place and memory. */
static void
admit(struct listener *l)
{
    struct pending *p;
    struct err e = ERR_INIT;
    int rc;

    if (!l->waiting || l->n_pending >= l->limits.max_pending)
        return;
    p = mem_alloc(1, sizeof *p);
    if (p)
        p->c = conn_new(l->tcp.loop, &e);
    if (!p || !p->c) {
        mem_free(p);
        return; /* set_timer() makes it try again */
    }
    l->waiting = false;
    add_pending(l, p);
    conn_set_handlers(p->c, &pending_handlers, p);
    rc = uv_accept((uv_stream_t *)&l->tcp, (uv_stream_t *)conn_get_tcp(p->c));
    if (rc < 0)
        err_set(&e, ERR_SYS, "accept: %s", uv_strerror(rc));
    else
        p->source = admission_source(conn_get_tcp(p->c));
    if (rc == 0 && (!l->tls || conn_set_tls(p->c, l->tls, &e) == 0))
        (void)(conn_start(p->c, &e) == 0 && send_challenge(p, &e));
    if (e.code)
        conn_fail(p->c, &e);
}

static void
evict(struct pending *p, const char *why, int64_t ms)
{
    struct err e = ERR_INIT;

    err_set(&e, ERR_PROTO, "%s %.1f s", why, (double)ms / 1000);
    unlink_pending(p);
    conn_fail(p->c, &e);
}

/* ---- eviction ------------------------------------------------------------ */

static bool
is_full(const struct listener *l)
{
    return l->waiting && l->n_pending >= l->limits.max_pending;
}

/* Returns the oldest peer of the address that has most of the places, so that a
 * flood from one address takes places from itself. */
static struct pending *
find_next_to_evict(const struct listener *l)
{
    struct pending *found = NULL;
    uint32_t most = 0;

    for (struct pending *p = l->head; p; p = p->next) {
        uint32_t n = 0;

        for (const struct pending *q = p; q; q = q->next)
            n += q->source == p->source;
        if (n > most) {
            most = n;
            found = p;
        }
    }
    return found;
}

/* Closes as many peers as connections wait, if their grace is over. */
static void
evict_waiting(struct listener *l, int64_t now)
{
    struct pending *p;
    uint32_t n;
    int64_t ms;

    if (!is_full(l))
        return;
    n = admission_waiting(&l->tcp);
    ms = admission_grace(&l->admission, &l->limits, n);
    for (; n && (p = find_next_to_evict(l)) &&
           now - p->start_ns >= ms * NS_PER_MS;
         n--)
        evict(p, "others wait, and no valid HELLO within", ms);
}

static void
on_timer(uv_timer_t *timer)
{
    struct listener *l = timer->data;
    const struct listener_limits *lim = &l->limits;
    int64_t now = clock_now_ns();

    if (!l->due) {
        /* If this process was busy, a HELLO may have arrived meanwhile: one
         * turn of the loop reads it. */
        l->due = true;
        uv_timer_start(&l->timer, on_timer, 1, 0);
        return;
    }
    l->due = false;
    while (l->head && now - l->head->start_ns >= lim->auth_ms * NS_PER_MS)
        evict(l->head, "no valid HELLO within", lim->auth_ms);
    evict_waiting(l, now);
    admit(l);
    set_timer(l);
}

static int64_t
left_ms(const struct pending *p, int64_t ms)
{
    return ms - (clock_now_ns() - p->start_ns) / NS_PER_MS;
}

/* Sets the timer to the next moment at which a decision is due. */
static void
set_timer(struct listener *l)
{
    bool full = l->n_pending >= l->limits.max_pending;
    int64_t ms = l->limits.auth_ms;

    if (l->closing)
        return;
    if (!l->head && (full || !l->waiting)) {
        /* There is no peer, or the closing ones call end_pending. */
        uv_timer_stop(&l->timer);
        return;
    }
    if (l->head)
        ms = left_ms(l->head, ms);
    if (l->head && is_full(l)) {
        uint32_t n = admission_waiting(&l->tcp);
        int64_t grace = admission_grace(&l->admission, &l->limits, n);
        int64_t left = left_ms(find_next_to_evict(l), grace);

        ms = left < ms ? left : ms;
    }
    if (l->waiting && !full && ms > RETRY_MS)
        ms = RETRY_MS;
    if (ms > 0)
        l->due = false;
    loop_start_timer(&l->timer, on_timer, ms > 0 ? ms + 1 : 1);
}

static void
on_connection(uv_stream_t *stream, int status)
{
    struct listener *l = stream->data;
    struct err e = ERR_INIT;

    if (status < 0) {
        err_set(&e, ERR_SYS, "accept: %s", uv_strerror(status));
        if (l->handlers->on_refused)
            l->handlers->on_refused(l->ctx, "?", &e);
        return;
    }
    /* libuv holds this connection and accepts no other until uv_accept. */
    l->waiting = true;
    admit(l);
    set_timer(l);
}

/* ---- start and end ------------------------------------------------------- */

static void
on_handle_closed(uv_handle_t *handle)
{
    struct listener *l = handle->data;

    l->n_handles--;
    free_if_closed(l);
}

void
listener_close(struct listener *l)
{
    if (!l || l->closing)
        return;
    l->closing = true;
    uv_close((uv_handle_t *)&l->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&l->timer, on_handle_closed);
    for (struct pending *p = l->head; p; p = p->next)
        conn_close(p->c, false);
}

/* Returns whether this machine has the address: then it can be bound. */
static bool
is_own(const char *host)
{
    struct sockaddr_storage a;
    bool bound;
    int fd;

    if (!addr_parse(&a, host, 0))
        return false;
    fd = socket(a.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bound = fd >= 0 && bind(fd, (struct sockaddr *)&a, sizeof a) == 0;
    if (fd >= 0)
        close(fd);
    return bound;
}

const char *
listener_choose_host(const char *host, const char *own)
{
    return !*own || is_own(host) ? host : own;
}

struct listener *
listener_new(uv_loop_t *loop, const char *host, uint16_t port,
             const uint8_t key[IO_KEY_BYTES], struct io_security how,
             const struct listener_handlers *h, void *ctx, struct err *err)
{
    struct sockaddr_storage a;
    struct listener *l;
    int rc;

    if (!addr_parse(&a, host, port)) {
        err_set(err, ERR_CONFIG,
                "address \"%s\": expected a numeric address to listen on",
                host);
        return NULL;
    }
    if (addr_check(&a, how, err) < 0)
        return NULL;
    l = mem_alloc(1, sizeof *l);
    if (!l) {
        err_nomem(err);
        return NULL;
    }
    uv_tcp_init(loop, &l->tcp);
    uv_timer_init(loop, &l->timer);
    l->tcp.data = l->timer.data = l;
    l->n_handles = 2;
    l->limits =
        (struct listener_limits){IO_AUTH_LIMIT_MS, IO_GRACE_MS, IO_MAX_PENDING};
    memcpy(l->key, key, sizeof l->key);
    l->handlers = h;
    l->ctx = ctx;
    if (how.tls && !(l->tls = tls_ctx_new(key, true, err))) {
        listener_close(l);
        return NULL;
    }
    if (l->tls)
        tls_ctx_accept_holders(l->tls, find_key, l);
    rc = uv_tcp_bind(&l->tcp, (const struct sockaddr *)&a, 0);
    if (!rc)
        rc = uv_listen((uv_stream_t *)&l->tcp, SOMAXCONN, on_connection);
    if (rc < 0) {
        err_set(err, ERR_SYS, "listen on %s port %u: %s", host, (unsigned)port,
                uv_strerror(rc));
        listener_close(l);
        return NULL;
    }
    return l;
}

uint16_t
listener_get_port(const struct listener *l)
{
    struct sockaddr_storage a;
    int n = sizeof a;

    if (uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&a, &n) < 0)
        return 0;
    return addr_port(&a);
}

void
listener_set_limits(struct listener *l, const struct listener_limits *to)
{
    l->limits = *to;
    set_timer(l);
}
