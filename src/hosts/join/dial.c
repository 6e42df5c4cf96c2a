/* SPDX-License-Identifier: Apache-2.0 */
#include "base/buf.h"
#include "base/clock.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/join/joiner_impl.h"
#include "net/io/auth.h"

#include <string.h>

#define CONNECT_LIMIT_MS 10000
#define FIRST_PAUSE_MS   250 /* it doubles with each try */
#define LAST_PAUSE_MS    4000
#define SILENCE_NS       clock_limit(10 * NS_PER_S)
#define LATE_NS          (2 * NS_PER_S) /* between beats: it did not run */
/* Once the pauses grow no more, the user hears of a try only so often. */
#define TELL_NS (30 * NS_PER_S)

/* ---- connecting ---------------------------------------------------------- */

static void
send_offer(struct own_joiner *j)
{
    struct buf body = BUF_INIT(WIRE_MAX_JOINER_BODY);
    struct msg_offer m = {.has_command = j->c->command != NULL,
                          .session = j->admitted.session,
                          .n_seats = j->c->n_seats};

    memcpy(m.key, j->key, sizeof m.key);
    for (uint32_t i = 0; i < m.n_seats; i++)
        m.process[i] = own_seat_get_process(&j->seat[i]);
    msg_put_offer(&body, &m);
    conn_send_or_close(j->conn, MSG_OFFER, &body);
    auth_wipe(m.key, sizeof m.key);
    if (body.data)
        auth_wipe(body.data, body.len);
    buf_release(&body);
}

static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    struct own_joiner *j = ctx;

    j->is_dialling = false;
    if (c && j->ending_ns) {
        conn_close(c, false);
    } else if (c) {
        j->conn = c;
        conn_set_handlers(c, &own_joiner_handlers, j);
        conn_set_limits(c, WIRE_MAX_JOINER_BODY, JOIN_MAX_BYTES);
        send_offer(j);
    } else if (strstr(why->text, FRAME_OTHER_VERSION)) {
        struct err e = *why;

        err_wrap(&e, "the run needs another version of ebsp than %s",
                 join_version());
        own_joiner_end(j, &e);
    } else {
        /* The coordinator has ended, and the keys of its workers with it. */
        if (strstr(why->text, uv_strerror(UV_ECONNREFUSED)))
            own_seats_kill(j);
        dial_again(j, why);
    }
}

/* The invitation serves until the joiner is admitted, and then its own key. */
void
dial_start(struct own_joiner *j)
{
    const struct invitation *v = j->c->invitation;
    bool is_known = j->admitted.joiner != 0;
    struct conn_request to = {.host = v->at.host,
                              .port = v->at.port,
                              .how = {.tls = true},
                              .key = is_known ? j->key : v->secret,
                              .is_own_key = true,
                              .rank = is_known ? WIRE_JOINER_RANK
                                               : WIRE_INVITED_RANK,
                              .life = is_known ? j->admitted.joiner : v->number,
                              .timeout_ms = CONNECT_LIMIT_MS,
                              .answer_ms = is_known ? CONN_ANSWER_AGAIN_MS : 0};
    struct err err = ERR_INIT;

    j->is_dialling = true;
    if (conn_connect(&j->loop, &to, on_connected, j, &err) != 0)
        on_connected(j, NULL, &err);
}

/* ---- trying again -------------------------------------------------------- */

static void
on_retry(uv_timer_t *t)
{
    struct own_joiner *j = t->data;

    if (!j->ending_ns)
        dial_start(j);
}

/* Takes up to a quarter off a pause, so that joiners do not all come at once.
 */
static int64_t
scatter(int64_t ms)
{
    uint8_t draw = 0;

    (void)rng_secret(&draw, sizeof draw);
    return ms - ms * draw / 1024;
}

/* A listener that does not know the key says nothing, like one that is too busy
 * or a forwarded port with nothing behind it.  So the joiner tries on, and only
 * its exit status tells them from a machine that cannot be reached. */
static void
give_up(struct own_joiner *j, const struct err *why)
{
    struct err e = ERR_INIT;

    err_set(
        &e, why->code == ERR_PROTO ? ERR_PROTO : ERR_SYS,
        "%s; given up after %g s (--patience)%s", why->text, j->c->patience_s,
        why->code == ERR_PROTO ? "; is the invitation for another run?" : "");
    own_joiner_end(j, &e);
}

static void
tell_of_retry(struct own_joiner *j, const struct err *why, int64_t ms)
{
    bool is_refused = why->code == ERR_PROTO;
    int64_t now = clock_now_ns();
    char at[ENDPOINT_CAP], patience[32];

    if (is_refused ? j->was_refused
                   : j->pause_ms == LAST_PAUSE_MS && now - j->told_ns < TELL_NS)
        return;
    if (!is_refused)
        own_joiner_note(j, "%s; next try in %.1f s", why->text,
                        (double)ms / 1e3);
    else
        own_joiner_note(j,
                        "%s does not accept the invitation: is it for another "
                        "run? Each run writes a new one. In case that port is "
                        "only busy, this tries on for %s (--patience)",
                        endpoint_format(at, &j->c->invitation->at),
                        str_duration(patience, j->c->patience_s));
    j->told_ns = now;
    j->was_refused = is_refused;
}

void
dial_again(struct own_joiner *j, const struct err *why)
{
    double left_ms =
        j->c->patience_s * 1e3 - (double)(clock_now_ns() - j->lost_ns) / 1e6;
    int64_t ms;

    if (j->ending_ns)
        return;
    if (left_ms <= 0) {
        give_up(j, why);
        return;
    }
    j->pause_ms = j->pause_ms ? 2 * j->pause_ms : FIRST_PAUSE_MS;
    if (j->pause_ms > LAST_PAUSE_MS)
        j->pause_ms = LAST_PAUSE_MS;
    ms = scatter(j->pause_ms);
    if ((double)ms > left_ms)
        ms = (int64_t)left_ms + 1;
    tell_of_retry(j, why, ms);
    loop_start_timer(&j->retry, on_retry, ms);
}

void
dial_watch(struct own_joiner *j, int64_t now)
{
    struct err why = ERR_INIT;

    if (now - j->beat_ns > LATE_NS)
        j->excused_ns = now;
    j->beat_ns = now;
    if (!j->conn || conn_is_closing(j->conn))
        return;
    if (j->is_admitted)
        conn_beat(j->conn);
    if (now - conn_get_last_heard(j->conn) <= SILENCE_NS ||
        now - j->excused_ns <= SILENCE_NS)
        return;
    err_set(&why, ERR_SYS,
            "no sign of life from the coordinator: is it stopped or cut off, "
            "or does the path drop large packets (MTU)");
    own_joiner_lose(j, &why);
}
