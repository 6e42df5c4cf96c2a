/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/grants.h"

#include "base/clock.h"
#include "base/err.h"
#include "live/worker/agent/agent.h"
#include "live/worker/agent/call_times.h"

#include <string.h>

#define MAX_UNSENT ((size_t)16 << 20) /* bytes */

static_assert(PACKET_ADVICE == MSG_GRANT_ADVICE, "it is passed on");
/* NOLINTNEXTLINE(misc-redundant-expression) */
static_assert(PACKET_CLOSED == MSG_GRANT_CLOSED, "it is passed on");

void
grants_init(struct grants *g, struct agent *a, struct call_times *times)
{
    *g = (struct grants){.agent = a,
                         .times = times,
                         .passes.max = FRAME_MAX_BODY,
                         .is_closed = true,
                         .last.most_size = UINT64_MAX,
                         .unsent.max = MAX_UNSENT};
}

void
grants_release(struct grants *g)
{
    buf_release(&g->passes);
    buf_release(&g->unsent);
}

/* ---- to the program ------------------------------------------------------ */

/* A program that has emptied its socket says so before it waits. */
static void
flush(struct grants *g)
{
    struct buf *b = &g->unsent;
    struct packet_grant p;
    size_t n = 0;

    for (; n < b->len; n += sizeof p) {
        memcpy(&p, b->data + n, sizeof p);
        if (packet_send(g->agent->deal_fd, &p.head, NULL, 0, NULL, 0) != 0)
            break;
    }
    if (n == 0)
        return;
    b->len -= n;
    memmove(b->data, b->data + n, b->len);
}

void
grants_end_wait(struct grants *g)
{
    if (g->idle_since_ns)
        g->times->idle_ns += clock_now_ns() - g->idle_since_ns;
    g->idle_since_ns = 0;
}

static void
pass_on(struct grants *g, const struct msg_grant *m)
{
    const struct packet_grant p = {.head = {PACKET_GRANT, sizeof p},
                                   .serial = m->serial,
                                   .flags = m->flags,
                                   .batch = m->batch,
                                   .kept = m->kept,
                                   .kept_size = m->kept_size,
                                   .most_size = m->most_size};

    if (m->serial == g->told.serial && m->batch != MSG_GRANT_ADVICE) {
        g->is_closed |= m->batch == MSG_GRANT_CLOSED;
        g->n_granted += m->batch != MSG_GRANT_CLOSED;
        grants_end_wait(g);
    }
    buf_add(&g->unsent, &p, sizeof p);
    flush(g);
}

int
grants_on_grant(struct grants *g, const void *body, size_t n, struct err *err)
{
    struct msg_grant m;

    if (msg_get_grant(&m, body, n, err) != 0)
        return -1;
    g->last = m;
    g->came_ns = clock_now_ns();
    pass_on(g, &m);
    return buf_ok(&g->unsent, err);
}

void
grants_cut_off(struct grants *g)
{
    g->is_cut_off = true;
    g->came_ns = 0;
    g->last.serial = g->told.serial;
    g->last.batch = MSG_GRANT_CLOSED;
    if (!g->is_closed)
        pass_on(g, &g->last);
}

void
grants_on_idle(struct grants *g, size_t n)
{
    struct packet_idle p;

    (void)packet_read(&p, sizeof p, g->agent->packet, n);
    if (p.n_granted == g->n_granted && !g->is_closed && !g->idle_since_ns)
        g->idle_since_ns = clock_now_ns();
    flush(g);
}

/* ---- to the coordinator -------------------------------------------------- */

static uint32_t
count_passes(const struct grants *g)
{
    return (uint32_t)(g->passes.len / sizeof(struct ebsp_pass));
}

static struct ebsp_pass *
get_pass(const struct grants *g, uint32_t i)
{
    return (struct ebsp_pass *)(void *)g->passes.data + i;
}

static void
send_passes(struct grants *g, double slowness)
{
    int64_t now_ns = clock_now_ns();
    const struct msg_passes m = {
        .serial = g->told.serial,
        .window = g->told.window,
        .batches = g->told.batches,
        .flags = g->told.flags,
        .load_ns = g->told.load_ns,
        .echo_ns = g->came_ns ? g->last.sent_ns + (now_ns - g->came_ns) : 0,
        .slowness = emulator_round(slowness),
        .n_passes = count_passes(g)};
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_passes(&body, &m);
    for (uint32_t i = 0; i < m.n_passes; i++) {
        msg_put_pass(&body, get_pass(g, i));
        if (get_pass(g, i)->state == EBSP_PASS_BEGUN ||
            get_pass(g, i)->state == EBSP_PASS_ENDED) {
            g->emulation.began_ns = now_ns;
            g->emulation.told_ns = g->told.told_ns;
        }
    }
    if (!g->is_cut_off)
        agent_send(g->agent, MSG_PASSES, &body);
    buf_release(&body);
    buf_clear(&g->passes);
}

/* Describes the passes that have ended.  `n_steps` is 0 if none has. */
static struct emulator_order
describe_ended(struct grants *g)
{
    int64_t own_ns =
        clamp_ns(g->told.told_ns - g->emulation.told_ns, WIRE_MAX_PASS_NS);
    struct msg_collect m = {.flags = EBSP_COLLECT_WHOLE};
    int64_t stated_ns = 0; /* this leaves out the loading */

    for (uint32_t i = 0; i < count_passes(g); i++) {
        const struct ebsp_pass *p = get_pass(g, i);

        if (p->samples > g->emulation.most_samples)
            g->emulation.most_samples = p->samples;
        if (p->state == EBSP_PASS_ENDED) {
            m.batches++;
            stated_ns += p->ns;
            m.samples += p->samples;
        }
    }
    if (m.batches == 0)
        return (struct emulator_order){0};
    m.total = g->emulation.most_samples;
    return (struct emulator_order){
        .iteration = ++g->emulation.n_passes,
        .n_steps = m.batches,
        .size = call_times_get_size(&m, &g->agent->job),
        .start_ns = g->emulation.began_ns,
        .computed_ns = g->emulation.began_ns + own_ns,
        .compute_ns = stated_ns > 0 ? clamp_ns(stated_ns, own_ns) : own_ns};
}

void
grants_end_hold(struct grants *g, double slowness)
{
    const struct emulator_order *o = &g->agent->timing;
    int64_t ns =
        clamp_ns(o->compute_ns + clock_now_ns() - o->computed_ns, INT64_MAX);

    for (uint32_t i = 0; i < count_passes(g); i++)
        if (get_pass(g, i)->ns > 0)
            get_pass(g, i)->ns = clamp_ns(ns / o->n_steps, WIRE_MAX_PASS_NS);
    g->times->emulated_ns += ns;
    g->times->unslowed_ns += (double)ns / slowness;
    g->emulation.is_holding = false;
    agent_read_on(g->agent);
    send_passes(g, slowness);
}

static void
begin_window(struct grants *g)
{
    g->is_cut_off = g->is_closed = false;
    g->n_granted = 0;
    g->emulation.began_ns = clock_now_ns();
    g->emulation.told_ns = g->told.told_ns;
}

int
grants_on_passes(struct grants *g, size_t n, bool may_hear, struct err *err)
{
    struct agent *a = g->agent;
    uint64_t serial = g->told.serial;

    grants_end_wait(g);
    flush(g);
    if (packet_in_passes(&g->told, a->packet, n, &g->passes, err) != 0)
        return -1;
    if (g->told.serial != serial)
        begin_window(g);
    if (!may_hear)
        grants_cut_off(g);
    if (g->told.has_more)
        return 0;
    if (!g->is_cut_off && (a->emulator.is_slow || a->emulator.pace_ms > 0)) {
        a->timing = describe_ended(g);
        g->emulation.is_holding = a->timing.n_steps > 0;
    }
    if (g->emulation.is_holding)
        uv_poll_stop(&a->poll);
    else
        send_passes(g, 1);
    return 0;
}
