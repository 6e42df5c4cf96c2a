/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches floats from another worker: over a connection, as a packed difference
 * to what came before, or where they lie in its memory. */
#include "live/worker/peers/peers.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/levels.h"
#include "live/worker/contact.h"
#include "net/wire/vector_in.h"

#include <ebsp/policy.h>

#include <string.h>

#define CONNECT_LIMIT_MS 10000

static bool
is_packed(const struct peer *x)
{
    return x->all->mix.flags & EBSP_MIX_PACKED;
}

static void
answer(struct peer *x, const float *got)
{
    struct peer_source *s = &x->source;
    uint64_t received = conn_get_received(s->to.conn);

    x->all->received += received - s->counted;
    s->counted = received;
    s->got = got;
    s->is_asked = false;
    peer_mix_on_answer(x->all);
}

static void
send_want(struct peer *x)
{
    struct peer_source *s = &x->source;
    struct buf body = BUF_INIT(PEER_MAX_BODY);

    if (x->all->mix.way == MSG_MIX_TRIAL) {
        answer(x, NULL);
        return;
    }
    s->asked_ns = clock_now_ns();
    s->want.known = s->known_id;
    s->want.may_share = peers_may_share(x->all) && !s->is_far &&
                        !is_packed(x) &&
                        !strcmp(s->address.host, x->all->setup.own.host);
    peer_conn_emulate(&s->to, x->all->w);
    msg_put_want(&body, &s->want);
    conn_send_or_close(s->to.conn, MSG_WANT, &body);
    buf_release(&body);
}

/* ---- GIVE ---- */

static size_t
get_packed_bound(const struct peer *x)
{
    return codec_bound(x->all->replica->codec, 0, x->source.want.count);
}

static bool
is_wanted(const struct peer *x, const struct msg_give *m, uint64_t n_bytes)
{
    const struct peer_source *s = &x->source;

    if (!s->is_asked)
        return false;
    if (m->form == MSG_GIVE_SHARED)
        return s->want.may_share && n_bytes == 0;
    if (m->form == MSG_GIVE_PACKED)
        return is_packed(x) && s->known_id > 0 &&
               n_bytes <= get_packed_bound(x);
    return n_bytes == s->want.count * sizeof(float);
}

static void *
get_place(struct peer *x, uint32_t form, struct err *err)
{
    struct peer_source *s = &x->source;

    if (!is_packed(x))
        return peer_mix_get_place(x, err);
    if (form == MSG_GIVE_BULK) {
        s->known_id = 0; /* until all has come */
        return vec_need(&s->known, s->want.count, err) == 0 ? s->known : NULL;
    }
    if (!s->packed && !(s->packed = mem_alloc(get_packed_bound(x), 1)))
        err_nomem(err);
    return s->packed;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct peer *x = ctx;
    struct msg_give m;

    (void)c;
    if (h->type == MSG_BEAT)
        return vector_in_refuse(h, err);
    if (h->type != MSG_GIVE || msg_get_give(&m, body, h->body_len, err) != 0 ||
        !is_wanted(x, &m, h->bulk_len))
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (m.form == MSG_GIVE_SHARED)
        return 0;
    *bulk = get_place(x, m.form, err);
    x->source.got = *bulk;
    return *bulk ? 0 : -1;
}

static int
take_shared(struct peer *x, const struct msg_give *m, struct err *err)
{
    struct peer_source *s = &x->source;
    char name[PEER_NAME_CAP];

    peers_name_memory(name, m->token);
    if (!s->memory.base && !shm_attach_named(&s->memory, m->pid, m->fd, name)) {
        s->is_far = true; /* as in another container */
        send_want(x);
        return 0;
    }
    if (m->offset + s->want.count > s->memory.n_bytes / sizeof(float))
        return err_set(err, ERR_PROTO, "GIVE: beyond the shared memory");
    answer(x, (const float *)(const void *)s->memory.base + m->offset);
    return 0;
}

static int
unpack(struct peer *x, size_t n_bytes, struct err *err)
{
    const struct replica *r = x->all->replica;
    struct peer_source *s = &x->source;
    float *difference = r->sum; /* free until all sources have answered */

    if (codec_decode(r->codec, replica_get_key(r, x->rank), 0, s->want.count,
                     s->packed, n_bytes, difference, err) != 0)
        return -1;
    levels_add_movement(r->t, s->known, difference);
    s->got = s->known;
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct peer *x = ctx;
    struct msg_give m;

    (void)c;
    (void)bulk;
    if (h->type == MSG_BEAT)
        return 0;
    if (msg_get_give(&m, body, h->body_len, err) != 0 ||
        (m.form == MSG_GIVE_PACKED && unpack(x, h->bulk_len, err) != 0))
        return -1;
    if (m.form == MSG_GIVE_SHARED)
        return take_shared(x, &m, err);
    if (is_packed(x))
        x->source.known_id = x->source.want.attempt.id;
    answer(x, x->source.got);
    return 0;
}

/* ---- the connection ---- */

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct peer *x = ctx;

    (void)c;
    x->source.to.conn = NULL;
    if (x->source.is_asked)
        peer_mix_on_broken(x,
                           why->code ? why->text : "it closed the connection");
}

static void reach(struct peer *x);

/* After a failure, the source counts as unreachable for ten times as long as
 * the try took. So a dead link costs the run at most a tenth of its time. */
static void
on_connected(void *ctx, struct conn *c, const struct err *why)
{
    static const struct conn_handlers handlers = {
        .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
    struct peer *x = ctx;
    struct peer_source *s = &x->source;
    int64_t now = clock_now_ns();

    s->is_connecting = false;
    s->to.conn = c;
    s->counted = 0;
    if (s->is_stale || !x->all->listener) {
        peer_conn_close(&s->to);
    } else if (c) {
        conn_set_handlers(c, &handlers, x);
        conn_set_limits(c, PEER_MAX_BODY, FRAME_MAX_BULK);
    } else {
        s->retry_ns = now + 10 * (now - s->asked_ns);
        if (s->is_asked)
            peer_mix_on_broken(x, why->text);
    }
    if (s->is_asked)
        reach(x);
}

static void
connect_to(struct peer *x)
{
    struct peer_source *s = &x->source;
    struct conn_request to = contact_make_request(
        &x->all->w->join, &s->address, s->has_ticket ? s->ticket : NULL,
        CONNECT_LIMIT_MS);
    struct err err = ERR_INIT;

    s->is_stale = false;
    s->is_connecting = true;
    s->asked_ns = clock_now_ns();
    if (conn_connect(&x->all->w->up.loop, &to, on_connected, x, &err) != 0)
        on_connected(x, NULL, &err);
}

static void
reach(struct peer *x)
{
    if (x->source.to.conn)
        send_want(x);
    else if (clock_now_ns() < x->source.retry_ns)
        peer_mix_on_broken(x, "it could not be reached a moment ago");
    else if (!x->source.is_connecting)
        connect_to(x);
}

void
peer_source_ask(struct peer *x, const struct msg_partner *partner,
                const struct msg_want *want)
{
    struct peer_source *s = &x->source;

    if (s->to.life != partner->life ||
        s->address.port != partner->address.port) {
        peer_source_close(x);
        shm_release(&s->memory);
        s->to.life = partner->life;
        s->address = partner->address;
        s->has_ticket = partner->has_ticket;
        memcpy(s->ticket, partner->ticket, sizeof s->ticket);
        s->is_stale = s->is_connecting;
        s->is_far = false;
        s->retry_ns = 0;
    }
    s->want = *want;
    s->is_asked = true;
    reach(x);
}

void
peer_source_watch(struct peer *x, int64_t now_ns, int64_t limit_ns)
{
    const struct peer_source *s = &x->source;
    int64_t since = now_ns - limit_ns;

    if (s->is_asked && s->to.conn && s->asked_ns < since &&
        conn_get_last_heard(s->to.conn) < since &&
        x->all->w->up.excused_ns < since)
        peer_mix_on_broken(x, "no sign of life");
}

void
peer_source_close(struct peer *x)
{
    x->source.is_asked = false;
    peer_conn_close(&x->source.to);
}

void
peer_source_release(struct peer *x)
{
    shm_release(&x->source.memory);
    mem_free(x->source.known);
    mem_free(x->source.packed);
}
