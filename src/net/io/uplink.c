/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/uplink.h"

#include "base/clock.h"
#include "net/io/conn_priv.h"
#include "net/wire/join.h"

#include <unistd.h>

#define BEAT_MS          1000
#define LATE_NS          (2 * NS_PER_S) /* between beats: it did not run */
#define CONNECT_LIMIT_MS 20000
#define RETRY_MS         250 /* after a lost connection; doubles */
#define MAX_RETRY_MS     1000
#define ABSENCE_NS       (JOIN_ABSENCE_S * NS_PER_S) /* no more retries */
#define SUSPECT_NS       (3 * NS_PER_S) /* of silence, after a new address */
#define ORPHANED         ERR_SYS        /* exit status when stdin ends */

/* ---- the end ------------------------------------------------------------- */

void
uplink_end(struct uplink *u, const struct err *why)
{
    if (why && why->code != ERR_OK && u->err.code == ERR_OK)
        u->err = *why;
    if (u->ending)
        return;
    u->ending = true;
    uv_close((uv_handle_t *)&u->beat, NULL);
    uv_close((uv_handle_t *)&u->retry, NULL);
    uv_close((uv_handle_t *)&u->orphan, NULL);
    u->h->on_end(u->ctx);
    if (u->conn)
        conn_close(u->conn, true);
}

void
uplink_fail(struct uplink *u, const struct err *why)
{
    if (u->conn && !u->ending)
        conn_send_error(u->conn, why);
    uplink_end(u, why);
}

/* ---- connections --------------------------------------------------------- */

static void on_retry(uv_timer_t *t);

static void
stop_waiting(struct uplink *u, const struct err *why)
{
    u->has_given_up = true;
    uv_timer_stop(&u->retry);
    if (!u->h->on_give_up || !u->h->on_give_up(u->ctx, why))
        uplink_end(u, why);
}

void
uplink_give_up(struct uplink *u, const struct err *why)
{
    if (u->has_given_up || u->ending)
        return;
    if (!u->conn) {
        stop_waiting(u, why);
        return;
    }
    u->has_given_up = true;
    conn_fail(u->conn, why);
}

/* The connection is lost, or could not be made again. */
static void
lose(struct uplink *u, const struct err *why)
{
    int64_t now = clock_now_ns();

    if (u->lost_ns == 0) {
        u->lost_ns = now;
        u->retry_ms = RETRY_MS;
    }
    if (!u->h->returns || u->refused) {
        uplink_end(u, why);
        return;
    }
    if (u->has_given_up || now - u->lost_ns > clock_limit(ABSENCE_NS)) {
        stop_waiting(u, why);
        return;
    }
    uv_timer_start(&u->retry, on_retry, u->retry_ms, 0);
    u->retry_ms =
        u->retry_ms * 2 < MAX_RETRY_MS ? u->retry_ms * 2 : MAX_RETRY_MS;
}

void
uplink_on_closed(struct uplink *u, const struct err *why)
{
    struct err e = *why;

    u->conn = NULL;
    if (u->ending)
        return;
    if (u->h->on_lost)
        u->h->on_lost(u->ctx);
    if (e.code == ERR_OK)
        err_set(&e, ERR_SYS, "the coordinator closed the connection");
    lose(u, &e);
}

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    struct uplink *u = ctx;

    if (u->ending || u->has_given_up) {
        if (c)
            conn_close(c, false);
    } else if (c) {
        u->conn = c;
        u->joined = true;
        u->excused_ns = clock_now_ns();
        conn_set_handlers(c, u->h->frames, u->ctx);
        if (u->h->on_connected)
            u->h->on_connected(u->ctx);
    } else if (u->joined) {
        lose(u, why);
    } else {
        uplink_end(u, why);
    }
}

static void
connect_by(struct uplink *u, bool is_tunnel, int64_t answer_ms,
           connect_fn *then)
{
    const struct join *j = u->join;
    bool tls = is_tunnel ? j->tunnel_tls : j->tls;
    /* The coordinator has warned about a run without TLS. */
    struct conn_request to = {.host = is_tunnel ? JOIN_TUNNEL_ADDRESS : j->host,
                              .port = is_tunnel ? j->tunnel_port : j->port,
                              .how = {.tls = tls, .insecure = !tls},
                              .key = j->key,
                              .is_own_key = j->is_joiner,
                              .rank = j->rank,
                              .life = j->life,
                              .timeout_ms = CONNECT_LIMIT_MS,
                              .answer_ms = answer_ms};
    struct err err = ERR_INIT;

    /* There is no second try yet, and the kernel accepts connections to a
     * coordinator that is stopped. */
    if (!u->joined)
        to.welcome_ms = JOIN_ABSENCE_S * 1000;
    u->tried_ns = clock_now_ns();
    if (conn_connect(&u->loop, &to, then, u, &err) != 0)
        then(u, NULL, &err); /* no route at the moment */
}

/* The coordinator may have another address by now, which only ssh knows.  But a
 * try that has taken longer has got an answer, so the address is still good. */
static void
on_direct_try(void *ctx, struct conn *c, const struct err *why)
{
    struct uplink *u = ctx;

    if (c || u->ending ||
        clock_now_ns() - u->tried_ns > 2 * JOIN_DIRECT_S * NS_PER_S)
        on_connected(u, c, why);
    else
        connect_by(u, true, 0, on_connected);
}

static void
try_to_connect(struct uplink *u)
{
    enum join_tunnel tunnel = u->join->tunnel;

    if (u->joined && tunnel == JOIN_SPARE_TUNNEL)
        connect_by(u, false, JOIN_DIRECT_S * 1000, on_direct_try);
    else
        connect_by(u, tunnel == JOIN_ONLY_TUNNEL,
                   u->joined ? CONN_ANSWER_AGAIN_MS : 0, on_connected);
}

static void
on_retry(uv_timer_t *t)
{
    try_to_connect(t->data);
}

void
uplink_settle(struct uplink *u)
{
    u->lost_ns = 0;
}

int
uplink_on_error(struct uplink *u, const void *body, size_t n, struct err *err)
{
    struct msg_error e;

    if (msg_get_error(&e, body, n, err) != 0)
        return -1;
    u->refused = true;
    return err_set(err, (enum err_code)e.code, "coordinator: %s", e.text);
}

/* ---- heartbeats ---------------------------------------------------------- */

/* Closes the connection when the coordinator is silent for too long, even if
 * the network reports no error. */
static void
check_coordinator(struct uplink *u, int64_t now, int64_t limit)
{
    int64_t heard = conn_get_last_heard(u->conn);
    struct err err = ERR_INIT;

    if (heard < u->excused_ns)
        heard = u->excused_ns;
    if (now - heard <= limit)
        return;
    err_set(&err, ERR_SYS, "no sign of life from the coordinator for %.0f s",
            (double)(now - heard) / (double)NS_PER_S);
    conn_fail(u->conn, &err);
}

static void
on_beat(uv_timer_t *t)
{
    struct uplink *u = t->data;
    int64_t now = clock_now_ns(), limit;

    if (u->beat_ns && now - u->beat_ns > LATE_NS)
        u->excused_ns = now;
    u->beat_ns = now;
    limit = u->h->on_beat(u->ctx, now);
    if (!u->conn || conn_is_closing(u->conn))
        return;
    conn_beat(u->conn);
    check_coordinator(u, now, limit);
}

/* After the first message, a byte on stdin says that the coordinator has
 * another address.  The end of stdin is that of the process that started this
 * one; this process then waits for no other thread. */
static void
on_stdin(uv_poll_t *p, int status, int events)
{
    struct uplink *u = p->data;
    char c;

    (void)events;
    if (status != 0 || read(STDIN_FILENO, &c, 1) <= 0)
        _exit(ORPHANED);
    if (u->conn && !conn_is_closing(u->conn))
        check_coordinator(u, clock_now_ns(), SUSPECT_NS);
}

/* ---- the loop ------------------------------------------------------------ */

int
uplink_open(struct uplink *u, const struct join *join,
            const struct uplink_handlers *h, void *ctx, struct err *err)
{
    int rc;

    *u = (struct uplink){.h = h, .ctx = ctx, .join = join};
    if (uv_loop_init(&u->loop) != 0)
        return err_set(err, ERR_SYS, "no event loop");
    rc = uv_poll_init(&u->loop, &u->orphan, STDIN_FILENO);
    if (rc < 0) { /* a file does not show when its writer ends */
        uv_loop_close(&u->loop);
        return err_set(err, ERR_SYS, "stdin: expected a pipe: %s",
                       uv_strerror(rc));
    }
    u->beat.data = u->retry.data = u->orphan.data = u;
    uv_timer_init(&u->loop, &u->beat);
    uv_timer_init(&u->loop, &u->retry);
    uv_timer_start(&u->beat, on_beat, BEAT_MS, BEAT_MS);
    uv_poll_start(&u->orphan, UV_READABLE, on_stdin);
    try_to_connect(u);
    return 0;
}

int
uplink_run(struct uplink *u, struct err *err)
{
    while (!u->ending || u->conn)
        uv_run(&u->loop, UV_RUN_ONCE);
    return u->err.code == ERR_OK ? 0
                                 : err_set(err, u->err.code, "%s", u->err.text);
}

void
uplink_release(struct uplink *u)
{
    uv_run(&u->loop, UV_RUN_DEFAULT);
    uv_loop_close(&u->loop);
}
