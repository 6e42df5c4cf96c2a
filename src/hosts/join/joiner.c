/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/join/joiner_impl.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "base/rng.h"
#include "hosts/invite/roster.h"
#include "net/io/auth.h"
#include "net/wire/msg_wait.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BEAT_MS 1000
/* Workers that have not ended so long after their stdin are killed. */
#define EXIT_LIMIT_NS ((JOIN_GRACE_S + 2) * NS_PER_S)

void
own_joiner_note(const struct own_joiner *j, const char *fmt, ...)
{
    char line[1024];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    j->c->handlers->on_note(j->c->ctx, line);
}

void
own_joiner_end(struct own_joiner *j, const struct err *why)
{
    if (j->ending_ns)
        return;
    j->ending_ns = clock_now_ns();
    if (why)
        j->err = *why;
    for (uint32_t i = 0; i < j->c->n_seats; i++)
        launcher_close_stdin(j->seat[i].launcher);
}

/* ---- the connection ------------------------------------------------------ */

static void
forget_conn(struct own_joiner *j)
{
    if (j->is_admitted)
        j->lost_ns = clock_now_ns();
    j->conn = NULL;
    j->is_admitted = false;
    mem_free(j->bulk);
    j->bulk = NULL;
}

static void
close_conn(struct own_joiner *j, bool flush)
{
    conn_set_handlers(j->conn, NULL, NULL);
    conn_close(j->conn, flush);
    forget_conn(j);
}

void
own_joiner_lose(struct own_joiner *j, const struct err *why)
{
    close_conn(j, false);
    dial_again(j, why);
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct err e = *why;

    (void)c;
    forget_conn(ctx);
    err_set(&e, ERR_SYS, "the coordinator closed the connection");
    dial_again(ctx, &e);
}

/* ---- frames -------------------------------------------------------------- */

static int
on_admit(struct own_joiner *j, const void *body, size_t n, struct err *err)
{
    char at[ENDPOINT_CAP];
    struct msg_admit m;

    if (msg_get_admit(&m, body, n, err) != 0)
        return -1;
    if (m.session != j->admitted.session)
        own_seats_kill(j);
    own_joiner_note(j, "the run at %s has admitted " ROSTER_JOINER "%u%s",
                    endpoint_format(at, &j->c->invitation->at), m.joiner,
                    j->admitted.joiner ? " again" : "");
    j->admitted = m;
    j->is_admitted = true;
    j->was_refused = false;
    j->pause_ms = 0;
    return 0;
}

static int
on_process(struct own_joiner *j, const struct frame_head *h, const void *body,
           struct err *err)
{
    struct msg_process m;
    struct own_seat *s;
    int r;

    if (msg_get_process(&m, h->type, body, h->body_len, err) != 0)
        return -1;
    if (m.seat >= j->c->n_seats)
        return err_set(err, ERR_PROTO, "%s: there is no seat %u",
                       msg_name(h->type), m.seat);
    s = &j->seat[m.seat];
    if (h->type == MSG_KILL) {
        if (own_seat_get_process(s) == m.number)
            own_seat_kill(s);
        return 0;
    }
    r = own_seat_start(s, m.number, j->bulk, (size_t)h->bulk_len, err);
    auth_wipe(j->bulk, (size_t)h->bulk_len);
    mem_free(j->bulk);
    j->bulk = NULL;
    return r;
}

/* ERR_SYS means that the coordinator may come back, without its workers. */
static int
on_error(struct own_joiner *j, const void *body, size_t n, struct err *err)
{
    struct err why = ERR_INIT;
    struct msg_error m;

    if (msg_get_error(&m, body, n, err) != 0)
        return -1;
    err_set(&why, (enum err_code)m.code, "coordinator: %s", m.text);
    if (why.code != ERR_SYS) {
        own_joiner_end(j, &why);
        return 0;
    }
    own_seats_kill(j);
    own_joiner_lose(j, &why);
    return 0;
}

static int
on_wait(struct own_joiner *j, const void *body, size_t n, struct err *err)
{
    struct msg_wait m;

    if (msg_get_wait(&m, body, n, err) != 0)
        return -1;
    own_joiner_note(j, "coordinator: %.*s", (int)strcspn(m.text, "\n"), m.text);
    return 0;
}

static int
handle(struct own_joiner *j, const struct frame_head *h, const void *body,
       struct err *err)
{
    if (h->type == MSG_ERROR)
        return on_error(j, body, h->body_len, err);
    if (h->type == MSG_ADMIT && !j->is_admitted)
        return on_admit(j, body, h->body_len, err);
    if ((h->type == MSG_START || h->type == MSG_KILL) && j->is_admitted)
        return on_process(j, h, body, err);
    if (h->type == MSG_BEAT && h->body_len > 0)
        return on_wait(j, body, h->body_len, err);
    if (h->type == MSG_STOP) {
        if (!j->ending_ns)
            own_joiner_note(j, "the run has no more work for this joiner");
        own_joiner_end(j, NULL);
    } else if (h->type != MSG_BEAT) {
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    }
    return 0;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct own_joiner *j = ctx;

    (void)c, (void)body;
    if (h->type != MSG_START)
        return 0;
    *bulk = j->bulk = mem_alloc((size_t)h->bulk_len, 1);
    return *bulk ? 0 : err_nomem(err);
}

/* A coordinator that breaks the protocol would do so again. */
static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    (void)c, (void)bulk;
    if (handle(ctx, h, body, err) == 0)
        return 0;
    own_joiner_end(ctx, err);
    return -1;
}

const struct conn_handlers own_joiner_handlers = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};

/* ---- life ---------------------------------------------------------------- */

static void
on_beat(uv_timer_t *t)
{
    struct own_joiner *j = t->data;
    int64_t now = clock_now_ns();

    dial_watch(j, now);
    if (j->ending_ns && now - j->ending_ns > EXIT_LIMIT_NS)
        own_seats_kill(j);
}

/* With STOP the run gives the mini-batches of these workers to others at once.
 */
static void
on_signal(uv_signal_t *h, int signum)
{
    struct own_joiner *j = h->data;

    if (j->is_admitted && !j->ending_ns)
        (void)conn_send_type(j->conn, MSG_STOP);
    j->signum = signum;
    own_joiner_end(j, NULL);
}

static void
open_handles(struct own_joiner *j)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};

    j->beat.data = j->retry.data = j;
    uv_timer_init(&j->loop, &j->beat);
    uv_timer_init(&j->loop, &j->retry);
    uv_timer_start(&j->beat, on_beat, BEAT_MS, BEAT_MS);
    for (size_t i = 0; i < ARRAY_LEN(signals); i++) {
        j->signal[i].data = j;
        uv_signal_init(&j->loop, &j->signal[i]);
        loop_watch_signal(&j->signal[i], on_signal, signals[i]);
    }
}

static void
close_handles(struct own_joiner *j)
{
    if (j->conn)
        close_conn(j, true);
    uv_close((uv_handle_t *)&j->beat, NULL);
    uv_close((uv_handle_t *)&j->retry, NULL);
    for (size_t i = 0; i < ARRAY_LEN(j->signal); i++)
        uv_close((uv_handle_t *)&j->signal[i], NULL);
    if (!j->is_dialling) /* else a signal has come, which need not wait */
        uv_run(&j->loop, UV_RUN_DEFAULT);
}

static bool
has_workers(const struct own_joiner *j)
{
    for (uint32_t i = 0; i < j->c->n_seats; i++)
        if (launcher_get_running(j->seat[i].launcher) > 0)
            return true;
    return false;
}

/* What coordinators send is kept apart from the user's own data, so that they
 * can neither read nor replace that.  A program has no use for the cache. */
static int
choose_cache(const struct joiner_config *c, struct err *err)
{
    char *folder;
    int r;

    if (c->command)
        return 0;
    folder = cache_folder("joined", err);
    if (!folder)
        return -1;
    r = setenv("XDG_CACHE_HOME", folder, true) == 0 ? 0 : err_nomem(err);
    mem_free(folder);
    return r;
}

static int
run(struct own_joiner *j, struct err *err)
{
    if (rng_secret(j->key, sizeof j->key) != 0)
        return err_errno(err, "random numbers for the key");
    for (uint32_t i = 0; i < j->c->n_seats; i++)
        if (own_seat_init(&j->seat[i], j, i, err) != 0)
            return -1;
    open_handles(j);
    j->lost_ns = j->beat_ns = clock_now_ns();
    dial_start(j);
    while (!j->ending_ns || has_workers(j))
        uv_run(&j->loop, UV_RUN_ONCE);
    close_handles(j);
    return j->err.code ? err_set(err, j->err.code, "%s", j->err.text) : 0;
}

int
joiner_run(const struct joiner_config *c, int *signum, struct err *err)
{
    struct own_joiner j = {.c = c, .neighbours = neighbours_take()};
    int r;

    *signum = 0;
    if (choose_cache(c, err) != 0)
        return -1;
    if (uv_loop_init(&j.loop) != 0)
        return err_set(err, ERR_SYS, "no event loop");
    j.seat = mem_alloc(c->n_seats, sizeof *j.seat);
    r = j.seat ? run(&j, err) : err_nomem(err);
    for (uint32_t i = 0; j.seat && i < c->n_seats; i++)
        own_seat_release(&j.seat[i]);
    mem_free(j.seat);
    auth_wipe(j.key, sizeof j.key);
    (void)uv_loop_close(&j.loop);
    *signum = j.signum;
    return r;
}
