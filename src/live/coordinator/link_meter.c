/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator sends PROBEs, one at a time, and the worker answers each with
 * an empty one.  The first are empty and show the latency.  Then they double in
 * size until two in a row take long enough to be timed; the first of these may
 * have profited from the burst of a traffic shaper, or have met a busy machine.
 * So a slow link costs about a tenth of a second, and few bytes.
 *
 * Workers are measured one after the other, because they share the
 * coordinator's link. */
#include "base/clock.h"
#include "base/mem.h"
#include "core/job/codec_bytes.h"
#include "live/coordinator/coordinator_impl.h"

#include <ebsp/policy.h>

#include <math.h>

#define EMPTY_PROBES 3
#define FIRST_BYTES  ((uint32_t)8 << 10)
#define LONG_NS      (NS_PER_S / 50)
/* A probe that takes longer than this no longer holds up the other workers. */
#define TURN_NS (2 * NS_PER_S)

bool
link_meter_is_wanted(const struct coordinator *co)
{
    return co->c.policy->p.needs & EBSP_CAN_BITS;
}

static void
send_probe(struct worker_slot *w, uint32_t bytes)
{
    void *zeros = mem_alloc(bytes, 1);

    w->meter.bytes = bytes;
    w->meter.sent_ns = clock_now_ns();
    if (!zeros || conn_send(w->conn, MSG_PROBE, zeros, bytes, NULL, 0, NULL,
                            NULL, NULL) != 0)
        conn_close(w->conn, false);
    mem_free(zeros);
}

bool
link_meter_is_running(const struct worker_slot *w)
{
    return w->conn && w->meter.state == LINK_METER_RUNNING;
}

static bool
has_turn(const struct worker_slot *w)
{
    return link_meter_is_running(w) &&
           clock_now_ns() - w->meter.sent_ns < TURN_NS;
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

void
link_meter_advance(struct coordinator *co)
{
    struct worker_slot *next = NULL;

    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        if (has_turn(w))
            return;
        if (!next && is_waiting(w))
            next = w;
    }
    if (!next || ASK_OPTIONAL(co->placement->is_measuring, co))
        return;
    next->meter.state = LINK_METER_RUNNING;
    send_probe(next, 0);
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

/* Takes the time of a probe, and returns the size of the next; 0: none follows.
 * A distant link needs longer probes, while TCP's window opens. */
static uint32_t
time_probe(struct link_meter *m, int64_t ns)
{
    int64_t bulk_ns = ns > m->round_trip_ns ? ns - m->round_trip_ns : 1;
    double rate = m->bytes / (double)bulk_ns * (double)NS_PER_S;
    bool is_long = bulk_ns >= LONG_NS && bulk_ns >= 2 * m->round_trip_ns;
    bool is_timed = is_long || m->bytes == FRAME_MAX_BODY;
    bool is_done = is_timed && m->was_long;

    m->rate = is_done && !is_long ? fmax(m->rate, rate) : rate;
    m->was_long = is_timed;
    return is_done ? 0 : is_timed ? m->bytes : 2 * m->bytes;
}

static void
finish(struct worker_slot *w)
{
    struct link_meter *m = &w->meter;

    m->state = LINK_METER_DONE;
    w->coordinator->n_links_metered++;
    log_info(w->coordinator->c.log, "run",
             "link rank=%u rate=%.3gMbit/s latency=%.3fms", w->rank,
             m->rate * 8 / 1e6, (double)m->round_trip_ns / 2e6);
    link_meter_advance(w->coordinator);
    if (m->delays_ready && w->state == SLOT_JOINED)
        slot_become_ready(w);
}

int
link_meter_on_probe(struct worker_slot *w, const struct frame_head *h,
                    const void *body, struct err *err)
{
    struct link_meter *m = &w->meter;
    int64_t ns = clock_now_ns() - m->sent_ns;
    uint32_t bytes;

    (void)body;
    if (h->body_len > 0)
        return err_set(err, ERR_PROTO, "PROBE: an answer has no body");
    w->sums.bytes_probed += m->bytes;
    if (m->n_probes++ == 0 || ns < m->round_trip_ns)
        m->round_trip_ns = ns;
    if (m->n_probes <= EMPTY_PROBES)
        bytes = m->n_probes < EMPTY_PROBES ? 0 : FIRST_BYTES;
    else if ((bytes = time_probe(m, ns)) == 0) {
        finish(w);
        return 0;
    }
    send_probe(w, bytes);
    return 0;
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
    link->rate = (uint64_t)w->meter.rate;
    link->latency_ns = w->meter.round_trip_ns / 2;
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
