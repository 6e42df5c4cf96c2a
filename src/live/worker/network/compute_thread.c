/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/network/compute_thread.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/test_hooks.h"
#include "core/job/models/models.h"
#include "live/worker/emulator.h"
#include "net/wire/join.h"
#include "net/wire/pieces.h"

#include <ebsp/policy.h>

#define STOP_LIMIT_NS (NS_PER_S / 2)

/* State of the thread; guarded by lock. */
enum stage { STAGE_BUSY, STAGE_DONE, STAGE_IDLE, STAGE_STOP };

struct compute_thread {
    const struct join *join;
    const struct model_text *model;
    const char *blob, *teacher;
    struct dataset *data; /* for the set-up, which takes it over */
    uv_async_t done;
    const struct compute_thread_handlers *h;
    void *ctx;
    uv_thread_t thread;
    uv_mutex_t lock;
    uv_cond_t turn;
    enum stage stage;         /* guarded by lock */
    bool computing;           /* guarded by lock: stays true after STAGE_STOP */
    struct emulator emulator; /* guarded by lock */
    size_t have;              /* guarded by lock: floats of parameters */
    bool starved;             /* guarded by lock: no more will come */
    bool gave_up;             /* guarded by lock: the order needed more */
    size_t final;             /* guarded by lock: floats of `filled` */
    const float *filled;
    bool busy; /* only used by the loop */

    /* The rest belongs to the thread while it is busy. */
    struct err err;
    struct network network;
    struct step_state *state;
    struct msg_order order;
    bool is_ahead;      /* it computes the overlap of that order */
    uint64_t n_limited; /* steps of orders with a time limit, so far */
};

/* ---- the thread ---------------------------------------------------------- */

/* Returns the time of a step as a share of that of an ordinary one.  A subnet
 * or a size that the policy chose changes it; the last mini-batch of an epoch,
 * which may be shorter, takes the full time. */
static double
get_size(const struct compute_thread *t)
{
    const struct network *n = &t->network;
    const struct msg_push *done = &n->order.result;
    double size = 1;

    if (t->order.flags & MSG_ORDER_STAGE) /* a sum takes no time */
        return t->order.contribution == EBSP_PUSH_PASS
                   ? n->job.pipeline.cost[t->order.task]
                   : 0;
    if (t->order.flags & MSG_ORDER_SIZED)
        size = speed_size_factor(n->job.emulation.fixed,
                                 (double)done->samples / done->n_steps,
                                 n->job.batch);
    if (t->order.terms.width > 0)
        size *= graph_get_flop(n->subnet.graph) / graph_get_flop(n->job.graph);
    return size;
}

/* Sleeps for as long as a slower machine would still compute. Returns early
 * when the worker stops, and calculates the end again when the emulation
 * changes. Returns that end, which may lie after a deadline, or 0 if the
 * emulated machine is not slower. */
static int64_t
emulate(struct compute_thread *t, struct emulator_order o)
{
    struct step_order *s = &t->network.order;
    int64_t now, end, until;
    double factor = 1;

    o.size = get_size(t);
    o.computed_ns = clock_now_ns();
    uv_mutex_lock(&t->lock);
    for (;;) {
        end = emulator_get_end(&t->emulator, &o, &factor);
        until =
            s->deadline_ns > 0 && s->deadline_ns < end ? s->deadline_ns : end;
        now = clock_now_ns();
        if (t->stage == STAGE_STOP || now >= until)
            break;
        uv_cond_timedwait(&t->turn, &t->lock, (uint64_t)(until - now));
    }
    uv_mutex_unlock(&t->lock);
    s->result.times.compute_ns += now - o.computed_ns;
    s->result.factor = emulator_round(factor);
    return end > o.computed_ns ? end : 0;
}

/* Under a time limit each step is emulated like an order of its own.  A partial
 * gradient keeps only what the slower machine would have computed in time. */
static void
emulate_step(void *ctx, int64_t start_ns, int64_t compute_ns)
{
    struct compute_thread *t = ctx;
    struct step_order *s = &t->network.order;
    int64_t end =
        emulate(t, (struct emulator_order){.iteration = ++t->n_limited,
                                           .n_steps = 1,
                                           .start_ns = start_ns,
                                           .compute_ns = compute_ns});
    size_t missing;

    if (s->deadline_ns == 0 || end <= s->deadline_ns)
        return;
    missing =
        parts_count_missing(s->job->graph, (double)(s->deadline_ns - start_ns) /
                                               (double)(end - start_ns));
    if (missing > s->missing)
        s->missing = missing;
}

/* Waits for the first `end` floats of the parameters. */
static int
await(void *ctx, size_t end, struct err *err)
{
    struct compute_thread *t = ctx;
    bool there;

    uv_mutex_lock(&t->lock);
    while (t->have < end && !t->starved && t->stage != STAGE_STOP)
        uv_cond_wait(&t->turn, &t->lock);
    there = t->have >= end;
    t->gave_up |= !there;
    uv_mutex_unlock(&t->lock);
    return there ? 0 : err_set(err, ERR_SYS, "the parameters do not come");
}

/* Wakes the loop when enough of the contribution is final to be sent. */
static void
publish(void *ctx, const float *v, size_t n)
{
    struct compute_thread *t = ctx;
    bool enough;

    if (t->join->shared || t->network.order.tensors->n_floats <= PIECE_MAX)
        return;
    uv_mutex_lock(&t->lock);
    enough = n >= t->final + PIECE_MIN;
    if (enough) {
        t->final = n;
        t->filled = v;
    }
    uv_mutex_unlock(&t->lock);
    if (enough)
        uv_async_send(&t->done);
}

static void
wait_while_held(struct compute_thread *t)
{
    bool stops = false;

    while (!stops && test_hold_ask(t->join->rank, t->order.iteration)) {
        clock_sleep_until(clock_now_ns() + TEST_HOLD_MS * (NS_PER_S / 1000));
        uv_mutex_lock(&t->lock);
        stops = t->stage == STAGE_STOP;
        uv_mutex_unlock(&t->lock);
    }
}

static void
execute(struct compute_thread *t)
{
    const struct network_flow flow = {
        .need = await, .final = publish, .stepped = emulate_step, .ctx = t};
    const struct work_times *times = &t->network.order.result.times;
    uint32_t first = t->is_ahead ? t->order.n_steps : t->state->ahead.n_steps;
    uint32_t end = t->order.n_steps + (t->is_ahead ? t->order.overlap : 0);
    int64_t start = clock_now_ns();
    int r = t->is_ahead ? network_run_ahead(&t->network, &t->err)
                        : network_run_live(&t->network, t->state, &t->order,
                                           &flow, &t->err);

    if (r == 0 && first < end && t->order.terms.limit_ns == 0)
        emulate(t, (struct emulator_order){.iteration = t->order.iteration,
                                           .n_steps = end - first,
                                           .start_ns = start,
                                           .compute_ns = times->compute_ns});
    if (r == 0 && t->order.n_steps > 0)
        wait_while_held(t);
}

static void
finish(struct compute_thread *t)
{
    uv_mutex_lock(&t->lock);
    if (t->stage != STAGE_STOP)
        t->stage = STAGE_DONE;
    t->computing = false;
    uv_cond_signal(&t->turn); /* for compute_thread_stop */
    uv_mutex_unlock(&t->lock);
    uv_async_send(&t->done);
}

/* Reading takes milliseconds.  Tests that stop or kill a worker while it reads
 * make that last: EBSP_TEST_READING, milliseconds. */
static void
linger(struct compute_thread *t)
{
    const char *set = getenv("EBSP_TEST_READING");
    int64_t ms = set ? strtol(set, NULL, 10) : 0, now = clock_now_ns();
    int64_t end = now + (ms > 0 && ms < 10000 ? ms : 0) * (NS_PER_S / 1000);

    uv_mutex_lock(&t->lock);
    for (; t->stage != STAGE_STOP && now < end; now = clock_now_ns())
        uv_cond_timedwait(&t->turn, &t->lock, (uint64_t)(end - now));
    uv_mutex_unlock(&t->lock);
}

static void
compute_loop(void *arg)
{
    struct compute_thread *t = arg;
    const struct join *j = t->join;
    struct network_setup setup = {.job = t->model->job,
                                  .job_dir = j->job_dir,
                                  .data_dir = j->data_dir,
                                  .blob = t->blob,
                                  .teacher = t->teacher,
                                  .data = t->data,
                                  .threads = (int)j->threads,
                                  .device = j->device,
                                  .python = j->python,
                                  .shared = j->shared,
                                  .data_hash = t->model->data_hash,
                                  .echo = j->echo};

    linger(t);
    (void)network_init(&t->network, &setup, &t->err);
    finish(t);
    for (;;) {
        bool stop;

        uv_mutex_lock(&t->lock);
        while (t->stage != STAGE_BUSY && t->stage != STAGE_STOP)
            uv_cond_wait(&t->turn, &t->lock);
        stop = t->stage == STAGE_STOP;
        t->computing = !stop;
        uv_mutex_unlock(&t->lock);
        if (stop)
            return;
        execute(t);
        finish(t);
    }
}

/* ---- the loop ------------------------------------------------------------ */

static void
on_done(uv_async_t *a)
{
    struct compute_thread *t = a->data;
    enum stage stage;
    const float *filled;
    size_t final;

    uv_mutex_lock(&t->lock);
    stage = t->stage;
    filled = t->filled;
    final = t->final;
    if (stage == STAGE_DONE)
        t->stage = STAGE_IDLE;
    if (stage == STAGE_DONE && t->gave_up)
        t->err = (struct err)ERR_INIT;
    uv_mutex_unlock(&t->lock);
    if (stage == STAGE_BUSY && final > 0)
        t->h->on_final(t->ctx, filled, final);
    if (stage != STAGE_DONE)
        return;
    t->busy = false;
    t->h->on_done(t->ctx);
}

static void
on_closed(uv_handle_t *handle)
{
    struct compute_thread *t = handle->data;

    emulator_release(&t->emulator);
    msg_order_release(&t->order);
    network_release(&t->network);
    uv_cond_destroy(&t->turn);
    uv_mutex_destroy(&t->lock);

    mem_free(t);
}

struct compute_thread *
compute_thread_new(uv_loop_t *loop, const struct join *j,
                   const struct model_text *model, const char *blob,
                   const char *teacher, struct dataset *data, int64_t zero_ns,
                   const struct compute_thread_handlers *h, void *ctx,
                   struct err *err)
{
    struct compute_thread *t = mem_alloc(1, sizeof *t);

    if (!t) {
        err_nomem(err);
        return NULL;
    }
    emulator_init(&t->emulator, j->rank, j->seed, zero_ns);
    if (emulator_set(&t->emulator, j->slow, j->pace_ms, err) != 0) {
        mem_free(t);
        return NULL;
    }
    t->join = j;
    t->model = model;
    t->blob = blob;
    t->teacher = teacher;
    t->data = data;
    t->h = h;
    t->ctx = ctx;
    t->stage = STAGE_BUSY;
    t->busy = t->computing = true;
    t->done.data = t;
    uv_mutex_init(&t->lock);
    uv_cond_init(&t->turn);
    uv_async_init(loop, &t->done, on_done);
    if (uv_thread_create(&t->thread, compute_loop, t) == 0)
        return t;
    uv_close((uv_handle_t *)&t->done, on_closed);
    err_set(err, ERR_SYS, "no thread for computing");
    return NULL;
}

bool
compute_thread_is_busy(const struct compute_thread *t)
{
    return t->busy;
}

const struct err *
compute_thread_get_error(const struct compute_thread *t)
{
    return &t->err;
}

const struct network *
compute_thread_get_network(const struct compute_thread *t)
{
    return &t->network;
}

static void
wake(struct compute_thread *t, size_t have)
{
    t->busy = true;
    uv_mutex_lock(&t->lock);
    t->have = have;
    t->starved = t->gave_up = false;
    t->final = 0;
    t->stage = STAGE_BUSY;
    uv_cond_signal(&t->turn);
    uv_mutex_unlock(&t->lock);
}

void
compute_thread_order(struct compute_thread *t, struct step_state *state,
                     const struct msg_order *o, size_t have)
{
    msg_order_release(&t->order);
    t->state = state;
    t->order = *o;
    t->is_ahead = false;
    wake(t, have);
}

bool
compute_thread_go_ahead(struct compute_thread *t)
{
    if (t->order.overlap == 0 || t->join->echo)
        return false;
    t->is_ahead = true;
    wake(t, SIZE_MAX);
    return true;
}

int
compute_thread_emulate(struct compute_thread *t, const char *slow,
                       double pace_ms, struct err *err)
{
    int r;

    uv_mutex_lock(&t->lock);
    r = emulator_set(&t->emulator, slow, pace_ms, err);
    uv_cond_signal(&t->turn); /* emulate() calculates its end again */
    uv_mutex_unlock(&t->lock);
    return r;
}

void
compute_thread_feed(struct compute_thread *t, size_t have)
{
    uv_mutex_lock(&t->lock);
    t->have = have;
    uv_cond_signal(&t->turn);
    uv_mutex_unlock(&t->lock);
}

void
compute_thread_end_feed(struct compute_thread *t)
{
    uv_mutex_lock(&t->lock);
    t->starved = true;
    uv_cond_signal(&t->turn);
    uv_mutex_unlock(&t->lock);
}

bool
compute_thread_stop(struct compute_thread *t)
{
    int64_t end = clock_now_ns() + STOP_LIMIT_NS, now;
    bool computing;

    uv_mutex_lock(&t->lock);
    t->stage = STAGE_STOP;
    uv_cond_signal(&t->turn);
    while (t->computing && (now = clock_now_ns()) < end)
        uv_cond_timedwait(&t->turn, &t->lock, (uint64_t)(end - now));
    computing = t->computing;
    uv_mutex_unlock(&t->lock);
    if (computing)
        return false;
    uv_thread_join(&t->thread);
    uv_close((uv_handle_t *)&t->done, on_closed);
    return true;
}
