/* SPDX-License-Identifier: Apache-2.0 */
/* The connection of a worker: which frames it may send when. */
#include "base/clock.h"
#include "base/str.h"
#include "coordinator/coordinator_impl.h"
#include "coordinator/dataset_sender.h"

#include <string.h>

#define MAX_BODY 4096 /* of a worker without a program */

void
slot_set_limits(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    conn_set_limits(w->conn,
                    coordinator_has_programs(co) ? FRAME_MAX_BODY : MAX_BODY,
                    transfer_max_bulk(co));
}

void
slot_attach(struct worker_slot *w, struct conn *c,
            const struct msg_hello *hello)
{
    str_escape(w->host, sizeof w->host, hello->host, strlen(hello->host));
    w->pid = hello->pid;
    w->conn = c;
    w->state = SLOT_JOINED;
    w->since_ns = w->heard_ns = w->queue.moved_ns = clock_now_ns();
    w->queue.bytes = 0;
    w->queue.sent = 0;
    w->fetched = false;
    w->coming = (struct pieces){0};
    w->pushed = false;
    conn_set_handlers(c, &slot_handlers, w);
    slot_set_limits(w);
    remote_store_announce(w);
}

void
slot_detach(struct worker_slot *w)
{
    if (!w->conn)
        return;
    w->sums.bytes_pushed += conn_get_received(w->conn);
    w->sums.bytes_pulled += conn_get_sent(w->conn);
    conn_set_handlers(w->conn, NULL, NULL);
    conn_close(w->conn, false);
    w->conn = NULL;
}

bool
slot_owes_answer(const struct worker_slot *w)
{
    return w->owes_model ||
           (policy_host_get_state(w->coordinator->host, w->rank) ==
                POLICY_HOST_RUNNING &&
            !w->trust.parked && !w->news.what);
}

/* The caller adds the rank to the message. */
static int
fail_unexpected(const struct frame_head *h, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct worker_slot *w = ctx;
    bool running = w->state == SLOT_READY && slot_owes_answer(w);
    bool is_agent = coordinator_has_programs(w->coordinator);

    (void)c;
    if (peering_has_frame(w->coordinator, h->type))
        return peering_on_body(w, h, bulk, err);
    if (is_agent && h->type >= MSG_MODEL)
        return program_on_body(w, h, bulk, err);
    switch (h->type) {
    case MSG_READY:
    case MSG_FETCH: /* once: it postpones the deadline for READY */
        if (w->state != SLOT_JOINED || w->peering.is_invited || h->bulk_len ||
            (h->type == MSG_FETCH ? w->fetched || is_agent
                                  : is_agent && !w->program.is_accepted))
            return fail_unexpected(h, err);
        return 0;
    case MSG_PUSH:
    case MSG_PIECE:
        /* one may still arrive when the run ends */
        if ((!running || w->pushed) && w->state != SLOT_STOPPING)
            return fail_unexpected(h, err);
        if (h->type == MSG_PIECE)
            return transfer_on_body(w, h, body, bulk, err);
        return transfer_on_push(w, h, bulk, err);
    case MSG_BYE:
        /* a program may end before the run */
        if ((w->state != SLOT_STOPPING && !w->program.has_trained) ||
            h->bulk_len)
            return fail_unexpected(h, err);
        return 0;
    case MSG_BEAT:
    case MSG_ERROR:
        return h->bulk_len ? fail_unexpected(h, err) : 0;
    default:
        return fail_unexpected(h, err);
    }
}

/* The time limit for READY starts again with each chunk of the data set. */
static void
on_data_sent(void *ctx)
{
    struct worker_slot *w = ctx;

    w->since_ns = clock_now_ns();
}

/* Limits a duration reported by a worker to the time that has passed. */
static void
limit_time(int64_t *ns, int64_t since_ns)
{
    int64_t passed = clock_now_ns() - since_ns;

    if (*ns > passed)
        *ns = passed;
}

void
slot_become_ready(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    w->held_since_ns = clock_now_ns();
    w->state = SLOT_READY;
    if (coordinator_has_programs(co))
        slot_get_queue(w)->takes_part = true;
    coordinator_worker_ready(co, w);
}

static int
on_ready(struct worker_slot *w, const void *body, size_t n, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct msg_ready m;

    if (msg_get_ready(&m, body, n, err) != 0)
        return -1;
    if (m.n_floats != co->t->n_floats ||
        m.segments_hash != segtab_fingerprint(co->t))
        return err_set(err, ERR_PROTO,
                       "it has built another network from the same job");
    if (co->c.data && m.data_hash != co->c.data->hash)
        return err_set(err, ERR_CONFIG,
                       "it has other data: hash %016llx, expected %016llx",
                       (unsigned long long)m.data_hash,
                       (unsigned long long)co->c.data->hash);
    w->sums.setup_ns = m.setup_ns;
    limit_time(&w->sums.setup_ns, co->clock.made_ns);
    if (!peering_invite(w))
        slot_become_ready(w);
    return 0;
}

void
slot_complete(struct worker_slot *w)
{
    if (!w->pushed || !remote_store_is_whole(w))
        return;
    w->pushed = false;
    w->sums.iterations++;
    w->cuts = 0;
    coordinator_pushed(w->coordinator, w);
}

/* A program decides itself how many samples it takes. */
static bool
answers_order(const struct worker_slot *w, const struct msg_push *m)
{
    if (m->iteration != w->order.iteration || m->version != w->order.version)
        return false;
    if (coordinator_has_programs(w->coordinator))
        return w->program.has_used && !m->is_long &&
               m->n_steps <= w->program.steps && m->samples <= UINT32_MAX;
    if (m->is_long != ((w->order.flags & MSG_ORDER_TERMS) != 0) ||
        m->missing > (w->order.flags & MSG_ORDER_PARTIAL
                          ? w->coordinator->t->n_floats
                          : 0))
        return false;
    if (w->order.terms.limit_ns > 0 && m->n_steps > 0 &&
        m->n_steps < w->order.n)
        return m->samples == order_count_samples(&w->order, m->n_steps);
    return m->samples == w->order.samples && m->n_steps == w->order.n;
}

static int
on_push(struct worker_slot *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct work_times *t = &w->push_msg.times;

    if (w->program.is_working)
        program_on_answer(w);
    if (w->state == SLOT_STOPPING)
        return 0;
    if (msg_get_push(&w->push_msg, body, h->body_len, err) != 0)
        return -1;
    if (!answers_order(w, &w->push_msg))
        return err_set(err, ERR_PROTO, "push does not answer its order");
    if (transfer_take_push(w, &w->push_msg, h, err) != 0)
        return -1;
    if (w->owes_model)
        return mixing_take_model(w, err);
    work_times_clamp(t, clock_now_ns() - w->coordinator->clock.made_ns);
    limit_time(&t->data_ns, w->ordered_ns);
    limit_time(&t->compute_ns, w->ordered_ns);
    limit_time(&w->program.used.away_ns, w->ordered_ns);
    w->program.has_used = false;
    w->pushed = true;
    slot_complete(w);
    return 0;
}

/* Adds up the accounts of all processes that the rank has had. */
static int
on_bye(struct worker_slot *w, const void *body, size_t n, struct err *err)
{
    struct msg_bye m;

    if (msg_get_bye(&m, body, n, err) != 0)
        return -1;
    limit_time(&m.wall_ns, w->coordinator->clock.made_ns);
    work_times_clamp(&m.times, clock_now_ns() - w->coordinator->clock.made_ns);
    w->bye.iterations += m.iterations;
    w->bye.wall_ns += m.wall_ns;
    work_times_add(&w->bye.times, &m.times);
    w->has_bye = true;
    coordinator_worker_left(w->coordinator, w);
    coordinator_settle(w->coordinator);
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct worker_slot *w = ctx;
    struct msg_error e;
    char text[WIRE_TEXT_CAP];
    int64_t now;

    (void)bulk;
    if (peering_has_frame(w->coordinator, h->type))
        return peering_on_frame(w, h, body, err);
    if (h->type >= MSG_MODEL)
        return program_on_frame(w, h, body, err);
    switch (h->type) {
    case MSG_READY:
        return on_ready(w, body, h->body_len, err);
    case MSG_FETCH:
        w->fetched = true;
        return dataset_sender_start(w->coordinator->dataset_sender, c, body,
                                    h->body_len, on_data_sent, w, err);
    case MSG_PIECE:
        return transfer_on_piece(w, h, body, err);
    case MSG_PUSH:
        return on_push(w, h, body, err);
    case MSG_BYE:
        return on_bye(w, body, h->body_len, err);
    case MSG_ERROR:
        if (msg_get_error(&e, body, h->body_len, err) != 0)
            return -1;
        str_escape(text, sizeof text, e.text, strlen(e.text));
        w->sent_error = true;
        return err_set(err, (enum err_code)e.code, "%s", text);
    default: /* BEAT */
        now = clock_now_ns();
        adaptive_timeout_add(&w->beats, now - w->heard_ns);
        w->heard_ns = now;
        return 0;
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct worker_slot *w = ctx;
    struct coordinator *co = w->coordinator;

    w->sums.bytes_pushed += conn_get_received(c);
    w->sums.bytes_pulled += conn_get_sent(c);
    w->conn = NULL;
    if (co->phase >= COORDINATOR_ENDING || w->state == SLOT_STOPPING) {
        coordinator_worker_left(co, w);
        return;
    }
    /* A new connection does not help after a protocol error or an error that
     * the worker reported. */
    if (w->sent_error || why->code == ERR_PROTO || why->code == ERR_CONFIG)
        coordinator_worker_lost(co, w, why->code, why->text);
    else
        coordinator_worker_cut(
            co, w, why->code ? why->text : "it closed its connection");
    coordinator_settle(co);
}

const struct conn_handlers slot_handlers = {
    .on_body = on_body,
    .on_frame = on_frame,
    .on_closed = on_closed,
};
