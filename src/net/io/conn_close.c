/* SPDX-License-Identifier: Apache-2.0 */
/* How a conn ends: closed by the caller, after a failure or after a
 * deadline. */
#include "net/io/conn_impl.h"

#include "base/mem.h"
#include "net/io/loop.h"

static void
on_handle_closed(uv_handle_t *handle)
{
    struct conn *c = handle->data;

    if (--c->n_handles)
        return;
    /* libuv has called back for every write by now. */
    shaped_release(c);
    sealed_release(c);
    if (c->handlers && c->handlers->on_closed)
        c->handlers->on_closed(c->ctx, c, &c->why);
    wire_sum_free(c->sum);
    mem_free(c->body);
    mem_free(c);
}

void
conn_close_now(struct conn *c)
{
    if (c->phase == PHASE_CLOSED)
        return;
    if (c->sealed.tls)
        sealed_close(c);
    c->phase = PHASE_CLOSED;
    uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&c->timer, on_handle_closed);
    shaped_close(c, on_handle_closed);
}

static void on_timer(uv_timer_t *timer);

static void
start_timer(struct conn *c, int64_t ms)
{
    c->due = false;
    loop_start_timer(&c->timer, on_timer, ms);
}

static void
on_shutdown(uv_shutdown_t *req, int status)
{
    struct conn *c = req->data;

    if (c->phase == PHASE_CLOSED)
        return;
    c->is_shut = true;
    if (status < 0 || c->eof)
        conn_close_now(c);
    else
        start_timer(c, c->linger_ms);
}

void
conn_shutdown(struct conn *c)
{
    if (shaped_shutdown(c))
        return;
    c->shutdown.data = c;
    if (uv_shutdown(&c->shutdown, (uv_stream_t *)&c->tcp, on_shutdown) < 0)
        conn_close_now(c); /* not connected */
}

/* Writes what is queued, then shuts down the sending half and waits for the
 * peer to do the same.  Closing at once would do harm: if the peer has sent
 * bytes that were not read, the kernel sends a reset, which can destroy the
 * last frames on their way. */
static void
close_flushed(struct conn *c)
{
    c->phase = PHASE_FLUSH;
    c->flush_left = conn_get_queued(c);
    start_timer(c, c->stall_ms);
    shaped_flush(c);
    if (c->sealed.tls)
        sealed_pump(c); /* calls conn_shutdown at the end */
    else
        conn_shutdown(c);
}

void
conn_close(struct conn *c, bool flush)
{
    if (!flush)
        conn_close_now(c);
    else if (c->phase < PHASE_FLUSH)
        close_flushed(c);
}

void
conn_fail(struct conn *c, const struct err *why)
{
    /* Send the reason to the peer, unless it is not authenticated, cannot be
     * reached, has closed the connection or has just sent an error itself. */
    bool tell = c->trusted && why->code != ERR_OK && why->code != ERR_SYS &&
                c->head.type != MSG_ERROR &&
                !(c->sealed.tls && tls_is_broken(c->sealed.tls));

    if (c->phase >= PHASE_FLUSH)
        return;
    c->why = *why;
    if (tell)
        conn_send_error(c, why);
    conn_close(c, tell);
}

static void
on_timer(uv_timer_t *timer)
{
    struct conn *c = timer->data;
    size_t left = conn_get_queued(c);
    struct err e = ERR_INIT;

    if (!c->due) {
        /* If this process was busy, the peer's bytes may have arrived
         * meanwhile: one turn of the loop reads them. */
        c->due = true;
        uv_timer_start(&c->timer, on_timer, 1, 0);
    } else if (c->is_ending && c->phase < PHASE_FLUSH) {
        conn_on_end(c, UV_EOF);
    } else if (c->phase < PHASE_FLUSH) {
        if (c->write_error)
            err_set(&e, ERR_SYS, "connection lost: %s",
                    uv_strerror(c->write_error));
        err_set(&e, ERR_SYS, "%s within %.1f s", c->deadline,
                (double)c->deadline_ms / 1000);
        conn_fail(c, &e);
    } else if (c->is_shut || left == c->flush_left) {
        conn_close_now(c);
    } else {
        c->flush_left = left;
        start_timer(c, c->stall_ms);
    }
}

void
conn_end_after_writes(struct conn *c)
{
    uv_read_stop((uv_stream_t *)&c->tcp);
    c->is_ending = true;
    start_timer(c, 0);
}

bool
conn_is_overdue(const struct conn *c)
{
    return c->due && !c->is_ending;
}

void
conn_set_deadline(struct conn *c, int64_t ms, int64_t limit_ms,
                  const char *what)
{
    if (c->phase >= PHASE_FLUSH || c->is_ending)
        return;
    c->deadline = what;
    c->deadline_ms = limit_ms;
    if (what)
        start_timer(c, ms);
    else
        uv_timer_stop(&c->timer);
}
