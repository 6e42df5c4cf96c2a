/* SPDX-License-Identifier: Apache-2.0 */
/* Answers the WANT of another worker, once the coordinator has named that one
 * as a partner in the same try of a mix.  The WANT may come before the MIX. */
#include "live/worker/peers/peers.h"

#include "base/buf.h"

#include <ebsp/policy.h>

#include <unistd.h>

/* There is nothing to free: the vectors live as long as the process, and stay
 * unchanged as long as the taker is a member of the mix. */
static void
on_sent(void *ctx, int status)
{
    (void)ctx;
    (void)status;
}

void
peer_taker_send(struct conn *c, const struct msg_give *m, const void *bulk,
                size_t n_bytes)
{
    struct buf body = BUF_INIT(PEER_MAX_BODY);

    msg_put_give(&body, m);
    if (body.bad || conn_send(c, MSG_GIVE, body.data, body.len, bulk, n_bytes,
                              on_sent, NULL, NULL) != 0)
        conn_close(c, false);
    buf_release(&body);
}

static void
give(const struct peers *p, const struct peer_taker *t, const float *v)
{
    const struct replica_known *k = &p->replica->known;
    bool is_packed = p->mix.flags & EBSP_MIX_PACKED;
    struct msg_give m = {.form = MSG_GIVE_BULK};

    if (is_packed && k->id > 0 && k->id == t->want.known) {
        m.form = MSG_GIVE_PACKED;
        peer_taker_send(t->from.conn, &m, k->bytes, k->n_bytes);
    } else if (!is_packed && t->want.may_share && p->memory.base &&
               peers_may_share(p)) {
        m = (struct msg_give){.form = MSG_GIVE_SHARED,
                              .pid = (uint32_t)getpid(),
                              .fd = (uint32_t)p->memory.fd,
                              .token = p->token,
                              .offset = (uint64_t)(v - p->replica->vector[0])};
        peer_taker_send(t->from.conn, &m, NULL, 0);
    } else {
        peer_taker_send(t->from.conn, &m, v, t->want.count * sizeof *v);
    }
}

/* True if SEVER cuts this taker's connection now. The fault comes as late as it
 * can: in a split mix, when parts of the sum are on their way. It lasts for all
 * tries of the mix, so that no later try hides it. */
static bool
severs(struct peers *p, struct peer *x)
{
    if (p->must_sever &&
        (p->mix.way != MSG_MIX_SPLIT || x->taker.want.is_sum)) {
        p->must_sever = false;
        x->severed_id = p->mix.attempt.id;
    }
    return x->severed_id == p->mix.attempt.id;
}

static void
answer(struct peers *p, const struct msg_partner *partner)
{
    const struct replica *r = p->replica;
    struct peer_taker *t = &p->peer[partner->rank]->taker;
    const float *v = t->want.is_sum ? r->sum : replica_get_offer(r);

    if (!t->from.conn || !t->has_want || t->from.life != partner->life ||
        !msg_attempt_is(&t->want.attempt, &p->mix.attempt) ||
        (t->want.is_sum && p->stage == PEERS_SUMMING))
        return;
    t->has_want = false;
    if (v && t->want.first + t->want.count <= r->end &&
        !severs(p, p->peer[partner->rank]))
        give(p, t, v + t->want.first);
    else
        peer_conn_close(&t->from);
}

void
peer_taker_answer_all(struct peers *p)
{
    if (p->stage == PEERS_IDLE || p->stage == PEERS_BROKEN)
        return;
    for (uint32_t k = 0; k < p->mix.n; k++)
        answer(p, &p->mix.partner[k]);
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx;
    (void)c;
    (void)body;
    (void)bulk;
    return h->type == MSG_WANT
               ? 0
               : err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct peer *x = ctx;

    (void)c;
    (void)bulk;
    x->taker.has_want =
        msg_get_want(&x->taker.want, body, h->body_len, err) == 0;
    if (!x->taker.has_want)
        return -1;
    peer_conn_emulate(&x->taker.from, x->all->w);
    peer_taker_answer_all(x->all);
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct peer *x = ctx;

    (void)c;
    (void)why;
    x->taker.from.conn = NULL;
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    static const struct conn_handlers handlers = {
        .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
    struct peer *x = peers_get(ctx, hello->rank, err);

    if (!x)
        return -1;
    if (hello->life < x->taker.from.life)
        return err_set(err, ERR_FAIL, "worker %u has been replaced", x->rank);
    peer_conn_close(&x->taker.from); /* the taker has given it up */
    x->taker = (struct peer_taker){.from = {.conn = c, .life = hello->life}};
    conn_set_handlers(c, &handlers, x);
    conn_set_limits(c, PEER_MAX_BODY, 0);
    return 0;
}

const struct listener_handlers peer_taker_handlers = {.on_peer = on_peer};
