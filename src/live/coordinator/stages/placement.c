/* SPDX-License-Identifier: Apache-2.0 */
/* The two tables of stages, and what travels between the round and the workers.
 * All of it goes over connections: shared memory would show a worker the whole
 * network. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/ledger/stages.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/network/network.h"
#include "live/coordinator/stages/stages.h"

#include <ebsp/policy.h>

static const struct pipeline *
get_pipeline(const struct coordinator *co)
{
    return &co->c.job->pipeline;
}

/* ---- orders -------------------------------------------------------------- */

/* follow_order sends the parameters, and only where they are needed. */
static struct params *
pull(struct worker_slot *w, struct params *p, struct msg_order *m)
{
    (void)w, (void)m;
    store_unref(p);
    return NULL;
}

static void
on_sent(void *ctx, int status)
{
    (void)status; /* a failure closes the connection: on_closed handles it */
    store_unref(ctx);
}

/* The reference keeps the parameters as they are.  The values stay until the
 * end of the round, which cannot come while it counts on this worker. */
static int
send_values(struct worker_slot *w, uint32_t kind, struct err *err)
{
    struct ledger *l = &w->model->ledger;
    struct buf body = BUF_INIT(64);
    struct params *p = store_ref(l->store);
    size_t n_bytes;
    const void *bulk = ledger_get_input(l, &w->order, kind, &n_bytes);
    int r;

    msg_put_values(&body, &(struct msg_values){w->order.iteration, kind});
    r = buf_ok(&body, err);
    if (r == 0)
        r = conn_send(w->conn, MSG_VALUES, body.data, body.len, bulk, n_bytes,
                      on_sent, p, err);
    if (r != 0)
        store_unref(p);
    buf_release(&body);
    return r;
}

static int
follow_order(struct worker_slot *w, struct err *err)
{
    for (uint32_t kind = 0; kind < MSG_VALUES_KINDS; kind++)
        if ((w->order.pass.follows & 1u << kind) &&
            send_values(w, kind, err) != 0)
            return -1;
    return 0;
}

static enum stages_kind
get_kind(const struct order *o)
{
    if (o->contribution != EBSP_PUSH_PASS)
        return STAGES_SUM;
    if (o->pass.follows & 1u << MSG_VALUES_PARAMS)
        return STAGES_PULL;
    return o->task % 2 ? STAGES_BACKWARD : STAGES_FORWARD;
}

/* The time limit of an order follows from earlier ones of its kind.  On a slow
 * link a whole stage travels far longer than any pass takes. */
static void
choose_times(struct worker_slot *w)
{
    struct stages_times *t = &w->coordinator->stages->times[w->rank];
    uint32_t stage = w->order.pass.stage;

    t->of[t->kind] = w->steps;
    if (t->life != w->life || t->stage != stage)
        *t = (struct stages_times){.life = w->life, .stage = stage};
    t->kind = get_kind(&w->order);
    w->steps = t->of[t->kind];
}

static void
on_order(struct worker_slot *w, bool keep)
{
    (void)keep;
    w->coming = (struct pieces){0}; /* no answer comes in pieces */
    choose_times(w);
}

/* ---- answers ------------------------------------------------------------- */

static int
alloc_answer(struct worker_slot *w, struct err *err)
{
    w->push =
        mem_alloc_aligned(pipeline_get_max_bulk(get_pipeline(w->coordinator)));
    return w->push ? 0 : shortage_fail(err, "the gradients of a worker");
}

static int
check_size(const struct worker_slot *w, const struct frame_head *h,
           struct err *err)
{
    if (h->bulk_len == w->order.pass.answer_bytes)
        return 0;
    return err_set(err, ERR_PROTO, "an answer of %llu bytes, expected %zu",
                   (unsigned long long)h->bulk_len, w->order.pass.answer_bytes);
}

static int
place_push(struct worker_slot *w, const struct frame_head *h, void **bulk,
           struct err *err)
{
    *bulk = w->push;
    return check_size(w, h, err);
}

static int
take_push(struct worker_slot *w, const struct frame_head *h, struct err *err)
{
    struct coordinator *co = w->coordinator;
    const struct order *o = &w->order;

    if (w->push_msg.flags != MSG_PUSH_BULK)
        return err_set(err, ERR_PROTO, "PUSH: flags and bulk disagree");
    if (check_size(w, h, err) != 0)
        return -1;
    w->lacks_loss = o->contribution == EBSP_PUSH_PASS &&
                    o->pass.stage + 1 < get_pipeline(co)->n_stages;
    return ledger_measure_answer(&co->model->ledger, o, w->push, &w->push_msg,
                                 err);
}

static int
accept_answer(struct worker_slot *w, struct err *err)
{
    (void)err;
    ledger_accept_answer(&w->model->ledger, &w->order, w->push,
                         w->push_msg.loss);
    return 0;
}

/* ---- the tables ---------------------------------------------------------- */

static void
describe_start(const struct coordinator *co, struct events *e)
{
    events_uint(e, "stages", get_pipeline(co)->n_stages);
}

const struct engine_ops stages_engine = {
    NETWORK_COMMON_OPS,
    .load = network_load,
    .release = network_close,
    .describe_start = describe_start,
    .frames = network_frames,
    .alloc_push = alloc_answer,
    .get_shared = network_get_shared,
    .has_work = stages_has_work,
    .wakes_idle = true,
    .take = network_take,
    .accept = accept_answer,
    .blame_data = stages_blame,
};

static int
open_stages(struct coordinator *co, struct err *err)
{
    struct run_stages *s = mem_alloc(1, sizeof *s);

    co->stages = s;
    if (s) {
        s->limits = mem_alloc(4 * (size_t)get_pipeline(co)->n_stages,
                              sizeof *s->limits);
        s->failure = mem_alloc(co->n_slots, sizeof *s->failure);
        s->times = mem_alloc(co->n_slots, sizeof *s->times);
    }
    if (!s || !s->limits || !s->failure || !s->times)
        return err_nomem(err);
    return central_open(co, err);
}

static void
release(struct coordinator *co)
{
    if (!co->stages)
        return;
    mem_free(co->stages->limits);
    mem_free(co->stages->failure);
    mem_free(co->stages->times);
    mem_free(co->stages);
}

static int
prepare(struct worker_slot *w, bool share, struct err *err)
{
    (void)share;
    return slot_prepare(w, false, err);
}

static void
on_attach(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    conn_set_limits(w->conn, co->engine->max_body,
                    pipeline_get_max_bulk(get_pipeline(co)));
}

const struct placement_ops stages_placement = {
    .open = open_stages,
    .release = release,
    .end_if_done = central_end_if_done,
    .start_due = central_start_due,

    .prepare = prepare,
    .on_attach = on_attach,
    .on_ready = slot_become_ready,

    .pull = pull,
    .on_order = on_order,
    .follow_order = follow_order,
    .place_push = place_push,
    .take_push = take_push,
    .get_limits = stages_get_limits,
    .on_bad_push = stages_on_bad_push,

    .evaluate = central_evaluate,
    .save = central_save,
};
