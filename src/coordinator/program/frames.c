/* SPDX-License-Identifier: Apache-2.0 */
/* The frames of an agent, and the numbers that its program tells. */
#include "base/clock.h"
#include "coordinator/coordinator_impl.h"

#include <math.h>
#include <string.h>

static void
tell_event(const struct worker_slot *w, const struct msg_number *m)
{
    struct events *e = w->coordinator->c.events;

    events_begin(e, clock_now_ns(), "tell");
    events_uint(e, "rank", w->rank);
    events_uint(e, "samples", w->program.samples);
    events_str(e, "name", m->name);
    events_num(e, "value", m->value);
    events_end(e);
}

static bool
is_accuracy(struct coordinator *co, const struct msg_number *m)
{
    if (strcmp(m->name, "test_accuracy") != 0)
        return false;
    if (m->value >= 0 && m->value <= 1)
        return true;
    if (!co->program.was_warned)
        log_warn(
            co->c.log, "evaluation",
            "test_accuracy %g does not count: expected a share from 0 to 1",
            m->value);
    co->program.was_warned = true;
    return false;
}

/* Accuracy and loss of one model may come one after the other. */
static int
on_tell(struct worker_slot *w, const void *body, size_t n, struct err *err)
{
    struct coordinator *co = w->coordinator;
    bool is_same = co->eval.version == w->order.version, is_evaluation = false;
    struct eval_thread_result result = {
        .samples = w->program.samples,
        .taken_ns = w->ordered_ns,
        .cost_ns = clock_now_ns() - w->ordered_ns,
        .eval = {.accuracy = is_same ? co->eval.accuracy : NAN,
                 .loss = is_same ? co->eval.loss : NAN}};
    struct msg_number m;
    struct rd r;

    for (rd_init(&r, body, n); !rd_done(&r);) {
        double *score = NULL;

        if (msg_get_number(&m, &r, err) != 0)
            return -1;
        if (is_accuracy(co, &m))
            score = &result.eval.accuracy;
        else if (!strcmp(m.name, "test_loss"))
            score = &result.eval.loss;
        if (score && w->ordered_ns) {
            *score = m.value;
            is_evaluation = true;
        } else {
            tell_event(w, &m);
        }
    }
    if (is_evaluation)
        coordinator_take_evaluation(co, &result, w->order.version);
    return 0;
}

int
program_on_body(struct worker_slot *w, const struct frame_head *h, void **bulk,
                struct err *err)
{
    struct coordinator *co = w->coordinator;
    uint64_t n_bytes = 0;
    bool may = false;

    switch (h->type) {
    case MSG_MODEL:
        may = w->state == SLOT_JOINED;
        break;
    case MSG_INITIAL:
        may = co->program.giver == w;
        n_bytes = co->t->n_floats * sizeof(float);
        break;
    case MSG_ASK:
    case MSG_USED:
    case MSG_TELL:
        may = w->program.is_accepted;
        break;
    default:
        break;
    }
    if (!may || h->bulk_len != n_bytes)
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (n_bytes > 0)
        *bulk = store_edit(co->ledger.store);
    return 0;
}

int
program_on_frame(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    switch (h->type) {
    case MSG_MODEL:
        return program_on_model(w, body, h->body_len, err);
    case MSG_INITIAL:
        program_on_values(w->coordinator);
        return 0;
    case MSG_ASK:
        return program_on_ask(w, body, h->body_len, err);
    case MSG_USED:
        return program_on_used(w, body, h->body_len, err);
    default:
        return on_tell(w, body, h->body_len, err);
    }
}
