/* SPDX-License-Identifier: Apache-2.0 */
/* Handles programs that join and leave. The first one to join describes its
 * model to the coordinator, and all others must have the same model
 * (compare.c). */
#include "base/buf.h"
#include "base/mem.h"
#include "base/vec.h"
#include "live/coordinator/program/model_text.h"
#include "live/coordinator/program/program.h"

#include <string.h>

/* ---- the model ----------------------------------------------------------- */

/* The store takes over the descriptor that workers have inherited. */
static int
load_state(struct coordinator *co, struct err *err)
{
    int reserved_fd = co->program->reserved_fd;

    if (co->placement->is_bypassed) /* workers read nothing of the store */
        return trained_model_load(co->model, false, -1, err);
    co->program->reserved_fd = -1;
    return trained_model_load(co->model, co->c.share, reserved_fd, err);
}

/* Rebuilds all that depends on the tensor table, once a program has sent its
 * own.  Until here the ledger has had no tensors, or those of a checkpoint,
 * which is enough for a status and for the summary of a run that ends early.
 * After a failure the coordinator still has the old ledger. */
static int
take_model(struct coordinator *co, const struct jcur *model, struct err *err)
{
    struct program_model *now = &co->c.job->program.model, before = *now;
    struct ledger old = co->model->ledger;

    *now = (struct program_model){0};
    co->model->ledger = (struct ledger){0};
    if (program_take_model(co->c.job, model, err) != 0 ||
        load_state(co, err) != 0) {
        ledger_release(&co->model->ledger);
        program_model_release(now);
        co->model->ledger = old;
        *now = before;
        return -1;
    }
    store_set_version(co->model->ledger.store, store_get_version(old.store));
    co->model->ledger.samples = old.samples;
    co->model->has_ended_training = false;
    co->program->repeats_training =
        co->model->earlier_trainings < co->program->resumed.n_ended;
    ledger_release(&old);
    program_model_release(&before);
    EACH_SLOT (w, co)
        w->program->model_hash = 0;
    return coordinator_is_past_first_training(co)
               ? checkpoint_writer_renew(co->model->writer, co->c.job, err)
               : trained_model_open_writer(co->model, err);
}

static int
take_first(struct worker_slot *w, const struct jcur *root, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct run_program *p = co->program;

    if (take_model(co, root, err) != 0 ||
        ledger_set_policy(&co->model->ledger, co->host, err) != 0 ||
        dealer_init(&p->dealer, co->model->ledger.assign, co->n_slots, err) !=
            0 ||
        (co->placement->servers &&
         co->placement->servers->assign(co, err) != 0)) {
        coordinator_fail(co, err);
        return -1;
    }
    if (co->model->ledger.has_peers && co->c.job->program.model.has_whole_steps)
        return coordinator_failf(
            co, ERR_CONFIG,
            "policy \"%s\" has no common model, which an unchanged script "
            "needs: use -p elasticbsp, or see OTHER POLICIES in ebsp-python(7)",
            co->c.job->policy);
    p->owner = w->rank;
    if (co->c.job->program.model.batches == 0)
        log_info(co->c.log, "run",
                 "each program reads data of its own: nothing makes sure that "
                 "a sample is used once");
    if (co->c.job->checkpoint_every > 0 && !co->engine->sends_no_orders &&
        co->c.job->program.model.batches == 0 &&
        ledger_get_per_epoch(&co->model->ledger) == 0)
        log_warn(co->c.log, "run",
                 "--checkpoint-every takes no checkpoint, because the size of "
                 "an epoch is not known; use --checkpoint-minutes");
    return 0;
}

static int
take_next(struct coordinator *co, const struct jcur *root, struct err *err)
{
    struct trained_model *m = co->model;

    if (take_model(co, root, err) != 0)
        return -1;
    epoch_timer_start(&m->saved.timer, co->c.job->checkpoint_every,
                      ledger_epochs(&m->ledger));
    dealer_release(&co->program->dealer);
    return dealer_init(&co->program->dealer, m->ledger.assign, co->n_slots,
                       err);
}

int
program_renew_model(const struct worker_slot *w, struct err *err)
{
    const struct buf *text = &w->program->waiting.text;
    struct json_doc doc;
    struct jcur root;
    int r;

    if (model_text_parse(&doc, text->data, text->len, err) != 0)
        return -1;
    root = jcur_root(&doc);
    r = take_next(w->coordinator, &root, err);
    w->coordinator->program->owner = w->rank;
    json_doc_release(&doc);
    return r;
}

/* During an overlap a program with orders writes its memory for pushes while
 * the last one still counts, so the coordinator cannot read them there.  Nor
 * can a snapshot of a replica go there, because it does not wait for the
 * program. */
static int
alloc_push(struct worker_slot *w, struct err *err)
{
    const struct coordinator *co = w->coordinator;
    bool writes_ahead =
        policy_host_overlaps(co->host) && !co->engine->sends_no_orders;

    return writes_ahead || co->model->ledger.has_peers
               ? vec_need(&w->push, co->model->t->n_floats, err)
               : slot_alloc_push(w, err);
}

int
program_send_accept(struct worker_slot *w, struct err *err)
{
    const struct dealing *d = program_get_dealing(w->coordinator);
    struct buf body = BUF_INIT(16);

    if (!w->order.absent)
        w->order.absent = mem_alloc(w->model->t->n, 1);
    if (!w->order.absent || (!w->program->is_accepted && !w->shared.base &&
                             alloc_push(w, err) != 0))
        return err_nomem(err);
    w->program->is_accepted = true;
    /* Pieces of an earlier training's checkpoint may still be coming. */
    if (!coordinator_is_past_first_training(w->coordinator))
        slot_set_limits(w);
    buf_u8(&body, w->shared.base != NULL);
    buf_u64(&body, d->admit ? d->admit(w) : 0);
    conn_send_or_close(w->conn, MSG_ACCEPT, &body);
    buf_release(&body);
    return 0;
}

static int
parse_model(struct worker_slot *w, const struct frame_head *h, const void *body,
            struct err *err)
{
    const struct coordinator *co = w->coordinator;
    bool is_first = !co->program->dealer.queue;
    struct json_doc doc;
    struct jcur root;
    int64_t ahead = 0;
    int r;

    if (model_text_parse(&doc, body, h->body_len, err) != 0)
        return -1;
    root = jcur_root(&doc);
    r = jcur_int(&root, "ahead", 0, UINT32_MAX, &ahead, err);
    if (r == 0 && (!is_first || co->c.resume))
        r = program_compare_model(w, &root, err);
    if (r == 0 && is_first)
        r = take_first(w, &root, err);
    json_doc_release(&doc);
    w->program->ahead =
        ahead < WIRE_MAX_DEALT ? (uint32_t)ahead : WIRE_MAX_DEALT;
    return r;
}

/* The text of the largest model takes a second to parse, in which the
 * coordinator is silent.  Workers that give up on it send their text again.  So
 * a text is parsed again only to warn of another worker's differences. */
int
program_read_model(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err)
{
    uint64_t hash = wire_hash(body, h->body_len) | 1;

    EACH_SLOT (other, w->coordinator) {
        const struct slot_program *p = other->program;

        if (p->model_hash == hash && !p->has_other_samples &&
            !p->has_other_script) {
            w->program->model_hash = hash;
            w->program->ahead = p->ahead;
        }
    }
    if (w->program->model_hash != hash && parse_model(w, h, body, err) != 0) {
        w->coordinator->program->may_not_return = true;
        return -1;
    }
    w->program->model_hash = hash;
    return 0;
}

int
program_on_model(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    if (program_put_off_model(w, h, body, program_on_model))
        return 0;
    return program_read_model(w, h, body, err) == 0
               ? program_send_accept(w, err)
               : -1;
}

/* ---- a script that needs another policy ---------------------------------- */

/* A script that still prepares its data could leave half a file behind, so none
 * is stopped before all have come to their trainers. */
static bool
have_all_trainers(const struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        if (slot_is(w, SLOT_REMAINING) && !w->is_vacant &&
            !w->program->has_trainer)
            return false;
    }
    return true;
}

void
program_answer_trainer(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    if (!co->c.is_policy_open || co->program->dealer.queue) {
        w->program->has_trainer = false;
        if (conn_send_type(w->conn, MSG_TRAINER) != 0)
            conn_close(w->conn, false);
    } else if (have_all_trainers(co)) {
        co->wants_other_policy = true;
        coordinator_interrupt(co, "the script needs another policy");
    }
}

int
program_on_trainer(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err)
{
    (void)h, (void)body, (void)err;
    log_info(w->coordinator->c.log, "run", "rank=%u has a %s", w->rank,
             w->coordinator->c.job->program.is_lockstep ? "line" : "trainer");
    w->program->has_trainer = true;
    program_answer_trainer(w);
    return 0;
}

/* ---- initial values ------------------------------------------------------ */

bool
program_ask_values(struct coordinator *co)
{
    const struct worker_slot *w = co->slot;

    if (co->model->has_params)
        return false;
    if (co->program->giver)
        return true;
    while (w->state != SLOT_READY)
        w++;
    co->program->giver = w;
    if (co->placement->is_bypassed) /* else pushes are as large */
        conn_set_limits(w->conn, co->engine->max_body,
                        co->model->t->n_floats * sizeof(float));
    if (conn_send_type(w->conn, MSG_INITIAL) != 0)
        conn_close(w->conn, false);
    return true;
}

int
program_on_values(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;
    float *v = store_edit(co->model->ledger.store);
    const struct segtab *t = co->model->t;

    (void)h, (void)body, (void)err;
    slot_set_limits(w);
    for (size_t i = 0; i < t->n; i++) { /* gaps are always zero */
        size_t end = t->seg[i].offset + t->seg[i].count;
        size_t next = t->seg[i].offset + segtab_get_span(t, i);

        memset(v + end, 0, (next - end) * sizeof *v);
    }
    co->model->has_params = true;
    co->program->giver = NULL;
    coordinator_begin_if_complete(co);
    return 0;
}

/* ---- leaving ------------------------------------------------------------- */

void
program_on_cut(struct worker_slot *w)
{
    struct run_program *p = w->coordinator->program;

    program_forget_totals(w);
    program_drop_model(w);
    w->program->has_trainer = false;
    if (!p->dealer.queue)
        return;
    if (p->giver == w)
        p->giver = NULL;
    program_get_queue(w)->takes_part = false;
    w->program->is_working = w->program->has_used = false;
    w->program->place.is_parked = w->program->place.is_absent = false;
    w->program->sent = 0;
}

void
program_take_back(struct worker_slot *w)
{
    struct prefetch_queue *q = program_get_queue(w);
    struct err err = ERR_INIT;

    q->takes_part = false;
    if (dealer_give_back(&w->coordinator->program->dealer, w->rank, q->n,
                         &err) != 0)
        coordinator_fail(w->coordinator, &err);
}

void
program_forget(struct worker_slot *w)
{
    struct prefetch_queue *q;

    w->program->has_sent_script = w->program->has_other_script = false;
    w->program->has_trainer = false;
    w->program->has_other_command = w->program->has_other_samples = false;
    if (!w->coordinator->program->dealer.queue)
        return;
    if (w->coordinator->program->giver == w)
        slot_detach(w); /* its values may be arriving in the store */
    program_on_cut(w);
    program_take_back(w);
    q = program_get_queue(w);
    *q = (struct prefetch_queue){.v = q->v, .cap = q->cap};
    *w->program = (struct slot_program){.needs = w->program->needs};
    w->may_finish = false;
}
