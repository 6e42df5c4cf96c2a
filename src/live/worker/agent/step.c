/* SPDX-License-Identifier: Apache-2.0 */
/* One iteration of an agent: the mini-batches and the order go to the program,
 * and its push goes to the coordinator. In between the order follows the rules
 * of step/order.h. Read the file from the bottom up. */
#include "base/clock.h"
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"

#include <ebsp/client.h>
#include <ebsp/policy.h>

#include <errno.h>
#include <string.h>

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

/* Returns the mini-batches whose work will never be pushed. */
static void
give_back(struct agent *a)
{
    a->ahead.push = (struct packet_push){0};
    send_used(
        a, &(struct msg_used){.kind = MSG_USED_IN_VAIN, .serial = a->n_used});
}

/* Called when the program waits for its next order. Sends the result of the
 * last one, or READY if that order came over an earlier connection. */
static void
finish(struct agent *a)
{
    struct worker *w = a->w;
    bool was_ahead = w->overlap.is_running;

    a->stage = AGENT_WAITING;
    if (was_ahead)
        worker_end_overlap(w);
    if (!w->ready) {
        give_back(a);
        worker_send_ready(w);
        return;
    }
    if (was_ahead)
        return;
    send_used(a, &a->used);
    if (a->used.kind == MSG_USED_PUSHED)
        worker_send_push(w);
    else
        w->push_sent_ns = clock_now_ns();
}

static void
emulate(uv_timer_t *t)
{
    struct agent *a = t->data;
    double factor;

    if (!agent_has_emulated(a, a->timing.iteration, &factor))
        return;
    a->order.result.times.compute_ns += clock_now_ns() - a->timing.computed_ns;
    a->order.result.factor = emulator_round(factor);
    finish(a);
}

/* ---- from the program ---------------------------------------------------- */

/* Zeroes absent gradients.  A level that has not changed is absent, too, so
 * that a constant keeps its bits: even a mean of equal numbers is rounded. */
static void
complete_push(struct agent *a, size_t notice_size)
{
    const struct segtab *t = a->order.t;
    const struct step_state *state = a->order.state;
    char *absent = a->arrays.data + a->arrays.len - notice_size - t->n;

    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];
        void *pushed = state->push + s->offset;
        const void *pulled = state->params + s->offset;
        size_t n_bytes = s->count * sizeof(float);

        if (s->is_level && absent[i])
            memcpy(pushed, pulled, n_bytes);
        else if (s->is_level)
            absent[i] = (char)(memcmp(pushed, pulled, n_bytes) == 0);
        else if (absent[i])
            memset(pushed, 0, n_bytes);
    }
}

/* Divides the time since the order into evaluating, data and computing. */
static void
account(struct agent *a, const struct packet_push *p)
{
    struct work_times *t = &a->order.result.times;
    struct emulator_order *o = &a->timing;

    o->n_steps = p->steps;
    o->computed_ns = clock_now_ns();
    a->used.away_ns = clamp_ns(p->away_ns, o->computed_ns - o->start_ns);
    o->start_ns += a->used.away_ns;
    t->data_ns = clamp_ns(p->data_ns, o->computed_ns - o->start_ns);
    t->compute_ns = o->compute_ns = o->computed_ns - o->start_ns - t->data_ns;
}

/* Completes the answer to the order from the program's push, and from that of
 * the overlap before. */
static int
answer(struct agent *a, struct packet_push p, struct err *err)
{
    struct msg_push *m = &a->order.result;

    a->used = (struct msg_used){.kind = a->has_ended ? MSG_USED_ENDED
                                                     : MSG_USED_SKIPPED,
                                .serial = a->n_used,
                                .epoch_end = p.epoch_end};
    agent_ahead_merge(a, &p);
    if (p.samples == 0) {
        step_order_abandon(&a->order);
        return 0;
    }
    m->samples = p.samples;
    m->n_steps = p.steps < a->deal.steps ? p.steps : a->deal.steps;
    m->loss = p.has_loss ? p.loss : 0;
    complete_push(a, p.notice_size);
    if (step_order_end(&a->order, err) != 0)
        return -1;
    a->used.kind = MSG_USED_PUSHED;
    a->used.has_loss = p.has_loss;
    a->used.n_groups = a->job.program.model.n_groups;
    a->used.n_tensors = (uint32_t)a->order.t->n;
    a->used.weight = p.weight;
    a->used.notice_size = (uint32_t)p.notice_size;
    return 0;
}

/* a->arrays has the push's optimizer settings, absent tensors and notice. */
static int
take_push(struct agent *a, struct packet_push *p, struct err *err)
{
    if (p->batches > a->n_dealt - a->n_used)
        return err_set(
            err, ERR_PROTO,
            "the program has pushed mini-batches that it was not dealt");
    a->n_used += p->batches;
    if (p->steps == 0 || p->steps > a->n_ordered)
        p->steps = a->n_ordered;
    if ((a->w->overlap.is_running ? agent_ahead_keep(a, p, err)
                                  : answer(a, *p, err)) != 0)
        return -1;
    if (p->samples == 0) {
        finish(a);
        return 0;
    }
    account(a, p);
    a->stage = AGENT_EMULATING;
    if (p->batches == 0 && a->job.program.model.has_whole_steps)
        finish(a); /* it has computed nothing */
    else
        emulate(&a->timer);
    return 0;
}

static int
on_push(struct agent *a, size_t n, struct err *err)
{
    struct packet_push p;

    if (packet_in_push(&p, &a->job.program.model, a->packet, n, &a->arrays,
                       err) != 0)
        return -1;
    return take_push(a, &p, err);
}

/* Under --echo the agent makes up the push that the program would send. */
static int
echo(struct agent *a, struct err *err)
{
    const struct segtab *t = a->order.t;
    const struct program_model *m = &a->job.program.model;
    struct packet_push p = {.batches = m->batches ? a->deal.steps : 0,
                            .samples = (uint64_t)a->deal.steps * a->job.batch};

    step_order_echo(&a->order);
    buf_clear(&a->arrays);
    for (uint32_t g = 0; g < m->n_groups; g++)
        msg_put_setting(&a->arrays, &(struct msg_setting){.epsilon = 1});
    for (size_t i = 0; i < t->n; i++)
        buf_u8(&a->arrays, t->seg[i].is_level);
    return buf_ok(&a->arrays, err) == 0 ? take_push(a, &p, err) : -1;
}

/* Answers an order that the program cannot take, or that leaves it no step. */
static int
take_no_push(struct agent *a, struct err *err)
{
    a->n_ordered = 0;
    return take_push(a, &(struct packet_push){0}, err);
}

/* An order without steps asks for the worker's model, or for the work in it.
 * The program does not hear of it. */
static int
answer_from_model(struct agent *a, struct err *err)
{
    if (step_order_end(&a->order, err) != 0)
        return -1;
    a->stage = AGENT_WAITING;
    worker_send_push(a->w);
    return 0;
}

/* ---- to the program ------------------------------------------------------ */

static uint32_t
get_flags(const struct agent *a)
{
    bool is_local = a->message.contribution != EBSP_PUSH_GRADIENT ||
                    a->job.program.model.optimizer == PROGRAM_OWN;
    bool is_fresh = (a->deal.flags & MSG_DEAL_FRESH) ||
                    (a->message.flags & MSG_ORDER_FRESH);
    bool keeps = !(a->message.flags & MSG_ORDER_PULLS) &&
                 !step_state_has_model(&a->w->model->state);

    return (keeps ? EBSP_ORDER_KEEP : 0) | (is_local ? EBSP_ORDER_LOCAL : 0) |
           (is_fresh ? EBSP_ORDER_FRESH : 0);
}

/* Orders a->n_ordered steps.  done: those that the program has taken beyond
 * what the coordinator has counted. */
static void
hand_over(struct agent *a, const float *params, uint32_t flags, uint32_t done)
{
    const struct worker *w = a->w;
    struct packet_order p = {.head = {PACKET_ORDER, sizeof p},
                             .flags = flags,
                             .steps = a->n_ordered,
                             .evaluates =
                                 (a->deal.flags & MSG_DEAL_EVALUATES) != 0,
                             .region = PACKET_FD_PULLED,
                             .lr_factor = a->message.lr,
                             .limit_ns = a->message.terms.limit_ns,
                             .version = a->message.version,
                             .steps_done = a->deal.steps_done + done,
                             .steps_each = a->deal.steps_each + done,
                             .workers = a->deal.workers};

    if (params == w->model->pulled || params == agent_get_spare(a)) {
        p.offset = (uint64_t)((const char *)params - a->pulled.base);
    } else {
        p.region = PACKET_FD_PUBLISHED;
        p.offset = (uint64_t)((const char *)params - w->published.base);
    }
    /* Fails only if it has ended. */
    (void)packet_send(a->fd, &p.head, a->notice, a->deal.notice_size, NULL, 0);
}

/* Returns how many of these steps the program has mini-batches for, at most. */
static uint32_t
limit_steps(const struct agent *a, uint32_t steps)
{
    uint64_t in_hand = a->n_dealt - a->n_used;

    return a->job.program.model.batches > 0 && in_hand < steps
               ? (uint32_t)in_hand
               : steps;
}

/* Hands over what the last overlap has left of the order.  If that is nothing,
 * the program does not hear of the order. */
static int
hand_over_rest(struct agent *a, const float *params, struct err *err)
{
    uint32_t done = a->ahead.push.samples > 0 ? a->ahead.push.steps : 0;

    a->n_ordered = done < a->deal.steps ? a->deal.steps - done : 0;
    if (a->ahead.written && limit_steps(a, a->n_ordered) == 0)
        return take_no_push(a, err);
    if (step_state_has_model(&a->w->model->state))
        params = memcpy(agent_get_spare(a), params, worker_vector_bytes(a->w));
    hand_over(a, agent_ahead_add(a, params), get_flags(a), done);
    return 0;
}

bool
agent_go_ahead(struct worker *w)
{
    struct agent *a = w->model->engine_state;
    uint32_t steps = limit_steps(a, a->message.overlap);

    if (steps == 0 || a->n_ordered == 0 || w->join.echo)
        return false;
    a->n_ordered = steps;
    a->stage = AGENT_WORKING;
    a->timing.start_ns = clock_now_ns();
    a->order.result.times = (struct work_times){0};
    hand_over(a, w->model->pulled, EBSP_ORDER_KEEP | EBSP_ORDER_LOCAL,
              a->order.result.n_steps);
    return true;
}

bool
agent_is_finishing(const struct worker *w)
{
    const struct agent *a = w->model->engine_state;

    return a->deal.flags & MSG_DEAL_OVER;
}

static int
hand_over_result(struct agent *a, struct err *err)
{
    if (!(a->message.flags & MSG_ORDER_PULLS))
        return err_set(err, ERR_PROTO, "ORDER: the last one has no parameters");
    a->stage = AGENT_OVER;
    a->n_ordered = a->deal.steps;
    if (a->has_ended)
        worker_send_bye(a->w);
    else
        hand_over(a, a->w->model->state.params, EBSP_ORDER_OVER, 0);
    return 0;
}

/* All parameters have arrived. */
static int
begin_order(struct agent *a, struct err *err)
{
    const float *params;

    if (agent_is_finishing(a->w))
        return hand_over_result(a, err);
    if (a->message.overlap > 0 && !a->w->join.echo &&
        agent_ahead_prepare(a, err) != 0)
        return -1;
    params = step_order_begin(&a->order, &a->w->model->state, &a->message, NULL,
                              err);
    if (!params)
        return -1;
    a->order.result.times.pull_ns = a->order.start_ns - a->timing.start_ns;
    a->timing.start_ns = a->order.start_ns;
    a->stage = AGENT_WORKING;
    a->n_ordered = a->deal.steps;
    if (a->message.n_steps == 0)
        return answer_from_model(a, err);
    if (a->has_ended)
        return take_no_push(a, err);
    return a->w->join.echo ? echo(a, err) : hand_over_rest(a, params, err);
}

void
agent_feed(struct worker *w, size_t have)
{
    struct agent *a = w->model->engine_state;
    struct err err = ERR_INIT;

    if (a->stage == AGENT_PULLING && have >= worker_vector_floats(w) &&
        begin_order(a, &err) != 0)
        uplink_end(&w->up, &err);
}

void
agent_order(struct worker *w, const struct msg_order *o, size_t have)
{
    struct agent *a = w->model->engine_state;

    msg_order_release(&a->message);
    a->message = *o;
    a->timing = (struct emulator_order){
        .iteration = o->iteration, .size = 1, .start_ns = clock_now_ns()};
    a->stage = AGENT_PULLING;
    a->has_joined = true;
    if (a->deal.flags & MSG_DEAL_FRESH)
        step_state_reset(&w->model->state);
    /* The overlap went on from a model whose push was rejected. */
    if ((a->deal.flags & MSG_DEAL_FRESH) && a->ahead.push.samples > 0)
        give_back(a);
    agent_feed(w, have);
}

/* After a lost connection a DEAL repeats mini-batches that the program has. */
int
agent_on_deal(struct worker *w, const struct frame_head *h, const void *body,
              struct err *err)
{
    struct agent *a = w->model->engine_state;
    struct packet_deal p = {.head = {PACKET_DEAL, sizeof p}};
    struct packet_batch b;
    struct msg_deal m;
    size_t n_new = 0;

    if (a->stage < AGENT_WAITING)
        return worker_refuse(h, err);
    if (msg_get_deal(&m, body, h->body_len, err) != 0)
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
    if (p.answers) {
        a->ask.wants = false;
    } else {
        a->deal = m;
        memcpy(a->notice, m.notice, m.notice_size);
    }
    if ((n_new == 0 && !p.answers) || a->w->join.echo)
        return 0;
    if (packet_send(a->deal_fd, &p.head, a->packet, n_new * sizeof b, NULL,
                    0) != 0 &&
        errno == EAGAIN) {
        err_set(err, ERR_PROTO, "the program does not take its mini-batches");
        uplink_end(&a->w->up, err);
    }
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

static void
on_ask(struct agent *a, size_t n)
{
    struct packet_ask p;
    struct msg_ask m;

    (void)packet_read(&p, sizeof p, a->packet, n);
    m = (struct msg_ask){p.epoch, p.wants != 0, a->n_dealt, p.order};
    if (m.wants)
        a->ask = m;
    agent_send_ask(a, &m);
}

static int
on_packet(struct agent *a, uint32_t type, size_t n, struct err *err)
{
    if (type == PACKET_PUSH && a->stage == AGENT_WORKING)
        return on_push(a, n, err);
    if (type == PACKET_TOTAL && a->has_joined && a->total.n == 0)
        return agent_add_up(a, n, err);
    if (type == PACKET_PUSH && a->stage == AGENT_ACCEPTED)
        finish(a);
    else if (type == PACKET_ASK && a->has_joined)
        on_ask(a, n);
    else
        return agent_fail_unexpected(type, err);
    return 0;
}

static void
on_lost(struct agent *a)
{
    if (a->stage == AGENT_PULLING)
        a->stage = AGENT_WAITING;
    agent_answer_total(a);
}

/* The worker's model may have work that no other has, so the agent keeps it in
 * the run. */
static bool
outlives(struct agent *a)
{
    struct err err = ERR_INIT;

    if (!a->w->ready || a->stage == AGENT_OVER ||
        !step_state_has_model(&a->w->model->state))
        return false;
    if (a->stage == AGENT_WORKING && take_no_push(a, &err) != 0)
        uplink_end(&a->w->up, &err);
    return true;
}

const struct agent_way agent_dealt_way = {
    .on_packet = on_packet,
    .on_waiting = finish,
    .on_lost = on_lost,
    .outlives = outlives,
    .emulate = emulate,
};
