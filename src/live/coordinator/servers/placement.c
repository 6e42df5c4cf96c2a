/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the placement in which parameter servers hold the parameters:
 * passes orders and updates on to them, and completes a push when all its
 * ranges have arrived. */
#include "base/buf.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/servers/servers.h"
#include "net/wire/msg_program.h"

/* ---- the start ----------------------------------------------------------- */

static void
on_ready(void *ctx)
{
    struct coordinator *co = ctx;

    servers_announce_all(co);
    if (co->model->has_params)
        param_servers_load(co->servers);
}

/* A program's initial values come only when all workers are ready. */
static bool
delays_start(struct coordinator *co)
{
    if (param_servers_is_loaded(co->servers))
        return false;
    param_servers_load(co->servers);
    return true;
}

static void
on_loaded(void *ctx)
{
    coordinator_begin_if_complete(ctx);
}

/* ---- orders and updates -------------------------------------------------- */

static struct params *
pull(struct worker_slot *w, struct params *p, struct msg_order *m)
{
    (void)w;
    m->flags |= MSG_ORDER_SERVED;
    store_unref(p);
    return NULL;
}

static void
on_order(struct worker_slot *w, bool keep)
{
    const struct coordinator *co = w->coordinator;
    struct msg_cursor at = co->engine->get_key(w);
    struct msg_command m = {
        .command = SERVER_ORDER,
        .rank = w->rank,
        .life = w->life,
        .iteration = w->order.iteration,
        .keep = keep,
        .is_exact = w->order.is_copy_dropped,
        .bits = w->order.bits,
        .kind = w->order.contribution,
        .key = job_codec_key(co->c.job, at.epoch, at.shard, at.first)};

    w->ranges = 0;
    w->order.is_copy_dropped = false;
    param_servers_command(co->servers, &m);
}

static void
on_add(struct worker_slot *w, double weight)
{
    const struct coordinator *co = w->coordinator;
    struct ledger_term term =
        ledger_get_term(&co->model->ledger, &w->order, weight);
    struct msg_command m = {.command = SERVER_ADD,
                            .rank = w->rank,
                            .iteration = w->order.iteration,
                            .kind = term.kind,
                            .weight = term.weight};

    for (size_t i = 0; w->order.absent && i < co->model->t->n; i++)
        if (w->order.absent[i])
            m.list =
                (struct msg_list){w->order.absent, (uint32_t)co->model->t->n};
    param_servers_command(co->servers, &m);
}

static void
on_commit(struct coordinator *co)
{
    struct buf settings = BUF_INIT(FRAME_MAX_BODY);
    struct msg_command m = {.command = SERVER_COMMIT,
                            .weight = co->model->ledger.update.weight,
                            .lr = co->model->ledger.update.lr};

    for (uint32_t g = 0; g < co->c.job->program.model.n_groups; g++) {
        struct msg_setting s = store_get_setting(co->model->ledger.store, g);

        msg_put_setting(&settings, &s);
    }
    m.list = (struct msg_list){settings.data, (uint32_t)settings.len};
    param_servers_command(co->servers, &m);
    buf_release(&settings);
}

/* ---- contributions ------------------------------------------------------- */

static bool
is_incomplete(const struct worker_slot *w)
{
    uint32_t n = param_servers_get_size(w->coordinator->servers);

    return w->ranges != (n == 64 ? UINT64_MAX : (UINT64_C(1) << n) - 1);
}

/* Ignores a HAVE of an order that was given up or of a process that is gone. */
static void
on_have(void *ctx, uint32_t k, const struct msg_have *m)
{
    struct coordinator *co = ctx;
    struct worker_slot *w;

    if (m->rank >= co->n_slots)
        return;
    w = &co->slot[m->rank];
    if (!w->conn || m->life != w->life || m->iteration != w->answered ||
        !(w->may_finish || (w->state == SLOT_READY && slot_owes_answer(w))))
        return;
    w->ranges |= UINT64_C(1) << k;
    push_complete(w);
}

/* ---- the table ----------------------------------------------------------- */

/* The cause comes last, because it may end with quoted output. */
static void
on_lost(void *ctx, uint32_t k, const struct err *why)
{
    const struct coordinator *co = ctx;
    struct err err = *why;

    if (co->state.phase != COORDINATOR_STARTING && !co->state.concluded)
        err_wrap(&err, "a part of the parameters is gone");
    servers_on_lost(ctx, k, &err);
}

/* The tensors of a program are known only when it has joined. */
static int
open_servers(struct coordinator *co, struct err *err)
{
    static const struct param_servers_handlers handlers = {.on_ready = on_ready,
                                                           .on_loaded =
                                                               on_loaded,
                                                           .on_have = on_have,
                                                           .on_lost = on_lost};

    if (servers_open(co, &handlers, err) != 0)
        return -1;
    return job_is_program(co->c.job) ? 0 : servers_assign(co, err);
}

const struct placement_ops servers_placement = {
    .open = open_servers,
    .delays_start = delays_start,
    .on_over = servers_on_over,
    .release = servers_release,
    .end_if_done = central_end_if_done,
    .start_due = central_start_due,
    .on_failure = servers_on_failure,
    .add_sums = servers_add_sums,
    .servers = &servers_processes,

    .frames = servers_frames,
    .on_attach = servers_announce,
    .on_ready = slot_become_ready,

    .is_bypassed = true,
    .pull = pull,
    .on_order = on_order,
    .is_incomplete = is_incomplete,
    .on_add = on_add,
    .on_commit = on_commit,

    .evaluate = servers_evaluate,
    .save = servers_save,
    .on_ending = servers_on_ending,
};
