/* SPDX-License-Identifier: Apache-2.0 */
/* Orders for programs: their mini-batches, and the last order of a run. */
#include "base/buf.h"
#include "live/coordinator/program/program.h"

#include <ebsp/policy.h>

const struct dealing *
program_get_dealing(const struct coordinator *co)
{
    return co->c.job->program.model.has_whole_steps ? &dealing_of_steps
                                                    : &dealing_of_batches;
}

bool
program_is_lead(const struct worker_slot *w)
{
    return program_get_dealing(w->coordinator)->depends_on_lead
               ? w->program->place.leads
               : w->rank == w->coordinator->lead;
}

struct prefetch_queue *
program_get_queue(const struct worker_slot *w)
{
    return &w->coordinator->program->dealer.queue[w->rank];
}

bool
program_has_own_data(const struct coordinator *co)
{
    return co->c.job->program.model.batches == 0;
}

bool
program_has_rounds(const struct coordinator *co)
{
    const struct ebsp_bounds *b = policy_host_get_bounds(co->host);

    return (b->flags & EBSP_BOUND_STALENESS) && b->max_staleness == 0 &&
           (b->flags & EBSP_BOUND_GAP);
}

/* A round is a step of each worker, also of one that has missed it. */
static uint64_t
count_steps_each(const struct coordinator *co)
{
    uint64_t mean =
        program_get_dealing(co)->count_done(co) / co->c.job->workers;
    uint64_t rounds =
        program_has_rounds(co) ? store_get_version(co->model->ledger.store) : 0;

    return rounds > mean ? rounds : mean;
}

/* Sends the part of the prefetch queue that the worker does not know yet. */
static void
send_deal(struct worker_slot *w, uint32_t flags)
{
    const struct coordinator *co = w->coordinator;
    const struct prefetch_queue *q = program_get_queue(w);
    struct slot_program *p = w->program;
    uint32_t known = p->sent > q->serial ? (uint32_t)(p->sent - q->serial) : 0;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_deal m = {.flags = flags,
                         .steps = p->steps,
                         .steps_done = program_get_dealing(co)->count_done(co),
                         .steps_each = count_steps_each(co),
                         .workers = coordinator_count(co, SLOT_TAKING_PART),
                         .serial = q->serial + known,
                         .n = q->n - known};

    if (program_is_lead(w))
        m.flags |= MSG_DEAL_EVALUATES;
    if (w->rank != co->lead || program_get_dealing(co)->depends_on_lead)
        m.notice_size = co->program->notice_size;
    msg_put_deal(&body, &m);
    for (uint32_t i = known; i < q->n; i++) {
        buf_u32(&body, q->v[i].at.epoch);
        buf_u32(&body, (uint32_t)q->v[i].at.first);
    }
    buf_add(&body, co->program->notice, m.notice_size);
    p->sent = q->serial + q->n;
    conn_send_or_close(w->conn, MSG_DEAL, &body);
    buf_release(&body);
}

static void
number_order(struct worker_slot *w)
{
    w->order.iteration++;
    w->order.version = store_get_version(w->model->ledger.store);
}

static void
begin_order(struct worker_slot *w, uint32_t flags)
{
    number_order(w);
    w->program->samples = ledger_get_samples(&w->model->ledger);
    send_deal(w, flags);
}

/* ---- while it trains ----------------------------------------------------- */

bool
program_has_work(const struct worker_slot *w)
{
    return !w->program->is_finished &&
           program_get_dealing(w->coordinator)->has_work(w);
}

/* An order with a time limit asks for more steps than it will do: its prefetch
 * queue must not take the whole epoch. */
static uint32_t
count_steps(const struct job *j, const struct policy_host_release *how)
{
    uint32_t part = (j->program.model.batches + j->workers - 1) / j->workers;

    return how->limit_ns > 0 && part > 0 && part < how->steps ? part
                                                              : how->steps;
}

/* Fills the prefetch queue for a release.  *steps gets the steps of the order,
 * or 0 if there is no work for the worker. */
static int
deal_steps(struct worker_slot *w, const struct policy_host_release *how,
           uint32_t *steps, struct err *err)
{
    const struct prefetch_queue *q = program_get_queue(w);
    const struct slot_program *p = w->program;
    uint32_t per_step = p->per_step ? p->per_step : 1;
    uint32_t n = count_steps(w->coordinator->c.job, how);
    bool has_any;

    if (n < w->order.overlap) /* the program may have taken these */
        n = w->order.overlap;
    if (program_get_dealing(w->coordinator)
            ->fill_queue(w, p->ahead + per_step * (n + how->overlap), &has_any,
                         err) != 0)
        return -1;
    if (q->n > 0 && q->n < per_step * n) /* the epoch ends */
        n = q->n > per_step ? q->n / per_step : 1;
    *steps = has_any ? n : 0;
    return 0;
}

/* Returns the factor of the program's learning rate.  A step of a peer stands
 * for an update of all, so lr_scaling applies to it. */
static double
get_factor(const struct worker_slot *w, const struct policy_host_release *how)
{
    const struct dealing *d = program_get_dealing(w->coordinator);
    const struct ledger *l = &w->model->ledger;

    if (how->contribution == EBSP_PUSH_GRADIENT)
        return d->weigh_movement ? d->weigh_movement(w->coordinator) : 1;
    return how->lr_factor *
           (l->has_peers ? ledger_rate(l, 0, ledger_count_averaged(l, how))
                         : 1);
}

/* A worker that carries work gets an order even without steps, so that the
 * policy can collect that work.  So does one that was lost during a MIX, of
 * which the policy hears next. */
int
program_deal(struct worker_slot *w, const struct policy_host_release *how,
             bool *none, struct err *err)
{
    struct ledger *l = &w->model->ledger;
    struct slot_program *p = w->program;
    bool is_lost = w->deferred.what & DEFERRED_LEAVE;
    uint32_t steps = 0;

    if ((!how->keep && ledger_forget(l, &w->order, err) != 0) ||
        (!is_lost && !p->is_finished && deal_steps(w, how, &steps, err) != 0))
        return -1;
    *none = steps == 0 && !is_lost && (l->has_peers || !program_carries(w));
    if (*none)
        return 0;
    if (!is_lost && program_follow_release(w, how, err) != 0)
        return -1;
    if (l->has_peers)
        ledger_count_replica(l, &w->order);
    w->order.is_empty = steps == 0;
    order_begin(&w->order, how);
    w->order.lr = get_factor(w, how);
    p->steps = is_lost ? how->steps : steps;
    p->is_working = !is_lost;
    if (steps == 0) {
        number_order(w);
        return 0;
    }
    program_get_dealing(w->coordinator)->begin_order(w, how);
    begin_order(w, p->is_fresh ? MSG_DEAL_FRESH : 0);
    p->is_fresh = false;
    return 0;
}

void
program_repeat_order(struct worker_slot *w)
{
    w->program->is_working = true;
    send_deal(w, 0);
    slot_retry(w);
}

/* The agent learns its mini-batches from DEAL, so ORDER names only one position
 * that stands for the whole order. */
struct msg_cursor
program_get_key(const struct worker_slot *w)
{
    if (program_has_empty_order(w))
        return (struct msg_cursor){0};
    return (struct msg_cursor){0, w->rank, w->order.iteration, 1};
}

void
program_amend_order(const struct worker_slot *w, struct msg_order *m,
                    struct msg_cursor *step)
{
    for (uint32_t i = 0; i <= m->overlap; i++)
        step[i] = program_get_key(w);
    m->n_steps = !program_has_empty_order(w);
}

/* The mini-batches are recorded in the event of the push instead. */
void
program_describe_order(const struct worker_slot *w, struct events *e)
{
    events_uint(e, "steps", w->program->steps);
}

/* Fails the run if two programs have different lists of mini-batches for an
 * epoch. A number names the same samples only if all programs shuffle alike. */
static void
compare_order(const struct worker_slot *w, const struct msg_ask *m)
{
    struct coordinator *co = w->coordinator;
    struct epoch_order *known =
        &co->program->order[m->epoch % PROGRAM_EPOCHS_COMPARED];

    if (!known->hash || known->epoch < m->epoch)
        *known = (struct epoch_order){m->epoch, w->rank, m->order};
    else if (known->epoch == m->epoch && known->hash != m->order)
        coordinator_failf(
            co, ERR_CONFIG,
            "worker %u (%s) has other mini-batches in epoch %u than worker %u, "
            "so samples would be used twice: does the sampler draw from a "
            "random generator of its own?",
            w->rank, w->host, m->epoch, known->rank);
}

int
program_on_ask(struct worker_slot *w, const struct frame_head *h,
               const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;
    const struct prefetch_queue *q = program_get_queue(w);
    struct msg_ask m;

    if (msg_get_ask(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.order && co->state.phase == COORDINATOR_TRAINING)
        compare_order(w, &m);
    if (!m.wants)
        return 0;
    if (w->state != SLOT_STOPPING && m.serial >= q->serial + q->n &&
        program_get_dealing(co)->add_to_queue(w, q->n + 1, m.epoch, err) != 0)
        return -1;
    send_deal(w, MSG_DEAL_ANSWERS);
    return 0;
}

/* ---- the end ------------------------------------------------------------- */

void
program_on_answer(struct worker_slot *w)
{
    w->program->is_working = false;
    if (!w->may_finish)
        return;
    /* The last order repeats the one before, but it is for the program. */
    w->order.is_empty = false;
    if (w->order.contribution > EBSP_PUSH_DELTA)
        w->order.contribution = EBSP_PUSH_DELTA;
    begin_order(w, MSG_DEAL_OVER);
    if (slot_repeat(w, NULL) != 0)
        conn_close(w->conn, false);
}

void
program_let_finish(struct coordinator *co)
{
    const struct dealing *d = program_get_dealing(co);

    if (d->depends_on_lead && co->program->lead_has_ended)
        return;
    CALL_OPTIONAL(d->on_ending, co);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        struct worker_slot *w = &co->slot[i];

        if (!w->conn || !slot_is(w, SLOT_TAKING_PART))
            continue;
        slot_set_state(w, SLOT_STOPPING);
        w->may_finish = true;
        if (w->rank == co->lead && !w->program->has_ended)
            co->lacks_saver = false;
        w->deferred.what = 0; /* a MIX that waits is never completed now */
        w->program->is_working |= w->pushed; /* its numbers are still coming */
        if (!w->program->is_working)
            program_on_answer(w);
    }
}
