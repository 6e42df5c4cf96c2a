/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "core/job/codec_bytes.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/io/gauge.h"

#include <ebsp/policy.h>

/* A link that is silent for longer no longer holds up the other workers. */
#define TURN_NS (2 * NS_PER_S)

/* ---- the gauge of a connection ------------------------------------------- */

void
link_meter_clear(struct link_meter *m)
{
    mem_free(m->gauge);
    *m = (struct link_meter){0};
}

void
link_meter_start_gauge(struct worker_slot *w, uint32_t out_bytes,
                       uint32_t in_bytes, link_meter_fn *on_gauged)
{
    w->meter.gauge = gauge_start(w->conn, out_bytes, in_bytes);
    w->meter.on_gauged = on_gauged;
    w->meter.heard_ns = clock_now_ns();
}

bool
link_meter_awaits_echo(const struct worker_slot *w)
{
    return w->meter.gauge;
}

int
link_meter_on_echo(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err)
{
    struct link_meter *m = &w->meter;
    struct gauge *g = m->gauge;
    const struct gauge_result *r;

    (void)body;
    if (gauge_on_echo(g, h, err) != 0)
        return -1;
    m->heard_ns = clock_now_ns();
    w->sums.bytes_echoed += h->body_len;
    r = gauge_get_result(g);
    if (!r)
        return 0;
    w->sums.bytes_probed += r->n_sent;
    m->gauge = NULL; /* on_gauged may start the next one */
    m->on_gauged(w, &r->path);
    mem_free(g);
    return 0;
}

/* ---- what a policy is told at a join ------------------------------------- */

bool
link_meter_is_wanted(const struct coordinator *co)
{
    return co->c.policy->p.needs & EBSP_CAN_BITS;
}

static bool
has_turn(const struct worker_slot *w)
{
    return w->conn && w->meter.state == LINK_METER_RUNNING &&
           clock_now_ns() - w->meter.heard_ns < TURN_NS;
}

static bool
is_waiting(const struct worker_slot *w)
{
    return w->conn && w->meter.state == LINK_METER_WAITING;
}

bool
link_meter_is_busy(const struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (has_turn(&co->slot[i]) || is_waiting(&co->slot[i]))
            return true;
    return false;
}

static void
finish(struct worker_slot *w, const struct msg_path *path)
{
    struct link_meter *m = &w->meter;

    m->state = LINK_METER_DONE;
    m->path = *path;
    w->coordinator->n_links_metered++;
    log_info(w->coordinator->c.log, "run",
             "link rank=%u rate=%.3gMbit/s latency=%.3fms", w->rank,
             path->rate * 8 / 1e6, path->latency * 1e3);
    link_meter_advance(w->coordinator);
    if (m->delays_ready && w->state == SLOT_JOINED)
        slot_become_ready(w);
}

/* Workers are measured one after the other, because they share the
 * coordinator's link. */
void
link_meter_advance(struct coordinator *co)
{
    struct worker_slot *next = NULL;

    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        if (has_turn(w))
            return;
        if (!next && is_waiting(w) && !w->meter.gauge)
            next = w;
    }
    if (!next || ASK_OPTIONAL(co->placement->is_measuring, co))
        return;
    next->meter.state = LINK_METER_RUNNING;
    link_meter_start_gauge(next, GAUGE_MAX_BYTES, 0, finish);
}

void
link_meter_begin(struct worker_slot *w)
{
    if (!link_meter_is_wanted(w->coordinator) || !slot_has_link(w) ||
        w->meter.state != LINK_METER_UNUSED)
        return;
    w->meter.state = LINK_METER_WAITING;
    link_meter_advance(w->coordinator);
}

/* Where workers go on by themselves, a late one is taking part already. */
bool
link_meter_delays_ready(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct link_meter *m = &w->meter;

    m->delays_ready =
        (m->state == LINK_METER_WAITING || m->state == LINK_METER_RUNNING) &&
        (co->state.phase == COORDINATOR_STARTING ||
         !co->engine->sends_no_orders);
    return m->delays_ready;
}

int
link_meter_get(const struct worker_slot *w, struct policy_host_link *link,
               struct err *err)
{
    const struct coordinator *co = w->coordinator;

    *link = (struct policy_host_link){0};
    if (!link_meter_is_wanted(co))
        return 0;
    link->rate = (uint64_t)w->meter.path.rate;
    link->latency_ns = (int64_t)(w->meter.path.latency * NS_PER_S);
    link->is_routed = ASK_OPTIONAL(co->placement->has_routes, co);
    link->values = co->model->t->n_floats;
    return job_count_codec_bytes(co->c.job, &link->bytes, err);
}

/* ---- exchanges ----------------------------------------------------------- */

static uint64_t
count_bytes(const struct worker_slot *w)
{
    return w->conn ? conn_get_sent(w->conn) + conn_get_received(w->conn) : 0;
}

void
link_meter_on_order(struct worker_slot *w)
{
    w->meter.bytes_before = count_bytes(w);
}

/* Whatever the worker has not spent on its work since the order has gone into
 * the exchange. */
void
link_meter_amend_push(const struct worker_slot *w,
                      struct policy_host_push *push)
{
    const struct coordinator *co = w->coordinator;
    const struct work_times *t = &w->push_msg.times;
    int64_t ns = co->clock.now_ns - w->ordered_ns - t->data_ns - t->compute_ns -
                 w->away_ns;

    if (!slot_has_link(w) || co->placement->is_bypassed || !w->conn)
        return;
    push->bytes = count_bytes(w) - w->meter.bytes_before;
    push->transfer_ns = ns > 0 ? ns : 0;
}
