/* SPDX-License-Identifier: Apache-2.0 */
/* The connection of a worker: which frames it may send when. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/tuning.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/waits/waits.h"

#include <string.h>

void
slot_set_limits(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    conn_set_limits(w->conn, co->engine->max_body, transfer_max_bulk(w->model));
}

static void
name_host(struct worker_slot *w, const char *own)
{
    const struct coordinator_config *c = &w->coordinator->c;
    const char *given = c->starter->is_here(c->starter_ctx, w->rank)
                            ? w->hostname
                            : c->starter->get_host(c->starter_ctx, w->rank);

    str_escape(w->hostname, sizeof w->hostname, own, strlen(own));
    str_escape(w->host, sizeof w->host, given, strlen(given));
}

void
slot_describe_process(const struct worker_slot *w)
{
    struct events *e = w->coordinator->c.events;

    events_uint(e, "rank", w->rank);
    events_uint(e, "life", w->life);
    events_str(e, "host", w->hostname);
    events_uint(e, "pid", w->pid);
    if (strcmp(w->host, w->hostname) != 0)
        events_str(e, "alias", w->host);
}

void
slot_attach(struct worker_slot *w, struct conn *c,
            const struct msg_hello *hello)
{
    if (!w->seat) /* else it has the name of its joiner */
        name_host(w, hello->host);
    /* A worker that comes back through its spare tunnel has not moved. */
    if (w->state != SLOT_CUT || !coordinator_is_on_loopback(w->coordinator, c))
        w->address = coordinator_get_address(w->coordinator, c);
    w->pid = hello->pid;
    w->conn = c;
    slot_set_state(w, SLOT_JOINED);
    w->since_ns = w->heard_ns = w->queue.moved_ns = clock_now_ns();
    w->queue.bytes = 0;
    w->queue.sent = 0;
    w->n_fetches = 0;
    w->has_sent_ready = false;
    w->coming = (struct pieces){0};
    w->pushed = false;
    link_meter_clear(&w->meter);
    waits_forget(w);
    conn_set_handlers(c, &slot_handlers, w);
    slot_set_limits(w);
    CALL_OPTIONAL(w->coordinator->placement->on_attach, w);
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
slot_has_link(const struct worker_slot *w)
{
    return w->shared.fd < 0;
}

bool
slot_owes_answer(const struct worker_slot *w)
{
    return w->owes_model ||
           (policy_host_get_state(w->coordinator->host, w->rank) ==
                POLICY_HOST_RUNNING &&
            !w->trust.parked && !liars_is_verifying(w) && !w->deferred.what);
}

void
slot_limit_time(int64_t *ns, int64_t since_ns)
{
    int64_t passed = clock_now_ns() - since_ns;

    if (*ns > passed)
        *ns = passed;
}

/* ---- what engines call for READY and BYE --------------------------------- */

bool
slot_is_preparing(const struct worker_slot *w)
{
    return w->state == SLOT_JOINED && !w->has_sent_ready;
}

int
slot_read_ready(struct worker_slot *w, const struct frame_head *h,
                const void *body, struct msg_ready *m, struct err *err)
{
    const struct coordinator *co = w->coordinator;

    if (msg_get_ready(m, body, h->body_len, err) != 0)
        return -1;
    if (m->n_floats != co->model->t->n_floats ||
        m->segments_hash != segtab_fingerprint(co->model->t))
        return err_set(err, ERR_PROTO,
                       "it has built another network from the same job");
    return 0;
}

void
slot_take_ready(struct worker_slot *w, const struct msg_ready *m)
{
    w->has_sent_ready = true;
    w->has_other_build = m->build_hash && m->build_hash != tuning_hash_build();
    w->sums.setup_ns = m->setup_ns;
    slot_limit_time(&w->sums.setup_ns, w->coordinator->clock.made_ns);
    link_meter_begin(w);
    w->coordinator->placement->on_ready(w);
}

void
slot_become_ready(struct worker_slot *w)
{
    if (link_meter_delays_ready(w))
        return;
    w->held_since_ns = clock_now_ns();
    slot_set_state(w, SLOT_READY);
    coordinator_worker_ready(w->coordinator, w);
}

int
slot_read_bye(struct worker_slot *w, const struct frame_head *h,
              const void *body, struct err *err)
{
    struct msg_bye m;

    if (msg_get_bye(&m, body, h->body_len, err) != 0)
        return -1;
    slot_limit_time(&m.wall_ns, w->coordinator->clock.made_ns);
    work_times_clamp(&m.times, clock_now_ns() - w->coordinator->clock.made_ns);
    w->bye.iterations += m.iterations;
    w->bye.wall_ns += m.wall_ns;
    work_times_add(&w->bye.times, &m.times);
    w->has_bye = true;
    return 0;
}

/* ---- the frames of every run --------------------------------------------- */

/* A push may still be on its way when the run ends. */
static bool
may_push(const struct worker_slot *w)
{
    if (w->coordinator->engine->sends_no_orders)
        return false;
    return (w->state == SLOT_READY && slot_owes_answer(w) && !w->pushed) ||
           w->state == SLOT_STOPPING;
}

static bool
at_any_time(const struct worker_slot *w)
{
    (void)w;
    return true;
}

static int
on_beat(struct worker_slot *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    int64_t now = clock_now_ns();

    if (h->body_len > 0)
        return waits_take_beat(w, body, h->body_len, err);
    adaptive_timeout_add(&w->beats, now - w->heard_ns);
    w->heard_ns = now;
    return 0;
}

static int
on_error(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    char text[WIRE_TEXT_CAP];
    struct msg_error e;

    if (msg_get_error(&e, body, h->body_len, err) != 0)
        return -1;
    str_escape(text, sizeof text, e.text, strlen(e.text));
    w->sent_error = true;
    return err_set(err, (enum err_code)e.code, "%s", text);
}

static const struct slot_frame common_frames[] = {
    {MSG_PUSH, may_push, transfer_place_push, push_on_frame},
    {MSG_PIECE, may_push, transfer_place_piece, transfer_on_piece},
    {MSG_BEAT, at_any_time, NULL, on_beat},
    {MSG_ECHO, link_meter_awaits_echo, NULL, link_meter_on_echo},
    {MSG_ERROR, at_any_time, NULL, on_error},
    {0},
};

/* ---- the handlers of the connection -------------------------------------- */

/* NULL: no worker of this run sends such a frame. */
static const struct slot_frame *
find_frame(const struct coordinator *co, uint16_t type)
{
    const struct slot_frame *lists[] = {common_frames, co->engine->frames,
                                        co->placement->frames};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (const struct slot_frame *f = lists[i]; f && f->type; f++)
            if (f->type == type)
                return f;
    return NULL;
}

int
slot_fail_unexpected(const struct frame_head *h, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct worker_slot *w = ctx;
    const struct slot_frame *f = find_frame(w->coordinator, h->type);

    (void)c;
    if (!f || !f->is_expected(w) || (h->bulk_len > 0 && !f->place_bulk))
        return slot_fail_unexpected(h, err);
    return ASK_OPTIONAL(f->place_bulk, w, h, body, bulk, err);
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct worker_slot *w = ctx;
    const struct slot_frame *f = find_frame(w->coordinator, h->type);

    (void)c, (void)bulk;
    return f ? f->handle(w, h, body, err) : slot_fail_unexpected(h, err);
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct worker_slot *w = ctx;
    struct coordinator *co = w->coordinator;

    w->sums.bytes_pushed += conn_get_received(c);
    w->sums.bytes_pulled += conn_get_sent(c);
    w->conn = NULL;
    if (co->state.phase >= COORDINATOR_ENDING || w->state == SLOT_STOPPING) {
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
