/* SPDX-License-Identifier: Apache-2.0 */
/* Reads what a program reports with a push: the mini-batches that it has used,
 * the settings of its optimizer, and the tensors that have no gradient. */
#include "base/buf.h"
#include "base/clock.h"
#include "live/coordinator/program/program.h"

#include <math.h>
#include <string.h>

/* Keeps weighed sums of gradients far from the limits of a float. */
#define MAX_WEIGHT_PER_SAMPLE 1e9

uint32_t
program_count_used(const struct worker_slot *w)
{
    return (uint32_t)(w->program->used.serial - program_get_queue(w)->serial);
}

/* Returns the oldest n mini-batches of a prefetch queue as JSON. The caller
 * releases b. */
static const char *
list_batches(const struct prefetch_queue *q, uint32_t n, struct buf *b)
{
    *b = (struct buf)BUF_INIT((size_t)WIRE_MAX_DEALT * 32);
    buf_adds(b, "[");
    for (uint32_t i = 0; i < n; i++)
        buf_addf(b, "%s[%u,%u]", i ? "," : "", q->v[i].at.epoch,
                 (unsigned)q->v[i].at.first);
    buf_adds(b, "]");
    return b->bad ? "null" : b->data;
}

void
program_describe_push(const struct worker_slot *w, struct events *e)
{
    struct buf list;

    if (!w->push_msg.is_long) /* else the event has them */
        events_uint(e, "steps", w->push_msg.n_steps);
    events_seconds(e, "away", w->away_ns);
    events_json(
        e, "batches",
        list_batches(program_get_queue(w), program_count_used(w), &list));
    buf_release(&list);
}

void
program_skip(struct worker_slot *w, struct prefetch_queue *q, uint32_t n,
             const char *why)
{
    struct coordinator *co = w->coordinator;
    struct buf list;

    if (n == 0)
        return;
    events_begin(co->c.events, clock_now_ns(), "skip");
    events_uint(co->c.events, "rank", w->rank);
    events_json(co->c.events, "batches", list_batches(q, n, &list));
    events_str(co->c.events, "why", why);
    events_end(co->c.events);
    buf_release(&list);
    for (uint32_t i = 0; i < n; i++)
        assign_done(co->model->ledger.assign, &q->v[i].at);
    prefetch_queue_remove(q, n);
}

/* ---- USED ---------------------------------------------------------------- */

/* Takes the optimizer's settings and the notice from the lead only, because a
 * scheduler that follows the evaluations runs only there. */
static int
take_settings(const struct worker_slot *w, struct msg_used *m, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct msg_setting s;

    if (co->program->has_settings && !program_is_lead(w))
        return 0;
    if (program_is_lead(w)) {
        co->program->notice_size = m->notice_size;
        memcpy(co->program->notice, m->notice, m->notice_size);
    }
    for (uint32_t g = 0; g < m->n_groups; g++) {
        if (msg_get_setting(&s, &m->settings, err) != 0)
            return -1;
        store_set_setting(co->model->ledger.store, g, &s);
    }
    co->program->has_settings = true;
    return 0;
}

static int
on_pushed(struct worker_slot *w, struct msg_used *m, struct err *err)
{
    const struct program_model *model = &w->coordinator->c.job->program.model;

    if (m->n_groups != model->n_groups || m->n_tensors != model->t.n ||
        (model->batches > 0 && !model->has_whole_steps &&
         program_count_used(w) == 0))
        return err_set(err, ERR_PROTO, "USED does not fit its model");
    memcpy(w->order.absent, m->absent, m->n_tensors);
    w->program->has_used = true;
    program_judge_differences(w);
    if (program_is_lead(w)) {
        w->coordinator->lacks_saver = false;
        program_dismiss_ended(w);
    }
    return take_settings(w, m, err);
}

static void
on_skipped(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    program_skip(w, program_get_queue(w), program_count_used(w), "no step");
    w->program->is_finished = co->c.job->program.model.batches == 0;
    if (w->program->used.kind == MSG_USED_ENDED)
        program_on_ended(w);
    else if (!ASK_OPTIONAL(program_get_dealing(co)->on_skipped, w))
        program_withdraw(w, "its program has pushed nothing");
    coordinator_settle(co);
}

int
program_on_used(struct worker_slot *w, const struct frame_head *h,
                const void *body, struct err *err)
{
    const struct prefetch_queue *q = program_get_queue(w);
    struct slot_program *p = w->program;
    struct msg_used m;

    if (msg_get_used(&m, body, h->body_len, err) != 0)
        return -1;
    if (w->state == SLOT_STOPPING) {
        if (m.kind == MSG_USED_SKIPPED || m.kind == MSG_USED_ENDED)
            program_on_answer(w);
        return 0;
    }
    if ((!p->is_working || p->has_used || program_has_empty_order(w)) &&
        (m.kind != MSG_USED_IN_VAIN || w->state != SLOT_JOINED))
        return err_set(err, ERR_PROTO, "unexpected USED");
    if (m.serial < q->serial || m.serial - q->serial > q->n)
        return err_set(err, ERR_PROTO,
                       "USED: mini-batches that it was not dealt");
    p->used = m;
    if (m.kind == MSG_USED_PUSHED)
        return on_pushed(w, &m, err);
    if (m.kind == MSG_USED_IN_VAIN)
        return dealer_give_back(&w->coordinator->program->dealer, w->rank,
                                program_count_used(w), err);
    on_skipped(w);
    return 0;
}

/* ---- good and bad pushes ------------------------------------------------- */

/* A program decides itself how many samples it takes. */
static bool
fits_order(const struct worker_slot *w)
{
    const struct msg_push *m = &w->push_msg;

    if (program_has_empty_order(w))
        return m->is_long && m->n_steps == 0 && m->samples == 0;
    return w->program->has_used &&
           m->is_long == (w->order.contribution == EBSP_PUSH_LOCAL) &&
           m->n_steps > 0 && m->n_steps <= w->program->steps &&
           m->samples > 0 && m->samples <= UINT32_MAX;
}

bool
program_take_answer(struct worker_slot *w)
{
    struct slot_program *p = w->program;

    if (!fits_order(w) || w->push_msg.missing > 0)
        return false;
    if (program_has_empty_order(w))
        p->used = (struct msg_used){.serial = program_get_queue(w)->serial};
    p->is_working = p->has_used = false;
    w->lacks_loss = !p->used.has_loss;
    w->away_ns = p->used.away_ns;
    slot_limit_time(&w->away_ns, w->ordered_ns);
    return true;
}

void
program_on_late_push(struct worker_slot *w)
{
    if (w->program->is_working)
        program_on_answer(w);
}

static double
get_weight_per_sample(const struct worker_slot *w)
{
    double weight = w->program->used.weight;

    if (weight == 0)
        return 1;
    return fmin(
        fmax(weight / (double)w->push_msg.samples, 1 / MAX_WEIGHT_PER_SAMPLE),
        MAX_WEIGHT_PER_SAMPLE);
}

int
program_accept(struct worker_slot *w, struct err *err)
{
    struct prefetch_queue *q = program_get_queue(w);
    struct order *s = &w->order;
    uint32_t n = program_count_used(w);

    if (order_reserve(s, n, err) != 0)
        return -1;
    for (s->n = 0; s->n < n; s->n++)
        s->cursor[s->n] = q->v[s->n].at;
    s->samples = w->push_msg.samples;
    s->steps = w->push_msg.n_steps;
    s->weight_per_sample = get_weight_per_sample(w);
    if (s->steps > 0)
        w->program->per_step = n / s->steps;
    if (n > 0)
        w->program->epochs_begun = s->cursor[n - 1].epoch + 1;
    prefetch_queue_remove(q, n);
    CALL_OPTIONAL(program_get_dealing(w->coordinator)->on_accepted, w);
    return 0;
}

bool
program_was_bad_elsewhere(const struct worker_slot *w, const struct dealt *x)
{
    return x->bad_on && x->bad_on != w->rank + 1;
}

void
program_pass_on(struct worker_slot *w)
{
    program_get_dealing(w->coordinator)->pass_on(w);
    w->program->is_fresh = true;
}

void
program_retry(struct worker_slot *w)
{
    program_pass_on(w);
    coordinator_worker_pause(w->coordinator, w, "its push was rejected");
}

bool
program_blame_data(struct worker_slot *w)
{
    const struct prefetch_queue *q = program_get_queue(w);

    for (uint32_t i = 0; i < program_count_used(w); i++)
        if (program_was_bad_elsewhere(w, &q->v[i])) {
            struct worker_slot *first =
                &w->coordinator->slot[q->v[i].bad_on - 1];

            first->trust.bad_pushes -= first->trust.bad_pushes > 0;
            w->trust.bad_pushes--;
            if (!ASK_OPTIONAL(w->coordinator->placement->on_bad_push, w))
                program_retry(w);
            return true;
        }
    return false;
}
