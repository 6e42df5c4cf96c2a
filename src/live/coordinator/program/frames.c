/* SPDX-License-Identifier: Apache-2.0 */
/* The frames of an agent, and the numbers that its program reports. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"
#include "live/coordinator/waits/waits.h"

#include <ebsp/client.h>

#include <math.h>
#include <string.h>

/* ---- TELL ---------------------------------------------------------------- */

static void
tell_event(const struct worker_slot *w, const struct msg_number *m)
{
    struct events *e = w->coordinator->c.events;

    events_begin(e, clock_now_ns(), "tell");
    events_uint(e, "rank", w->rank);
    events_uint(e, "samples", w->program->samples);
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
    if (!co->program->was_warned)
        log_warn(
            co->c.log, "evaluation",
            "test_accuracy %g does not count: expected a share from 0 to 1",
            m->value);
    co->program->was_warned = true;
    return false;
}

/* Records the numbers that a program reports. The accuracy and the loss of one
 * model may come in separate frames. */
int
program_on_tell(struct worker_slot *w, const struct frame_head *h,
                const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;
    bool is_same = co->model->eval.version == w->order.version,
         is_evaluation = false;
    struct eval_thread_result result = {
        .samples = w->program->samples,
        .taken_ns = w->ordered_ns,
        .cost_ns = clock_now_ns() - w->ordered_ns,
        .eval = {.accuracy = is_same ? co->model->eval.accuracy : NAN,
                 .loss = is_same ? co->model->eval.loss : NAN}};
    struct msg_number m;
    struct rd r;

    for (rd_init(&r, body, h->body_len); !rd_done(&r);) {
        double *score = NULL;

        if (msg_get_number(&m, &r, err) != 0)
            return -1;
        if (!strcmp(m.name, "evaluated_epochs"))
            co->lacks_saver = false;
        if (!strcmp(m.name, "split_part") && m.value >= 0 && m.value <= 1) {
            co->split_part = m.value;
            co->has_split_part = true;
        }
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
        trained_model_take_evaluation(co->model, &result, w->order.version);
    return 0;
}

/* ---- REPORT -------------------------------------------------------------- */

static void
warn_once(const struct worker_slot *w, const char *text)
{
    struct run_program *p = w->coordinator->program;
    uint64_t hash = wire_hash(text, strlen(text));
    char shown[4 * WIRE_TEXT_CAP];

    for (unsigned i = 0; i < p->n_warnings; i++)
        if (p->warning[i] == hash)
            return;
    if (p->n_warnings == ARRAY_LEN(p->warning))
        return;
    p->warning[p->n_warnings++] = hash;
    str_escape(shown, sizeof shown, text, strlen(text));
    log_warn(w->coordinator->c.log, "program", "worker %u (%s): %s", w->rank,
             w->host, shown);
}

void
program_take_report(struct worker_slot *w, const struct msg_report *m)
{
    if (m->kind == EBSP_REPORT_WARNING)
        warn_once(w, m->text);
    else if (m->kind == EBSP_REPORT_BUSY || m->kind == EBSP_REPORT_AWAY)
        stalls_note_doing(w, m->text, m->kind == EBSP_REPORT_AWAY);
    else if (m->kind == EBSP_REPORT_TASK)
        waits_name_task(w, m->text, m->samples);
    else if (m->kind == EBSP_REPORT_PROGRESS)
        waits_advance(w, WAIT_IN_PROGRAM, m->samples);
    else if (m->kind == EBSP_REPORT_ERROR)
        str_escape(w->error.text, sizeof w->error.text, m->text,
                   strlen(m->text));
    else if (m->kind == EBSP_REPORT_CARD)
        program_note_card(w, m);
    else if (m->kind == EBSP_REPORT_BEGINS)
        absence_note_begin(w);
    else if (m->kind == EBSP_REPORT_TOO_SLOW)
        absence_rest(w, m->text);
    else if (m->kind == MSG_REPORT_SIGNAL)
        program_note_signal(w);
    if (m->kind == EBSP_REPORT_WARNING && (m->samples & EBSP_WARNING_OBSTACLE))
        str_escape(w->coordinator->obstacle, sizeof w->coordinator->obstacle,
                   m->text, strlen(m->text));
    program_note_need(w, m);
    w->error.ahead = w->program->ahead;
    w->error.is_out_of_memory |= m->kind == EBSP_REPORT_NO_MEMORY;
    w->is_hopeless |= m->kind == EBSP_REPORT_HOPELESS;
}

static int
on_report(struct worker_slot *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct msg_report m;

    if (msg_get_report(&m, body, h->body_len, err) != 0)
        return -1;
    program_take_report(w, &m);
    if (m.kind == EBSP_REPORT_OWN_MEMORY) /* it may not live to be ready */
        program_check_needs(w);
    return 0;
}

/* ---- the other frames ---------------------------------------------------- */

bool
program_is_joined(const struct worker_slot *w)
{
    return w->state == SLOT_JOINED;
}

bool
program_is_accepted(const struct worker_slot *w)
{
    return w->program->is_accepted;
}

bool
program_may_be_ready(const struct worker_slot *w)
{
    return slot_is_preparing(w) && program_is_accepted(w);
}

static void
judge_dealing(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const char *reason = program_get_dealing(co)->different;

    if (co->c.job->program.is_lockstep)
        return;
    if (w->rank > 0 && reason)
        verdict_add(&co->verdict, VERDICT_DIFFERENT, reason);
    else
        verdict_add(&co->verdict, VERDICT_UNCHECKED,
                    "only a run in lockstep is checked, as under -p balance");
}

int
program_on_ready(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    struct msg_ready m;

    if (slot_read_ready(w, h, body, &m, err) != 0)
        return -1;
    program_get_queue(w)->takes_part = true;
    judge_dealing(w);
    slot_take_ready(w, &m);
    return 0;
}

static int
on_ready(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    program_check_needs(w);
    return program_on_ready(w, h, body, err);
}

static bool
is_giver(const struct worker_slot *w)
{
    return w->coordinator->program->giver == w;
}

static int
place_values(struct worker_slot *w, const struct frame_head *h,
             const void *body, void **bulk, struct err *err)
{
    struct coordinator *co = w->coordinator;

    (void)body;
    if (h->bulk_len != co->model->t->n_floats * sizeof(float))
        return slot_fail_unexpected(h, err);
    *bulk = store_edit(co->model->ledger.store);
    return 0;
}

/* A program may end before the run does. */
bool
program_may_say_bye(const struct worker_slot *w)
{
    return w->state == SLOT_STOPPING || w->program->has_trained;
}

const struct slot_frame program_frames[] = {
    {MSG_USED, program_is_accepted, NULL, program_on_used},
    {MSG_ASK, program_is_accepted, NULL, program_on_ask},
    {MSG_TOTAL, program_is_accepted, NULL, program_on_total},
    {MSG_TELL, program_is_accepted, NULL, program_on_tell},
    {MSG_JOURNAL, program_may_use_journal, NULL, program_on_journal},
    {MSG_REPORT, program_is_accepted, NULL, on_report},
    {MSG_SCRIPT, program_is_joined, NULL, program_on_script},
    {MSG_TRAINER, program_is_joined, NULL, program_on_trainer},
    {MSG_MODEL, program_is_joined, NULL, program_on_model},
    {MSG_READY, program_may_be_ready, NULL, on_ready},
    {MSG_INITIAL, is_giver, place_values, program_on_values},
    {MSG_BYE, program_may_say_bye, NULL, program_on_bye},
    {0},
};
