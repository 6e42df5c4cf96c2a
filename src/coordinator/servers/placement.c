/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the placement with parameter servers: starts them, sends workers
 * their addresses, passes orders and updates on to them, and completes a push
 * when all its ranges have arrived. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "coordinator/central/central.h"
#include "coordinator/coordinator_impl.h"

/* ---- workers and servers ------------------------------------------------- */

static void
announce(struct worker_slot *w)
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
            announce(&co->slot[i]);
    if (co->has_params)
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
        .kind = w->order.contribution,
        .key = job_codec_key(co->c.job, at.epoch, at.shard, at.first)};

    w->ranges = 0;
    param_servers_command(co->servers, &m);
}

static void
on_detach(const struct worker_slot *w)
{
    struct msg_command m = {
        .command = SERVER_FORGET, .rank = w->rank, .life = w->life};

    param_servers_command(w->coordinator->servers, &m);
}

static void
on_add(struct worker_slot *w, double weight)
{
    const struct coordinator *co = w->coordinator;
    struct ledger_term term = ledger_get_term(&co->ledger, &w->order, weight);
    struct msg_command m = {.command = SERVER_ADD,
                            .rank = w->rank,
                            .iteration = w->order.iteration,
                            .kind = term.kind,
                            .weight = term.weight};

    for (size_t i = 0; w->order.absent && i < co->t->n; i++)
        if (w->order.absent[i])
            m.list = (struct msg_list){w->order.absent, (uint32_t)co->t->n};
    param_servers_command(co->servers, &m);
}

static void
on_commit(struct coordinator *co)
{
    struct buf settings = BUF_INIT(FRAME_MAX_BODY);
    struct msg_command m = {.command = SERVER_COMMIT,
                            .weight = co->ledger.update.weight,
                            .lr = co->ledger.update.lr};

    for (uint32_t g = 0; g < co->c.job->program.model.n_groups; g++) {
        struct msg_setting s = store_get_setting(co->ledger.store, g);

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

/* ---- the processes of the servers ---------------------------------------- */

static void
on_lost(void *ctx, uint32_t k, const struct err *why)
{
    struct coordinator *co = ctx;

    (void)k;
    if (co->phase != COORDINATOR_OVER)
        coordinator_fail(co, why);
}

static const struct param_servers_handlers handlers = {.on_ready = on_ready,
                                                       .on_loaded = on_loaded,
                                                       .on_have = on_have,
                                                       .on_lost = on_lost};

static int
assign_ranges(struct coordinator *co, struct err *err)
{
    return param_servers_assign(co->servers, co->c.job, co->ledger.store, err);
}

/* The tensors of a program are known only when it has joined. */
static int
open_servers(struct coordinator *co, struct err *err)
{
    co->servers = param_servers_new(co->c.servers, &handlers, co, err);
    if (!co->servers || central_open(co, err) != 0)
        return -1;
    return job_is_program(co->c.job) ? 0 : assign_ranges(co, err);
}

static int
start_servers(struct coordinator *co, struct err *err)
{
    for (uint32_t k = 0; k < co->c.servers; k++)
        if (co->c.starter->serve(co->c.starter_ctx, k, err) != 0)
            return -1;
    return 0;
}

static int
attach_server(struct coordinator *co, struct conn *c,
              const struct msg_hello *hello, struct err *err)
{
    struct msg_address a = coordinator_get_address(co, c);

    return param_servers_attach(co->servers, c, hello, a.host, a.tls, err);
}

static void
check_servers(struct coordinator *co, int64_t now_ns)
{
    param_servers_tick(co->servers, now_ns, co->clock.excused_ns,
                       coordinator_faults(co)->silence.most_ns,
                       co->c.start_timeout_ms * (NS_PER_S / 1000));
}

static void
on_server_exit(struct coordinator *co, uint32_t k, const char *how)
{
    param_servers_exited(co->servers, k, how);
}

/* A server that has lost its connection is the better reason for the end. */
static void
on_failure(struct coordinator *co, const struct err *why)
{
    (void)why;
    param_servers_settle(co->servers);
}

static void
on_over(struct coordinator *co)
{
    if (co->concluded)
        param_servers_stop(co->servers);
}

static void
close_servers(struct coordinator *co)
{
    param_servers_close(co->servers);
}

static void
release(struct coordinator *co)
{
    param_servers_free(co->servers);
}

/* ---- statistics ---------------------------------------------------------- */

static void
add_sums(const struct coordinator *co, struct checkpoint_state *st)
{
    for (uint32_t k = 0; k < param_servers_get_size(co->servers); k++) {
        struct param_servers_server m;

        param_servers_get_server(co->servers, k, &m);
        st->bytes_pushed += m.received;
        st->bytes_pulled += m.sent;
    }
}

static json_t *
describe_servers(const struct coordinator *co)
{
    uint32_t n = param_servers_get_size(co->servers);
    json_t *v = json_array();

    for (uint32_t k = 0; k < n; k++) {
        struct param_servers_server m;

        param_servers_get_server(co->servers, k, &m);
        json_array_append_new(
            v, json_pack("{s:s, s:s, s:I, s:f, s:I, s:I}", "host", m.host,
                         "address", m.address, "bytes",
                         (json_int_t)(m.range.count * sizeof(float)), "share",
                         m.range.count
                             ? (double)m.range.count / (double)co->t->n_floats
                             : 0.0,
                         "bytes_received", (json_int_t)m.received, "bytes_sent",
                         (json_int_t)m.sent));
    }
    return v;
}

const struct placement_ops servers_placement = {
    .open = open_servers,
    .on_model = assign_ranges,
    .delays_start = delays_start,
    .on_over = on_over,
    .close = close_servers,
    .release = release,
    .end_if_done = central_end_if_done,
    .start_due = central_start_due,
    .on_failure = on_failure,
    .add_sums = add_sums,

    .start_servers = start_servers,
    .attach_server = attach_server,
    .check_servers = check_servers,
    .on_server_exit = on_server_exit,
    .describe_servers = describe_servers,

    .on_attach = announce,
    .on_ready = slot_become_ready,
    .on_detach = on_detach,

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
