/* SPDX-License-Identifier: Apache-2.0 */
/* Tells workers where to listen, lets them try the links between hosts, and
 * reads their answers. */
#include "live/coordinator/peers/peering.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/str.h"
#include "net/wire/msg_servers.h"

#include <string.h>

static void
send_frame(struct worker_slot *w, uint16_t type, struct buf *body)
{
    if (w->conn)
        conn_send_or_close(w->conn, type, body);
    buf_release(body);
}

void
peering_ask(struct worker_slot *w, uint16_t type, struct buf *body)
{
    w->peering->owes_answer = true;
    w->peering->asked_ns = clock_now_ns();
    send_frame(w, type, body);
}

struct msg_partner
peering_describe(const struct worker_slot *w, double weight)
{
    return (struct msg_partner){.rank = w->rank,
                                .life = w->life,
                                .weight = weight,
                                .address = w->peering->address};
}

void
peering_send_mix(struct worker_slot *w, const struct msg_mix *m)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    for (struct msg_partner *p = m->partner; p < m->partner + m->n; p++) {
        const struct seat *seat = w->coordinator->slot[p->rank].seat;

        p->has_ticket = seat && p->rank != w->rank &&
                        seat_make_ticket(seat, w, p->ticket) == 0;
    }
    msg_put_mix(&body, m);
    peering_ask(w, MSG_MIX, &body);
}

void
peering_settle_order(struct worker_slot *w, double weight)
{
    struct buf body = BUF_INIT(16);

    if (!w->order.has_replica)
        return;
    msg_put_settle(&body, weight);
    send_frame(w, MSG_SETTLE, &body);
}

/* ---- before the start ---- */

void
peering_invite(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct buf body = BUF_INIT(256);
    struct msg_peers m = {.may_share = co->c.share, .own = w->address};

    *w->peering = (struct slot_peering){.address = m.own};
    msg_put_peers(&body, &m);
    send_frame(w, MSG_PEERS, &body);
}

/* Fills the list of partners with the first worker on each host. Returns their
 * number. */
static uint32_t
list_hosts(struct coordinator *co)
{
    struct msg_partner *first = co->peering->partner;
    uint32_t n = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        uint32_t k = 0;

        while (k < n &&
               strcmp(first[k].address.host, w->peering->address.host) != 0)
            k++;
        if (k == n && w->state == SLOT_READY)
            first[n++] = peering_describe(w, 1);
    }
    return n;
}

static void
send_trials(struct coordinator *co)
{
    struct msg_mix m = {.way = MSG_MIX_TRIAL,
                        .n = list_hosts(co),
                        .partner = co->peering->partner};

    for (uint32_t k = 0; m.n > 1 && k < m.n; k++) {
        m.partner[k].weight = 0;
        peering_send_mix(&co->slot[m.partner[k].rank], &m);
        m.partner[k].weight = 1;
    }
}

bool
peering_try_hosts(struct coordinator *co)
{
    if (!co->peering->has_tried)
        send_trials(co);
    co->peering->has_tried = true;
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].peering->owes_answer ||
            co->slot[i].peering->unreached_ns)
            return true;
    return false;
}

static void
on_tried(struct worker_slot *w, const struct msg_summed *m)
{
    struct coordinator *co = w->coordinator;

    w->peering->owes_answer = false;
    if (m->broken == MSG_NO_RANK || co->slot[m->broken].state != SLOT_READY)
        coordinator_begin_if_complete(co);
    else
        co->slot[m->broken].peering->unreached_ns = clock_now_ns();
}

/* Only a later sign of life tells a closed link from a lost host.  The margin
 * is for frames that were already on their way. */
bool
peering_fail_unreached(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (!w->peering->unreached_ns ||
        conn_get_last_heard(w->conn) - w->peering->unreached_ns < NS_PER_S / 2)
        return false;
    coordinator_failf(co, ERR_SYS,
                      "%s; under policy \"%s\" hosts have to reach each "
                      "other, see `ebsp check`",
                      co->peering->broken, policy_host_get_policy(co->host));
    return true;
}

/* ---- frames ---- */

static bool
may_serve(const struct worker_slot *w)
{
    return w->state == SLOT_JOINED && w->has_sent_ready;
}

static bool
is_in_snapshot(const struct worker_slot *w)
{
    return w->peering->exchange && w->peering->exchange->is_snapshot;
}

/* An answer may still arrive when the worker is stopped, and is ignored then.
 */
static bool
may_sum(const struct worker_slot *w)
{
    return w->state == SLOT_STOPPING ||
           (w->peering->owes_answer && !is_in_snapshot(w));
}

static bool
may_give(const struct worker_slot *w)
{
    return w->state == SLOT_STOPPING ||
           (w->peering->owes_answer && is_in_snapshot(w));
}

/* A model in shared memory comes without bulk. */
static int
place_model(struct worker_slot *w, const struct frame_head *h, const void *body,
            void **bulk, struct err *err)
{
    (void)body;
    if (h->bulk_len != 0 &&
        h->bulk_len != w->model->t->n_floats * sizeof(float))
        return slot_fail_unexpected(h, err);
    *bulk = w->push;
    return 0;
}

static int
on_serving(struct worker_slot *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    struct msg_serving m;

    if (msg_get_serving(&m, body, h->body_len, err) != 0)
        return -1;
    w->peering->address.port = m.port;
    slot_become_ready(w);
    return 0;
}

static int
note_broken(struct worker_slot *w, const struct msg_summed *m, struct err *err)
{
    struct coordinator *co = w->coordinator;
    const struct worker_slot *v;

    if (m->broken >= co->n_slots)
        return err_set(err, ERR_PROTO, "SUMMED: there is no worker %u",
                       m->broken);
    v = &co->slot[m->broken];
    str_printf(co->peering->broken, sizeof co->peering->broken,
               "worker %u (%s, %s) cannot reach worker %u (%s, %s): %s",
               w->rank, w->host, w->peering->address.host, v->rank, v->host,
               v->peering->address.host, m->why);
    memcpy(w->peering->broken, co->peering->broken, sizeof w->peering->broken);
    return 0;
}

static int
on_summed(struct worker_slot *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct exchange *x = w->peering->exchange;
    struct msg_summed m;

    if (w->state == SLOT_STOPPING)
        return 0;
    if (msg_get_summed(&m, body, h->body_len, err) != 0 ||
        (m.broken != MSG_NO_RANK && note_broken(w, &m, err) != 0))
        return -1;
    if (!x) {
        on_tried(w, &m);
        return 0;
    }
    x->bytes += m.bytes;
    if (!msg_attempt_is(&m.attempt, &(struct msg_attempt){x->id, x->n_tries}))
        return 0; /* the next try is on its way to the worker */
    if (m.broken == MSG_NO_RANK) {
        w->peering->square = m.square;
        peering_take_answer(w);
        return 0;
    }
    if (exchange_cut(x, w->rank, m.broken, err) != 0)
        return -1;
    exchange_resolve(x);
    return peering_start(w->coordinator, x, err);
}

static int
on_give(struct worker_slot *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct msg_give m;

    if (w->state == SLOT_STOPPING)
        return 0;
    if (msg_get_give(&m, body, h->body_len, err) != 0)
        return -1;
    if (h->bulk_len ? m.form != MSG_GIVE_BULK
                    : m.form != MSG_GIVE_SHARED || !w->shared.base)
        return err_set(err, ERR_PROTO, "GIVE: form and bulk disagree");
    peering_take_answer(w);
    return 0;
}

const struct slot_frame peering_frames[] = {
    {MSG_SUMMED, may_sum, NULL, on_summed},
    {MSG_GIVE, may_give, place_model, on_give},
    {MSG_SERVING, may_serve, NULL, on_serving},
    {0},
};
