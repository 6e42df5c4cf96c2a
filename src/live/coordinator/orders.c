/* SPDX-License-Identifier: Apache-2.0 */
/* Orders to a worker, and the memory in which it answers them. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "live/coordinator/coordinator_impl.h"

#include <unistd.h>

static uint64_t
vector_bytes(const struct worker_slot *w)
{
    return (uint64_t)w->model->t->n_floats * sizeof(float);
}

/* Releases the parameters that the worker computes on; until then they do not
 * change. */
static void
release_params(struct worker_slot *w)
{
    if (w->pulled)
        store_unref(w->pulled);
    w->pulled = NULL;
}

struct params *
slot_pull(struct worker_slot *w, struct params *p, struct msg_order *m)
{
    release_params(w);
    if (!w->shared.base || w->has_link || p->slot == STORE_PRIVATE) {
        m->flags |= transfer_flag(w);
        return p;
    }
    m->flags |= MSG_ORDER_SHARED;
    m->slot = p->slot;
    w->pulled = p;
    return NULL;
}

/* A worker that has read its last parameters in shared memory has no copy of
 * its own to add a difference to, so it is sent the sum. */
static void
pull_packed(struct worker_slot *w, struct msg_order *m)
{
    if (w->pulled)
        m->flags ^= MSG_ORDER_PACKED | MSG_ORDER_PARAMS;
    release_params(w);
}

/* Sends an ORDER with what it has of the parameters.  Takes over `sent`. */
static int
transmit(struct worker_slot *w, const struct buf *body, uint32_t flags,
         struct params *sent, struct err *err)
{
    if (sent)
        return transfer_params(w, body, sent, err);
    if (w->order.flags & MSG_ORDER_PACKED)
        return transfer_copy(w, body, flags & MSG_ORDER_PACKED, err);
    return conn_send(w->conn, MSG_ORDER, body->data, body->len,
                     w->order.narrow.params, w->order.narrow.n * sizeof(float),
                     NULL, NULL, err);
}

/* Sends the order in w->order. */
static int
send_order(struct worker_slot *w, bool with_params, int64_t held_ns,
           struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct err why = ERR_INIT;
    struct msg_cursor small[16];
    size_t n =
        (size_t)w->order.n + 1 + w->order.overlap; /* 1: see amend_order */
    struct msg_cursor *step =
        n > ARRAY_LEN(small) ? mem_alloc(n, sizeof *step) : small;
    struct msg_order m;
    struct params *sent;
    int r;

    if (!step)
        return err_nomem(err);
    sent = ledger_pull(&w->model->ledger, &w->order, !with_params);
    r = ledger_pack_pull(&w->model->ledger, &w->order, &sent, err);
    liars_note_order(w, sent);
    m = order_get_message(&w->order, step);
    m.held_ns = held_ns;
    CALL_OPTIONAL(co->engine->amend_order, w, &m, step);
    if (sent)
        sent = co->placement->pull(w, sent, &m);
    if (m.flags & MSG_ORDER_PACKED)
        pull_packed(w, &m);
    if (w->order.narrow.n > 0)
        m.flags |= MSG_ORDER_PARAMS;
    msg_put_order(&body, &m);
    if (step != small)
        mem_free(step);
    if (r == 0)
        r = buf_ok(&body, err);
    w->earlier_ns = w->ordered_ns;
    w->ordered_ns = clock_now_ns();
    link_meter_on_order(w);
    transfer_expect(w);
    CALL_OPTIONAL(co->placement->on_order, w, !with_params);
    /* A failed send closes the connection: on_closed follows. */
    if (r != 0 || (w->deferred.what & DEFERRED_LEAVE) ||
        conn_is_closing(w->conn)) {
        if (sent)
            store_unref(sent);
    } else if (transmit(w, &body, m.flags, sent, &why) != 0 ||
               ASK_OPTIONAL(co->placement->follow_order, w, &why) != 0) {
        conn_close(w->conn, false);
    }
    buf_release(&body);
    return r;
}

/* Sends it to a worker that was held. */
static int
end_hold(struct worker_slot *w, bool with_params, struct err *err)
{
    struct coordinator *co = w->coordinator;
    int64_t held_ns = co->clock.now_ns > w->held_since_ns
                          ? co->clock.now_ns - w->held_since_ns
                          : 0;

    /* From here on the worker may write its next contribution. */
    if (store_flush_push(w->model->ledger.store, w->push, err) != 0)
        return -1;
    w->sums.held_ns += held_ns;
    return co->engine->sends_no_orders
               ? 0
               : send_order(w, with_params, held_ns, err);
}

int
slot_order(struct worker_slot *w, const struct policy_host_release *how,
           bool *none, struct err *err)
{
    struct coordinator *co = w->coordinator;

    if (how->steps > WIRE_MAX_STEPS)
        return err_set(err, ERR_POLICY,
                       "policy \"%s\": %u local steps, at most %d are possible",
                       policy_host_get_policy(co->host), how->steps,
                       WIRE_MAX_STEPS);
    if (policy_fit_check_release(co->c.job, co->mode, how, err) != 0)
        return -1;
    if (!how->keep)
        co->n_given_back += w->order.carried.n;
    if (co->engine->take(w, how, none, err) != 0)
        return -1;
    return *none ? 0 : end_hold(w, !how->keep, err);
}

int
slot_fetch(struct worker_slot *w, struct err *err)
{
    return end_hold(w, false, err);
}

int
slot_repeat(struct worker_slot *w, struct err *err)
{
    w->coordinator->n_given_back += w->order.carried.n;
    if (ledger_repeat(&w->model->ledger, &w->order, err) != 0)
        return -1;
    return send_order(w, true, 0, err);
}

void
slot_retry(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct events *e = w->model->c.events;
    struct err err = ERR_INIT;

    events_begin(e, co->clock.now_ns, "retry");
    events_uint(e, "rank", w->rank);
    events_uint(e, "iteration", w->order.iteration);
    events_uint(e, "version", store_get_version(w->model->ledger.store));
    events_end(e);
    if (slot_repeat(w, &err) != 0)
        coordinator_fail(co, &err);
}

void
slot_stop(struct worker_slot *w)
{
    bool reads = w->state == SLOT_JOINED;

    if (!w->conn) {
        silence_end(w);
        if (w->state == SLOT_CUT &&
            w->coordinator->state.phase == COORDINATOR_ENDING)
            coordinator_worker_missed(w->coordinator, w);
        slot_set_state(w, SLOT_ABSENT);
        return;
    }
    w->may_finish = false;
    slot_set_state(w, SLOT_STOPPING);
    w->since_ns = clock_now_ns();
    if (reads || conn_send_type(w->conn, MSG_STOP) != 0)
        conn_close(w->conn, false);
}

/* The shared memory may have a descriptor but no mapping yet. */
static void
release_shared(struct worker_slot *w)
{
    if (!w->shared.base && w->shared.fd >= 0)
        close(w->shared.fd);
    shm_release(&w->shared);
    w->shared = SHM_NONE;
}

/* Frees the memory of contributions; the store first reads an uncommitted
 * one. */
int
slot_free_push(struct worker_slot *w, struct err *err)
{
    if (w->push && store_flush_push(w->model->ledger.store, w->push, err) != 0)
        return -1;
    if (!w->shared.base)
        mem_free(w->push);
    release_shared(w);
    w->push = NULL;
    return 0;
}

int
slot_prepare(struct worker_slot *w, bool share, struct err *err)
{
    release_params(w); /* held for the rank's previous process */
    if (!share && w->push && !w->shared.base)
        return 0;
    /* New memory for each process: the previous one may still run and write. */
    if (slot_free_push(w, err) != 0)
        return -1;
    if (share)
        w->shared.fd = shm_reserve("ebsp-push");
    return ASK_OPTIONAL(w->coordinator->engine->alloc_push, w, err);
}

int
slot_alloc_push(struct worker_slot *w, struct err *err)
{
    if (w->coordinator->c.share && w->shared.fd >= 0 &&
        shm_new_in(&w->shared, w->shared.fd, vector_bytes(w), SHM_PEERS_WRITE,
                   NULL) == 0)
        w->push = (float *)(void *)w->shared.base;
    /* In lockstep nothing arrives here. */
    if (!w->push)
        w->push = mem_reserve(vector_bytes(w));
    return w->push ? 0 : shortage_fail(err, "the gradients of a worker");
}

void
slot_release(struct worker_slot *w)
{
    order_release(&w->order);
    liars_release(w);
    link_meter_clear(&w->meter);
    release_params(w);
    if (!w->shared.base)
        mem_free(w->push);
    mem_free(w->packed);
    release_shared(w);
}
