/* SPDX-License-Identifier: Apache-2.0 */
/* The entries that both placements with parameter servers have: they start and
 * end the servers, send workers their addresses, and count their traffic. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/servers/param_servers_impl.h"
#include "live/coordinator/servers/servers.h"
#include "live/coordinator/waits/waits.h"

/* ---- workers and servers ------------------------------------------------- */

void
servers_announce(struct worker_slot *w)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_servers m;

    if (w->coordinator->servers->is_retired) {
        if (conn_send_type(w->conn, MSG_SERVERS) != 0)
            conn_close(w->conn, false);
        return;
    }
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
    size_t all = co->model->t->n_floats;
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

void
servers_announce_all(struct coordinator *co)
{
    log_ranges(co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].state == SLOT_JOINED && co->slot[i].conn)
            servers_announce(&co->slot[i]);
}

/* The servers stay, because a worker that saw one of them end before this
 * message would start over. */
static void
retire(struct coordinator *co)
{
    co->servers->is_retired = true;
    EACH_SLOT (w, co)
        if (w->conn)
            servers_announce(w);
}

static void
bar(const struct worker_slot *w, uint32_t life)
{
    struct msg_command m = {
        .command = SERVER_BAR, .rank = w->rank, .life = life};

    param_servers_command(w->coordinator->servers, &m);
}

static void
forget(const struct worker_slot *w)
{
    struct msg_command m = {
        .command = SERVER_FORGET, .rank = w->rank, .life = w->life};

    param_servers_command(w->coordinator->servers, &m);
}

/* ---- the processes ------------------------------------------------------- */

int
servers_open(struct coordinator *co, const struct param_servers_handlers *h,
             struct err *err)
{
    co->servers = param_servers_new(co->c.servers, h, co, err);
    if (!co->servers)
        return -1;
    co->servers->missing = mem_alloc(co->n_slots, sizeof(struct slot_missing));
    return co->servers->missing ? central_open(co, err) : err_nomem(err);
}

int
servers_assign(struct coordinator *co, struct err *err)
{
    return param_servers_assign(co->servers, co->c.job, co->model->ledger.store,
                                err);
}

/* The coordinator has the final parameters, and no lead is left that could
 * still test or save them. */
static bool
is_work_done(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];

    return co->state.concluded && (!lead->may_finish || lead->has_bye);
}

void
servers_on_lost(void *ctx, uint32_t k, const struct err *why)
{
    struct coordinator *co = ctx;

    if (co->state.phase == COORDINATOR_OVER)
        return;
    co->c.starter->kill(co->c.starter_ctx, WIRE_SERVER_RANK + k);
    if (co->servers->is_retired) {
        log_warn(co->c.log, "servers", "%s\nthe run needs it no more",
                 why->text);
        param_servers_stop(co->servers);
        return;
    }
    if (is_work_done(co)) {
        log_warn(co->c.log, "servers", "after the training: %s", why->text);
        return;
    }
    coordinator_note_setback(
        co, (struct coordinator_setback){
                SETBACK_SERVER, co->servers->unreached | UINT64_C(1) << k});
    coordinator_fail(co, why);
}

static int
start(struct coordinator *co, struct err *err)
{
    for (uint32_t k = 0; k < co->c.servers; k++)
        if (co->c.starter->serve(co->c.starter_ctx, k, err) != 0)
            return -1;
    return 0;
}

static int
attach(struct coordinator *co, struct conn *c, const struct msg_hello *hello,
       struct err *err)
{
    struct msg_address a = coordinator_get_address(co, c);

    return param_servers_attach(co->servers, c, hello, a.host, a.tls, err);
}

static void
check(struct coordinator *co, int64_t now_ns)
{
    /* A server starts only when its host has got the files. */
    int64_t supply_ns =
        clamp_ns(waits_get_supplied(co) - co->clock.made_ns, INT64_MAX);

    param_servers_tick(co->servers, now_ns, co->clock.excused_ns,
                       coordinator_faults(co)->silence.most_ns,
                       supply_ns + co->c.start_timeout_ms * (NS_PER_S / 1000));
    if (co->servers->is_retired)
        return;
    servers_check_missing(co, now_ns);
    /* The loss of any server takes the run back to its last checkpoint. */
    if (co->state.phase == COORDINATOR_TRAINING &&
        now_ns >= co->model->saved.affordable_ns)
        trained_model_save_early(co->model);
}

/* A host that lacks ebsp gives the same status, whether its server or its
 * worker ends first. */
static void
on_server_exit(struct coordinator *co, uint32_t k, enum err_code code,
               const char *how)
{
    param_servers_exited(co->servers, k, code == ERR_CONFIG ? code : ERR_SYS,
                         how);
}

/* A server that has lost its connection is the better reason for the end. */
void
servers_on_failure(struct coordinator *co, const struct err *why)
{
    (void)why;
    param_servers_settle(co->servers);
}

void
servers_on_over(struct coordinator *co)
{
    if (co->state.concluded)
        param_servers_stop(co->servers);
}

static void
close_servers(struct coordinator *co)
{
    param_servers_close(co->servers);
}

void
servers_release(struct coordinator *co)
{
    if (co->servers)
        mem_free(co->servers->missing);
    param_servers_free(co->servers);
}

/* ---- statistics ---------------------------------------------------------- */

void
servers_add_sums(const struct coordinator *co, struct checkpoint_state *st)
{
    for (uint32_t k = 0; k < param_servers_get_size(co->servers); k++) {
        struct param_servers_server m;

        param_servers_get_server(co->servers, k, &m);
        st->bytes_pushed += m.received;
        st->bytes_pulled += m.sent;
    }
}

static json_t *
describe(const struct coordinator *co)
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
                         m.range.count ? (double)m.range.count /
                                             (double)co->model->t->n_floats
                                       : 0.0,
                         "bytes_received", (json_int_t)m.received, "bytes_sent",
                         (json_int_t)m.sent));
    }
    return v;
}

const struct server_ops servers_processes = {
    .start = start,
    .attach = attach,
    .assign = servers_assign,
    .check = check,
    .on_exit = on_server_exit,
    .forget = forget,
    .bar = bar,
    .retire = retire,
    .close = close_servers,
    .describe = describe,
};
