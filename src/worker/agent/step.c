/* SPDX-License-Identifier: Apache-2.0 */
/* One iteration of an agent, from the bottom up: mini-batches and order go to
 * the program, its push goes to the coordinator. */
#include "base/clock.h"
#include "base/vec.h"
#include "worker/agent/agent.h"
#include "worker/worker_impl.h"

#include <ebsp/client.h>
#include <ebsp/policy.h>

#include <errno.h>
#include <string.h>
#include <time.h>

#define NS_PER_MS 1000000

/* ---- to the coordinator -------------------------------------------------- */

static void
send_used(const struct agent *a, const struct msg_used *m)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_used(&body, m);
    if (m->kind == MSG_USED_PUSHED)
        buf_add(&body, a->arrays.data, a->arrays.len);
    agent_send(a, MSG_USED, &body);
    buf_release(&body);
}

void
agent_finish(struct agent *a)
{
    struct worker *w = a->w;

    a->stage = AGENT_WAITING;
    if (!w->ready) {
        send_used(a, &(struct msg_used){.kind = MSG_USED_IN_VAIN,
                                        .serial = a->n_used});
        worker_send_ready(w);
        return;
    }
    send_used(a, &a->used);
    if (a->used.kind == MSG_USED_PUSHED)
        worker_send_push(w);
    else
        w->push_sent_ns = clock_now_ns();
}

/* Holds the result back for as long as a slower machine would compute.  The
 * loop's timers count milliseconds, so the last one is slept. */
static void
emulate(uv_timer_t *t)
{
    struct agent *a = t->data;
    double factor;
    int64_t left =
        emulator_get_end(&a->emulator, &a->timing, &factor) - clock_now_ns();

    if (left > NS_PER_MS) {
        loop_start_timer(t, emulate, left / NS_PER_MS);
        return;
    }
    uv_timer_stop(t);
    if (left > 0)
        (void)nanosleep(&(struct timespec){.tv_nsec = left}, NULL);
    a->result.times.compute_ns += clock_now_ns() - a->timing.computed_ns;
    a->result.factor = emulator_round(factor);
    agent_finish(a);
}

int
agent_emulate(struct agent *a, const char *slow, double pace_ms,
              struct err *err)
{
    if (emulator_set(&a->emulator, slow, pace_ms, err) != 0)
        return -1;
    if (a->stage == AGENT_EMULATING)
        emulate(&a->timer);
    return 0;
}

/* ---- from the program ---------------------------------------------------- */

/* Zeroes absent gradients.  A level that has not changed is absent, too, so
 * that a constant keeps its bits: even a mean of equal numbers is rounded. */
static void
complete_push(struct agent *a)
{
    const struct compute *c = &a->compute;
    char *absent = a->arrays.data + a->arrays.len - c->t->n;

    for (size_t i = 0; i < c->t->n; i++) {
        const struct segment *s = &c->t->seg[i];
        void *pushed = c->push + s->offset;
        const void *pulled = c->params + s->offset;
        size_t n_bytes = s->count * sizeof(float);

        if (s->is_level && absent[i])
            memcpy(pushed, pulled, n_bytes);
        else if (s->is_level)
            absent[i] = (char)(memcmp(pushed, pulled, n_bytes) == 0);
        else if (absent[i])
            memset(pushed, 0, n_bytes);
    }
}

static int64_t
clamp(int64_t ns, int64_t most)
{
    return ns < 0 ? 0 : ns < most ? ns : most;
}

/* Divides the time since the order into evaluating, data and computing. */
static void
account(struct agent *a, const struct packet_push *p)
{
    struct work_times *t = &a->result.times;
    struct emulator_order *o = &a->timing;

    o->n_steps = a->result.n_steps;
    o->computed_ns = clock_now_ns();
    a->used.away_ns = clamp(p->away_ns, o->computed_ns - o->start_ns);
    o->start_ns += a->used.away_ns;
    t->data_ns = clamp(p->data_ns, o->computed_ns - o->start_ns);
    t->compute_ns = o->compute_ns = o->computed_ns - o->start_ns - t->data_ns;
}

/* a->arrays has those of the push. */
static int
take_push(struct agent *a, const struct packet_push *p, struct err *err)
{
    struct compute *c = &a->compute;
    struct msg_push *m = &a->result;

    if (p->batches > a->n_dealt - a->n_used)
        return err_set(
            err, ERR_PROTO,
            "the program has pushed mini-batches that it was not dealt");
    a->n_used += p->batches;
    a->used = (struct msg_used){.kind = MSG_USED_SKIPPED, .serial = a->n_used};
    if (p->samples == 0) {
        agent_finish(a);
        return 0;
    }
    complete_push(a);
    if (compressor_run(&c->compressor, &a->order, c->push, c->t->n_floats,
                       err) != 0)
        return -1;
    a->used.kind = MSG_USED_PUSHED;
    a->used.has_loss = p->has_loss;
    a->used.n_groups = c->job.program.model.n_groups;
    a->used.n_tensors = (uint32_t)c->t->n;
    m->samples = p->samples;
    m->n_steps =
        p->steps > 0 && p->steps < a->deal.steps ? p->steps : a->deal.steps;
    m->loss = p->has_loss ? p->loss : 0;
    m->norm = optim_norm(c->t, c->push);
    account(a, p);
    a->stage = AGENT_EMULATING;
    emulate(&a->timer);
    return 0;
}

int
agent_on_push(struct agent *a, size_t n, struct err *err)
{
    struct packet_push p;

    if (packet_in_push(&p, &a->compute.job.program.model, a->packet, n,
                       &a->arrays, err) != 0)
        return -1;
    return take_push(a, &p, err);
}

/* --echo: answers in the place of the program, with zeros. */
static int
echo(struct agent *a, struct err *err)
{
    const struct compute *c = &a->compute;
    const struct program_model *m = &c->job.program.model;
    struct packet_push p = {.batches = m->batches ? a->deal.steps : 0,
                            .samples = (uint64_t)a->deal.steps * c->job.batch};

    vec_set_scaled(c->push, 0, c->params, c->t->n_floats);
    buf_clear(&a->arrays);
    for (uint32_t g = 0; g < m->n_groups; g++)
        msg_put_setting(&a->arrays, &(struct msg_setting){.epsilon = 1});
    for (size_t i = 0; i < c->t->n; i++)
        buf_u8(&a->arrays, c->t->seg[i].is_level);
    return buf_ok(&a->arrays, err) == 0 ? take_push(a, &p, err) : -1;
}

/* ---- to the program ------------------------------------------------------ */

static uint32_t
get_flags(const struct agent *a)
{
    const uint32_t pulls =
        MSG_ORDER_PARAMS | MSG_ORDER_SHARED | MSG_ORDER_PIECES;
    bool is_local = a->order.contribution != EBSP_PUSH_GRADIENT ||
                    a->compute.job.program.model.optimizer == PROGRAM_OWN;
    bool is_fresh =
        (a->deal.flags & MSG_DEAL_FRESH) || (a->order.flags & MSG_ORDER_FRESH);

    if (a->deal.flags & MSG_DEAL_OVER)
        return EBSP_ORDER_OVER;
    return (a->order.flags & pulls ? 0 : EBSP_ORDER_KEEP) |
           (is_local ? EBSP_ORDER_LOCAL : 0) |
           (is_fresh ? EBSP_ORDER_FRESH : 0);
}

static void
hand_over(struct agent *a)
{
    const struct compute *c = &a->compute;
    struct packet_order p = {.head = {PACKET_ORDER, sizeof p},
                             .flags = get_flags(a),
                             .steps = a->deal.steps,
                             .evaluates =
                                 (a->deal.flags & MSG_DEAL_EVALUATES) != 0,
                             .region = PACKET_FD_PULLED,
                             .lr_factor = a->order.lr,
                             .limit_ns = a->order.terms.limit_ns,
                             .version = a->order.version,
                             .steps_done = a->deal.steps_done};

    if (c->params != c->own) {
        p.region = PACKET_FD_PUBLISHED;
        p.offset = (uint64_t)((const char *)c->params - c->published.base);
    }
    (void)packet_send(a->fd, &p.head, NULL, 0, NULL); /* else it has ended */
}

void
agent_feed(struct agent *a, size_t have)
{
    struct err err = ERR_INIT;
    int64_t now = clock_now_ns();

    if (a->stage != AGENT_PULLING || have < a->compute.t->n_floats)
        return;
    a->result.times.pull_ns = now - a->timing.start_ns;
    a->timing.start_ns = now;
    a->stage = a->deal.flags & MSG_DEAL_OVER ? AGENT_OVER : AGENT_WORKING;
    if (a->stage == AGENT_OVER || !a->w->join.echo)
        hand_over(a);
    else if (echo(a, &err) != 0)
        uplink_end(&a->w->up, &err);
}

void
agent_end_feed(struct agent *a)
{
    if (a->stage == AGENT_PULLING)
        a->stage = AGENT_WAITING;
}

void
agent_order(struct agent *a, const struct msg_order *o, size_t have)
{
    msg_order_release(&a->order);
    a->order = *o;
    a->result =
        (struct msg_push){.iteration = o->iteration, .version = o->version};
    a->timing = (struct emulator_order){
        .iteration = o->iteration, .size = 1, .start_ns = clock_now_ns()};
    a->stage = AGENT_PULLING;
    if (a->deal.flags & MSG_DEAL_FRESH)
        compute_reset(&a->compute);
    agent_feed(a, have);
}

/* After a lost connection a DEAL repeats mini-batches that the program has. */
int
agent_on_deal(struct agent *a, const void *body, size_t n, struct err *err)
{
    struct packet_deal p = {.head = {PACKET_DEAL, sizeof p}};
    struct packet_batch b;
    struct msg_deal m;
    size_t n_new = 0;

    if (msg_get_deal(&m, body, n, err) != 0)
        return -1;
    if (m.serial > a->n_dealt)
        return err_set(err, ERR_PROTO, "DEAL: mini-batches are missing");
    for (uint32_t i = 0; i < m.n; i++) {
        b.epoch = rd_u32(&m.batches);
        b.index = rd_u32(&m.batches);
        if (m.serial + i >= a->n_dealt)
            memcpy(a->packet + n_new++ * sizeof b, &b, sizeof b);
    }
    a->n_dealt += n_new;
    p.answers = m.flags & MSG_DEAL_ANSWERS;
    if (p.answers)
        a->ask.wants = false;
    else
        a->deal = m;
    if ((n_new == 0 && !p.answers) || a->w->join.echo)
        return 0;
    if (packet_send(a->deal_fd, &p.head, a->packet, n_new * sizeof b, NULL) !=
            0 &&
        errno == EAGAIN) {
        err_set(err, ERR_PROTO, "the program does not take its mini-batches");
        uplink_end(&a->w->up, err);
    }
    return 0;
}
