/* SPDX-License-Identifier: Apache-2.0 */
/* Runs whose parameters lie with parameter servers
 * (coordinator/servers/param_servers.h): sends workers the servers' addresses,
 * completes contributions when all ranges have arrived, and gathers the numbers
 * for evaluations, checkpoints and the end. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "coordinator/coordinator_impl.h"

#include <string.h>

/* ---- workers and servers ------------------------------------------------- */

void
remote_store_announce(struct worker_slot *w)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_servers m;

    if (!param_servers_is_ready(w->coordinator->servers))
        return;
    param_servers_describe(w->coordinator->servers, &m);
    msg_put_servers(&body, &m);
    conn_send_or_close(w->conn, MSG_SERVERS, &body);
    buf_release(&body);
}

/* Logs how the parameters are divided among the servers. */
static void
log_ranges(const struct coordinator *co)
{
    uint32_t n = param_servers_get_size(co->servers);
    size_t all = co->t->n_floats;
    char bytes[32];

    for (uint32_t k = 0; k < n; k++) {
        struct param_servers_server m;

        param_servers_get_server(co->servers, k, &m);
        log_info(
            co->c.log, "servers",
            "server=%u host=%s pid=%llu address=%s parameters=%s share=%.2f%%",
            k, m.host, (unsigned long long)m.pid, m.address,
            str_bytes(bytes, (double)m.range.count * sizeof(float)),
            100.0 * (double)m.range.count / (double)all);
    }
}

static void
on_ready(void *ctx)
{
    struct coordinator *co = ctx;

    log_ranges(co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].state == SLOT_JOINED && co->slot[i].conn)
            remote_store_announce(&co->slot[i]);
}

void
remote_store_order(const struct worker_slot *w, bool keep)
{
    struct msg_command m = {.command = SERVER_ORDER,
                            .rank = w->rank,
                            .life = w->life,
                            .iteration = w->order.iteration,
                            .keep = keep};

    param_servers_command(w->coordinator->servers, &m);
}

void
remote_store_forget(const struct worker_slot *w)
{
    struct msg_command m = {
        .command = SERVER_FORGET, .rank = w->rank, .life = w->life};

    param_servers_command(w->coordinator->servers, &m);
}

void
remote_store_add(const struct worker_slot *w, double weight)
{
    struct msg_command m = {.command = SERVER_ADD,
                            .rank = w->rank,
                            .iteration = w->order.iteration,
                            .kind = order_get_kind(&w->order),
                            .weight = order_weight(&w->order, weight)};

    param_servers_command(w->coordinator->servers, &m);
}

void
remote_store_commit(const struct coordinator *co, double weight, double lr)
{
    struct msg_command m = {
        .command = SERVER_COMMIT, .weight = weight, .lr = lr};

    param_servers_command(co->servers, &m);
}

/* ---- contributions ------------------------------------------------------- */

bool
remote_store_is_whole(const struct worker_slot *w)
{
    uint32_t n = param_servers_get_size(w->coordinator->servers);

    return n == 0 ||
           w->ranges == (n == 64 ? UINT64_MAX : (UINT64_C(1) << n) - 1);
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
        w->state != SLOT_READY || w->trust.parked ||
        policy_host_get_state(co->host, w->rank) != POLICY_HOST_RUNNING)
        return;
    w->ranges |= UINT64_C(1) << k;
    push_complete(w);
}

static void
on_lost(void *ctx, uint32_t k, const struct err *why)
{
    struct coordinator *co = ctx;

    (void)k;
    coordinator_fail(co, why);
}

const struct param_servers_handlers coordinator_servers_handlers = {
    .on_ready = on_ready, .on_have = on_have, .on_lost = on_lost};

/* ---- the numbers --------------------------------------------------------- */

/* Numbers being gathered for an evaluation or a checkpoint. */
struct gathering {
    struct coordinator *coordinator;
    struct params *params; /* evaluation: receives the parameters */
    uint64_t samples;
    int64_t taken_ns;
    struct snapshot *snapshot; /* checkpoint: receives all vectors */
};

static int
gather(struct coordinator *co, const struct gathering *gathering,
       float *const v[], uint32_t n, param_servers_done_fn *done,
       struct err *err)
{
    struct gathering *copy = mem_alloc(1, sizeof *copy);

    if (!copy)
        return err_nomem(err);
    *copy = *gathering;
    if (param_servers_gather(co->servers, v, n, done, copy, err) == 0)
        return 0;
    mem_free(copy);
    return -1;
}

static void
on_evaluation(void *ctx, bool arrived)
{
    struct gathering x = *(struct gathering *)ctx;
    struct err err = ERR_INIT;

    mem_free(ctx);
    if (arrived && x.coordinator->phase != COORDINATOR_OVER) {
        if (eval_thread_submit(x.coordinator->eval_thread, x.params, x.samples,
                               x.taken_ns, &err) == 0)
            return;
        coordinator_fail(x.coordinator, &err);
    }
    store_unref(x.params);
}

int
remote_store_evaluate(struct coordinator *co, int64_t now_ns, struct err *err)
{
    struct gathering x = {.coordinator = co,
                          .samples = assign_get_done(co->ledger.assign),
                          .taken_ns = now_ns};

    x.params = store_alloc_params(co->ledger.store);
    if (!x.params)
        return err_nomem(err);
    if (gather(co, &x, &x.params->v, 1, on_evaluation, err) == 0)
        return 0;
    store_unref(x.params);
    return -1;
}

static void
on_checkpoint(void *ctx, bool arrived)
{
    struct gathering x = *(struct gathering *)ctx;

    mem_free(ctx);
    if (arrived && x.coordinator->phase != COORDINATOR_OVER)
        checkpoint_writer_submit(x.coordinator->writer, x.snapshot, false);
    else
        snapshot_free(x.snapshot);
}

int
remote_store_save(struct coordinator *co, struct snapshot *snapshot,
                  struct err *err)
{
    struct gathering x = {.coordinator = co, .snapshot = snapshot};
    float *v[PARAM_SERVERS_VECTORS];
    uint32_t n = 0;

    for (; n < PARAM_SERVERS_VECTORS &&
           (v[n] = snapshot_get_vector(snapshot, (int)n));
         n++)
        ;
    return gather(co, &x, v, n, on_checkpoint, err);
}

/* From here on the coordinator's store has the numbers, as in a run without
 * parameter servers. */
static void
on_end(void *ctx, bool arrived)
{
    struct coordinator *co = ctx;

    if (!arrived || co->phase != COORDINATOR_ENDING)
        return;
    store_make_local(co->ledger.store);
    param_servers_stop(co->servers);
    coordinator_take_final_params(co);
}

int
remote_store_end(struct coordinator *co, struct err *err)
{
    struct optim *o = store_get_optim(co->ledger.store);
    float *v[PARAM_SERVERS_VECTORS] = {store_edit(co->ledger.store)};
    uint32_t n = 1;

    for (int i = 0; i < optim_planes(o); i++)
        v[n++] = optim_plane(o, i);
    return param_servers_gather(co->servers, v, n, on_end, co, err);
}
