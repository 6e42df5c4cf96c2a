/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a run with several models: the built-in network, with the data
 * set and the ledger of the model that an order names. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/models/models.h"
#include "live/coordinator/network/dataset_sender.h"
#include "live/coordinator/network/network.h"

/* ---- the policy's driver ------------------------------------------------- */

static void
select_model(void *ctx, uint32_t model)
{
    struct coordinator *co = ctx;

    co->models->selected = model;
}

static struct policy_host_model
get_model(void *ctx, uint32_t model)
{
    const struct coordinator *co = ctx;

    return ledger_describe_model(co->models->ledger[model]);
}

static struct policy_host_progress
get_progress(void *ctx, uint32_t worker)
{
    const struct coordinator *co = ctx;

    return ledger_get_progress(co->models->ledger[co->models->selected],
                               worker);
}

/* The ledger of the run counts the samples and updates of all models. */
static void
add_up(struct coordinator *co)
{
    uint64_t version = 0;

    co->ledger.samples = 0;
    for (uint32_t m = 0; m < co->models->n; m++) {
        co->ledger.samples += ledger_get_samples(co->models->ledger[m]);
        version += store_get_version(co->models->ledger[m]->store);
    }
    store_set_version(co->ledger.store, version);
}

static int
commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
       bool is_covered, uint32_t task, struct err *err)
{
    struct coordinator *co = ctx, *model = co->models->model[task];

    model->clock.now_ns = co->clock.now_ns;
    if (coordinator_driver.commit(model, weight, pushes, samples, is_covered,
                                  task, err) != 0)
        return -1;
    add_up(co);
    return 0;
}

/* ---- the run ------------------------------------------------------------- */

/* The newest checkpoint of any model has the sums of earlier sessions. */
static void
take_sums(struct coordinator *co, const struct checkpoint_state *of_model)
{
    double wall_seconds = co->before.wall_seconds;

    if (of_model->pushes >= co->before.pushes)
        co->before = *of_model;
    co->before.wall_seconds = wall_seconds > of_model->wall_seconds
                                  ? wall_seconds
                                  : of_model->wall_seconds;
    co->before.failed_checkpoints = 0; /* each model counts its own */
}

static int
load(struct coordinator *co, struct err *err)
{
    struct run_models *all = co->models = mem_alloc(1, sizeof *all);
    bool is_done = true;

    if (!all)
        return err_nomem(err);
    all->run = co;
    all->driver = coordinator_driver;
    all->driver.commit = commit;
    all->driver.get_progress = get_progress;
    all->driver.select_model = select_model;
    all->driver.get_model = get_model;
    if (ledger_init(&co->ledger, co->c.job, NULL, &(struct store_options){0},
                    err) != 0)
        return -1;
    while (all->n < co->c.job->models->n) {
        uint32_t m = all->n++;

        if (models_load_one(all, m, err) != 0)
            return err_wrap(err, "model %s", job_get_model(co->c.job, m)->name);
        take_sums(co, &all->model[m]->before);
        is_done &= ledger_is_done(all->ledger[m]);
    }
    co->ledger.models = all->ledger;
    co->ledger.n_models = all->n;
    add_up(co);
    co->samples_before = co->ledger.samples;
    if (is_done && rundir_has_ended(co->c.run))
        return err_set(err, ERR_USAGE,
                       "resume: all models have done their epochs; ask for "
                       "more with --epochs");
    return 0;
}

static void
configure_host(const struct coordinator *co, struct policy_host_config *c)
{
    c->driver = &co->models->driver;
    c->tasks = &co->c.job->models->tasks;
}

static int
open_models(struct coordinator *co, struct err *err)
{
    for (uint32_t m = 0; m < co->models->n; m++)
        if (models_open_one(co->models->model[m], err) != 0) {
            for (uint32_t i = 0; i <= m; i++)
                coordinator_close_threads(co->models->model[i]);
            return -1;
        }
    for (uint32_t m = 0; m < co->models->n; m++) { /* which they never start */
        uv_timer_init(co->loop, &co->models->model[m]->tick);
        uv_timer_init(co->loop, &co->models->model[m]->timer);
    }
    return 0;
}

static void
release(struct coordinator *co)
{
    struct run_models *all = co->models;

    for (uint32_t m = 0; all && m < all->n; m++) {
        models_free_one(all->model[m]);
        events_close_task(all->events[m]);
        spread_release(&all->spread[m]);
    }
    mem_free(all);
}

static void
describe_start(const struct coordinator *model, struct events *e)
{
    events_str(e, "name", model->c.job->name);
}

static void
on_start(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->models->n; m++) {
        struct coordinator *model = co->models->model[m];

        model->clock.now_ns = model->clock.start_ns = co->clock.start_ns;
        model->phase = COORDINATOR_TRAINING;
        coordinator_begin_start_event(
            model, coordinator_count(co, SLOT_READY, SLOT_READY));
        describe_start(model, model->c.events);
        events_end(model->c.events);
    }
}

/* Each model has epochs of its own. */
static uint32_t
get_epochs(const struct coordinator *co)
{
    (void)co;
    return 0;
}

/* ---- workers ------------------------------------------------------------- */

/* The memory holds a push for any model. */
static int
alloc_push(struct worker_slot *w, struct err *err)
{
    const struct run_models *all = w->coordinator->models;
    size_t most = 0;

    for (uint32_t m = 0; m < all->n; m++)
        if (all->model[m]->t->n_floats > most)
            most = all->model[m]->t->n_floats;
    w->push = mem_alloc_aligned(most * sizeof *w->push);
    return w->push ? 0 : err_nomem(err);
}

/* A worker may fetch each data set once. */
static bool
may_fetch(const struct worker_slot *w)
{
    return slot_is_preparing(w) && w->n_fetches < w->coordinator->models->n;
}

static int
on_fetch(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    const struct run_models *all = w->coordinator->models;
    struct msg_fetch fetch;
    uint32_t m = 0;

    if (msg_get_fetch(&fetch, body, h->body_len, err) != 0)
        return -1;
    while (m + 1 < all->n && all->model[m]->c.data->hash != fetch.data_hash)
        m++;
    return network_send_data(w, all->model[m]->dataset_sender, h, body, err);
}

/* READY describes the first network, and has one hash for all models. */
static int
on_ready(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    const struct run_models *all = w->coordinator->models;
    struct msg_ready ready;
    uint64_t hash = 0;

    if (msg_get_ready(&ready, body, h->body_len, err) != 0)
        return -1;
    for (uint32_t m = 0; m < all->n; m++)
        hash = models_hash_next(hash, all->model[m]->t,
                                all->model[m]->c.data->hash);
    if (ready.data_hash != hash)
        return err_set(err, ERR_CONFIG,
                       "it has other data or networks: hash %016llx, expected "
                       "%016llx",
                       (unsigned long long)ready.data_hash,
                       (unsigned long long)hash);
    slot_take_ready(w, &ready);
    return 0;
}

static const struct slot_frame frames[] = {
    {MSG_FETCH, may_fetch, NULL, on_fetch},
    {MSG_READY, slot_is_preparing, NULL, on_ready},
    {MSG_BYE, network_may_leave, NULL, network_on_bye},
    {0},
};

/* ---- orders and pushes --------------------------------------------------- */

static bool
has_work(const struct worker_slot *w)
{
    const struct run_models *all = w->coordinator->models;

    for (uint32_t m = 0; m < all->n; m++)
        if (assign_has(all->ledger[m]->assign, w->rank))
            return true;
    return false;
}

/* The worker's process changes its model only when it gets an order, so a
 * worker without one stays with its last model here, too. */
static int
take(struct worker_slot *w, const struct policy_host_release *how, bool *none,
     struct err *err)
{
    struct coordinator *next = w->coordinator->models->model[how->task];

    if (next != w->model) {
        *none = !assign_has(next->ledger.assign, w->rank);
        if (*none)
            return ledger_forget(&w->model->ledger, &w->order, err);
        if (ledger_leave_model(&w->model->ledger, &w->order, w->push, err) != 0)
            return -1;
        w->model = next;
        /* Its times so far say nothing about an order for this model. */
        w->steps = (struct adaptive_timeout){0};
        mem_free(w->packed); /* it has the size of the last model */
        w->packed = NULL;
        if (w->conn)
            slot_set_limits(w);
    }
    return ledger_take(&next->ledger, &w->order, w->rank, how, none, err);
}

static int
measure_push(struct worker_slot *w, struct policy_host_push *push,
             struct err *err)
{
    return spread_add(&w->coordinator->models->spread[w->order.task],
                      &w->model->ledger, &w->order, w->push, &push->spread,
                      err);
}

const struct engine_ops models_engine = {
    .load = load,
    .configure_host = configure_host,
    .open = open_models,
    .release = release,
    .on_start = on_start,
    .is_proven = network_is_proven,
    .get_epochs = get_epochs,
    .show_rate = network_show_rate,
    .frames = frames,
    .max_body = NETWORK_MAX_BODY,
    .alloc_push = alloc_push,
    .check_joined = network_check_joined,
    .describe_joined = network_describe_joined,
    .has_work = has_work,
    .take = take,
    .get_key = network_get_key,
    .describe_order = network_describe_order,
    .long_step_level = LOG_WARN,
    .take_answer = network_take_answer,
    .measure_push = measure_push,
    .accept = network_accept,
    .retry = network_retry,
};
