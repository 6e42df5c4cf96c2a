/* SPDX-License-Identifier: Apache-2.0 */
/* The main thread of a worker.  It sends READY when the set-up is done, then
 * turns orders into pushes.  When its connection breaks it reconnects under the
 * same rank (io/uplink.h); only the end of stdin, a STOP or a refusal ends
 * it. */
#include "worker/worker.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "nn/net.h"
#include "paramserver/param_server.h"
#include "worker/agent/agent.h"
#include "worker/handshake.h"
#include "worker/peers/peers.h"
#include "worker/probe/probe.h"
#include "worker/worker_impl.h"

#include <stdio.h>
#include <unistd.h>

/* ---- set-up -------------------------------------------------------------- */

/* The set-up or an order is done.  A result for a connection that is lost is
 * dropped: another worker has the mini-batch by then. */
static void
on_computed(void *ctx)
{
    struct worker *w = ctx;
    const struct err *failed = compute_thread_get_error(w->compute_thread);

    if (w->up.ending)
        return;
    if (failed->code != ERR_OK)
        uplink_fail(&w->up, failed);
    else if (w->ready)
        worker_send_push(w);
    else
        worker_send_ready(w);
}

static void
on_final(void *ctx)
{
    worker_send_pieces(ctx);
}

/* Adds a line to the log of the run. */
static void
note_threads(const struct join *j)
{
    int threads = net_limit_threads((int)j->threads);

    if (threads < (int)j->threads)
        fprintf(stderr,
                JOIN_NOTE
                "computes with %d of %u threads: OpenMP gives no more, "
                "see OMP_THREAD_LIMIT\n",
                threads, j->threads);
}

static void
start_compute_thread(struct worker *w, const char *blob)
{
    static const struct compute_thread_handlers h = {.on_done = on_computed,
                                                     .on_final = on_final};
    struct err err = ERR_INIT;

    note_threads(&w->join);
    w->compute_thread = compute_thread_new(&w->up.loop, &w->join, blob,
                                           w->zero_ns, &h, w, &err);
    if (!w->compute_thread)
        uplink_fail(&w->up, &err);
}

static void
ask(void *ctx, const struct msg_fetch *m)
{
    struct worker *w = ctx;

    if (w->up.conn) /* else dataset_fetch_resume asks again */
        worker_send_fetch(w, m);
}

static void
on_fetched(void *ctx, const char *path, const struct err *why)
{
    struct worker *w = ctx;

    dataset_fetch_close(
        w->dataset_fetch); /* frees itself later, so the path is still valid */
    w->dataset_fetch = NULL;
    if (why->code != ERR_OK)
        uplink_fail(&w->up, why);
    else
        start_compute_thread(w, path);
}

/* On the first connection.  A data set that the coordinator sends is received
 * before the thread starts that reads it. */
static void
set_up(struct worker *w)
{
    static const struct dataset_fetch_handlers h = {.ask = ask,
                                                    .on_done = on_fetched};
    struct err err = ERR_INIT;

    if (!w->join.push_data) {
        start_compute_thread(w, NULL);
        return;
    }
    w->dataset_fetch =
        dataset_fetch_new(&w->up.loop, w->join.data_hash, &h, w, &err);
    if (!w->dataset_fetch)
        uplink_fail(&w->up, &err);
}

/* ---- the life ------------------------------------------------------------ */

static void
on_connected(void *ctx)
{
    struct worker *w = ctx;
    struct err err = ERR_INIT;

    w->heard_ns = clock_now_ns();
    if (worker_set_link(w, w->up.conn, &err) != 0)
        uplink_fail(&w->up, &err);
    else if (w->agent)
        agent_on_connected(w->agent);
    else if (w->dataset_fetch)
        dataset_fetch_resume(w->dataset_fetch);
    else if (!w->compute_thread)
        set_up(w);
    else
        worker_send_ready(w);
}

static void
stop_transfers(struct worker *w)
{
    if (w->leaving)
        delivery_stop(w->leaving);
    server_links_detach(w);
    peers_detach(w->peers);
}

/* The computing thread goes on, unless it waits for parameters. */
static void
on_lost(void *ctx)
{
    struct worker *w = ctx;

    w->ready = w->due = false;
    w->coming = (struct pieces){0};
    stop_transfers(w);
    engine_end_feed(w);
}

static int64_t
on_beat(void *ctx, int64_t now)
{
    static const struct adaptive_timeout_bounds early = {
        .k = 10, .least_ns = 5 * NS_PER_S, .most_ns = 30 * NS_PER_S};
    struct worker *w = ctx;
    const struct adaptive_timeout_bounds *b =
        w->ready ? &engine_get_compute(w)->job.faults.silence : &early;
    int64_t limit_ns = adaptive_timeout_limit_ns(&w->silence, b);

    server_links_watch(w, now, b->most_ns);
    peers_on_beat(w->peers, now, limit_ns);
    return limit_ns;
}

static void
on_end(void *ctx)
{
    struct worker *w = ctx;

    dataset_fetch_close(w->dataset_fetch);
    stop_transfers(w);
    if (w->agent)
        agent_close(w->agent);
}

static int
train(struct worker *w, bool *computing, struct err *err)
{
    static const struct uplink_handlers h = {.frames = &worker_handlers,
                                             .on_connected = on_connected,
                                             .on_lost = on_lost,
                                             .on_beat = on_beat,
                                             .on_end = on_end,
                                             .returns = true};
    int r;

    if (uplink_open(&w->up, &w->join, &h, w, err) != 0)
        return -1;
    if (w->agent && !w->up.ending)
        agent_open(w->agent);
    r = uplink_run(&w->up, err);
    *computing = w->compute_thread && !compute_thread_stop(w->compute_thread);
    if (!*computing)
        uplink_release(&w->up);
    return r;
}

/* Standard error is the program's, so a failure is a marked line on stdout.  It
 * is no ERROR either: the coordinator would kill the ssh that still carries the
 * program's traceback. */
static int
train_program(struct worker *w, bool *computing, struct err *err)
{
    char shown[STR_SHOWN];
    int r;

    w->agent = agent_new(w, err);
    r = w->agent ? train(w, computing, err) : -1;
    agent_free(w->agent);
    if (r != 0)
        dprintf(STDOUT_FILENO, JOIN_FAILED "%s\n", str_show(shown, err->text));
    *err->text = '\0';
    return r;
}

int
worker_run(bool *computing, struct err *err)
{
    struct worker *w = mem_alloc(1, sizeof *w);
    int r;

    *computing = false;
    if (!w)
        return err_nomem(err);
    w->start_ns = clock_now_ns();
    if (worker_die_with_parent(err) != 0 ||
        worker_handshake(&w->join, err) != 0) {
        mem_free(w);
        return -1;
    }
    w->zero_ns = clock_now_ns() - (int64_t)(w->join.age_ms * 1e6);
    r = w->join.task == JOIN_PROBE   ? probe_run(&w->join, err)
        : w->join.task == JOIN_SERVE ? param_server_run(&w->join, err)
        : w->join.program_env        ? train_program(w, computing, err)
                                     : train(w, computing, err);
    if (*computing) /* everything is still in use */
        return r;
    server_links_free(w);
    peers_free(w->peers);
    join_release(&w->join);
    mem_free(w);
    return r;
}
