/* SPDX-License-Identifier: Apache-2.0 */
/* The main thread of a worker.  It sends READY when the set-up is done, then
 * turns orders into pushes.  When its connection breaks it reconnects under the
 * same rank (io/uplink.h); only the end of stdin, a STOP or a refusal ends
 * it. */
#include "live/worker/worker.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/session/session.h"
#include "live/paramserver/param_server.h"
#include "live/worker/handshake.h"
#include "live/worker/knock.h"
#include "live/worker/probe/probe.h"
#include "live/worker/worker_impl.h"
#include "net/io/conn_wait.h"

static void
on_connected(void *ctx)
{
    struct worker *w = ctx;
    struct err err = ERR_INIT;

    w->heard_ns = clock_now_ns();
    if (worker_set_link(w, w->up.conn, &err) != 0)
        uplink_fail(&w->up, &err);
    else
        w->engine->on_connected(w);
}

/* The engine finishes its order, unless it still waits for parameters. */
static void
on_lost(void *ctx)
{
    struct worker *w = ctx;

    w->ready = false;
    worker_drop_next(w);
    w->placement->detach(w);
    w->engine->end_feed(w);
}

/* The sender cannot tell how much of a frame lies in buffers on the way. */
static void
tell_of_slow_frame(struct conn *up)
{
    struct msg_wait m = {0};
    const struct frame_head *h = up ? conn_get_slow_frame(up, &m.done) : NULL;

    if (!h || (h->type != MSG_ORDER && h->type != MSG_RESULT))
        return;
    m.kind = h->type == MSG_ORDER ? MSG_WAIT_PARAMS : MSG_WAIT_FRAME;
    m.total = h->bulk_len;
    conn_tell_wait(up, &m);
}

static void
tell_of_slow_pull(struct worker *w)
{
    struct msg_wait m = {.kind = MSG_WAIT_PARAMS};
    bool is_slow = w->beat_iteration == w->iteration;

    w->beat_iteration = w->iteration;
    if (!is_slow || !w->ready || !w->placement->count_pulled)
        return;
    m.done = w->placement->count_pulled(w) * sizeof(float);
    m.total = worker_vector_bytes(w);
    if (m.done > 0 && m.done < m.total)
        conn_tell_wait(w->up.conn, &m);
}

static int64_t
on_beat(void *ctx, int64_t now)
{
    static const struct adaptive_timeout_bounds early = {
        .k = 10, .least_ns = 5 * NS_PER_S, .most_ns = 30 * NS_PER_S};
    struct worker *w = ctx;
    const struct adaptive_timeout_bounds *b =
        w->ready ? &w->model->order->job->faults.silence : &early;
    int64_t limit_ns = adaptive_timeout_limit_ns(&w->silence, b);

    tell_of_slow_frame(w->up.conn);
    tell_of_slow_pull(w);
    if (w->placement->on_beat)
        w->placement->on_beat(w, now, limit_ns, b->most_ns);
    if (w->engine->on_beat)
        w->engine->on_beat(w, now, limit_ns);
    return limit_ns;
}

static bool
on_give_up(void *ctx, const struct err *why)
{
    struct worker *w = ctx;

    return w->engine->on_give_up && w->engine->on_give_up(w, why);
}

static void
on_end(void *ctx)
{
    struct worker *w = ctx;

    worker_drop_next(w);
    w->placement->detach(w);
    w->engine->close(w);
}

static int
run_loop(struct worker *w, bool *computing, struct err *err)
{
    static const struct uplink_handlers h = {.frames = &worker_handlers,
                                             .on_connected = on_connected,
                                             .on_lost = on_lost,
                                             .on_beat = on_beat,
                                             .on_give_up = on_give_up,
                                             .on_end = on_end,
                                             .returns = true};
    int r;

    if (uplink_open(&w->up, &w->join, &h, w, err) != 0)
        return -1;
    if (w->engine->open && !w->up.ending)
        w->engine->open(w);
    r = uplink_run(&w->up, err);
    *computing = w->engine->stop && !w->engine->stop(w);
    if (!*computing)
        uplink_release(&w->up);
    return r;
}

/* Lists the models of the job, and chooses the engine.  The engine has to be
 * released after a failure, too. */
static int
choose_engine(struct worker *w, struct err *err)
{
    struct model_text text[MODELS_MAX] = {{w->join.job, w->join.data_hash}};
    uint32_t n = 0;
    int r = models_split(w->join.job, text, &n, err);

    w->engine = n > 0                 ? &worker_models_engine
                : w->join.program_env ? &worker_agent_engine
                                      : &worker_network_engine;
    w->n_models = n > 0 ? n : 1;
    for (uint32_t m = 0; m < w->n_models; m++)
        w->models[m].text = text[m];
    w->model = w->models;
    return r;
}

static int
train(struct worker *w, bool *computing, struct err *err)
{
    int r = choose_engine(w, err);

    w->placement =
        w->join.served ? &worker_servers_placement : &worker_direct_placement;
    if (r == 0)
        r = w->engine->init(w, err);
    if (r == 0 && w->placement->init)
        r = w->placement->init(w, err);
    if (r == 0)
        r = run_loop(w, computing, err);
    if (*computing)
        return r;
    w->engine->release(w, r == 0 ? NULL : err);
    w->placement->release(w);
    worker_release_vectors(w);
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
    if (w->join.session && session_fork_worker(&w->join, err) != 0) {
        join_release(&w->join);
        mem_free(w);
        return -1;
    }
    worker_knock(&w->join);
    r = w->join.task == JOIN_PROBE   ? probe_run(&w->join, err)
        : w->join.task == JOIN_SERVE ? param_server_run(&w->join, err)
                                     : train(w, computing, err);
    if (*computing) /* everything is still in use */
        return r;
    join_release(&w->join);
    mem_free(w);
    return r;
}
