/* SPDX-License-Identifier: Apache-2.0 */
/* Orders for the built-in network, and what their answers must be. */
#include "base/buf.h"
#include "core/rundir/event.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/network/network.h"

#define MAX_REST ((size_t)WIRE_MAX_STEPS * 64) /* bytes of JSON */

static_assert(WIRE_MAX_STEPS <= EVENT_MAX_STEPS, "readers refuse the event");

/* ---- orders -------------------------------------------------------------- */

/* Is there a worker, present or expected, that owns this shard? */
static bool
has_owner(const struct coordinator *co, uint32_t shard)
{
    for (uint32_t i = shard; i < co->n_slots; i += co->model->ledger.shards.n)
        if (slot_is(&co->slot[i], SLOT_REMAINING))
            return true;
    return false;
}

/* Returns the rank whose shard the worker takes its next mini-batch from: its
 * own, or when that is empty the shard of a worker that is gone for good. */
static uint32_t
find_work(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (!assign_has(co->model->ledger.assign, w->rank))
        for (uint32_t i = 0; i < co->model->ledger.shards.n; i++)
            if (assign_has(co->model->ledger.assign, i) && !has_owner(co, i))
                return i;
    return w->rank;
}

bool
network_has_work(const struct worker_slot *w)
{
    return assign_has(w->model->ledger.assign, find_work(w));
}

int
network_take(struct worker_slot *w, const struct policy_host_release *how,
             bool *none, struct err *err)
{
    return ledger_take(&w->model->ledger, &w->order, find_work(w), how, none,
                       err);
}

struct msg_cursor
network_get_key(const struct worker_slot *w)
{
    const struct data_cursor *at = w->order.cursor;

    if (w->order.is_empty)
        return (struct msg_cursor){0};
    return (struct msg_cursor){at->epoch, at->shard, at->first, at->count};
}

/* The mini-batches of an order after the first one, as JSON. */
static void
add_rest(struct buf *b, const struct order *order)
{
    for (uint32_t i = 1; i < order->n; i++) {
        const struct data_cursor *c = &order->cursor[i];

        buf_addf(b, "%s[%u,%llu,%u,%u]", i > 1 ? "," : "[", c->epoch,
                 (unsigned long long)c->first, c->count, c->shard);
    }
    buf_adds(b, "]");
}

void
network_describe_order(const struct worker_slot *w, struct events *e)
{
    const struct order *o = &w->order;

    if (o->n > 0) {
        events_uint(e, "epoch", o->cursor[0].epoch);
        events_uint(e, "first", o->cursor[0].first);
        events_uint(e, "count", o->cursor[0].count);
        if (o->cursor[0].shard)
            events_uint(e, "shard", o->cursor[0].shard);
    }
    events_uint(e, "steps", o->n);
    if (o->n > 1) {
        struct buf rest = BUF_INIT(MAX_REST);

        add_rest(&rest, o);
        events_json(e, "rest", rest.bad ? "null" : rest.data);
        buf_release(&rest);
    }
}

/* ---- answers ------------------------------------------------------------- */

/* Only a time limit lets a worker do fewer steps than it was ordered. */
bool
network_take_answer(struct worker_slot *w)
{
    const struct msg_push *m = &w->push_msg;
    const struct order *o = &w->order;
    size_t may_miss = o->flags & MSG_ORDER_PARTIAL ? w->model->t->n_floats : 0;

    if (m->is_long != ((o->flags & MSG_ORDER_TERMS) != 0) ||
        m->missing > may_miss)
        return false;
    if (m->n_steps == o->n)
        return m->samples == o->samples;
    return o->terms.limit_ns > 0 && m->n_steps > 0 && m->n_steps < o->n &&
           m->samples == order_count_samples(o, m->n_steps);
}

/* The steps that a time limit has left undone return to the queue. */
int
network_accept(struct worker_slot *w, struct err *err)
{
    struct coordinator *co = w->coordinator;

    co->n_given_back += w->order.n - w->push_msg.n_steps;
    return ledger_trim(&w->model->ledger, &w->order, w->push_msg.n_steps, err);
}
