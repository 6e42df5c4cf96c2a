/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a run with several models: the built-in network, with the data
 * set and the ledger of the model that an order names. */
#include "base/fs.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/models/models.h"
#include "live/coordinator/network/dataset_sender.h"
#include "live/coordinator/network/network.h"

/* ---- the run ------------------------------------------------------------- */

static int
load_model(struct coordinator *co, uint32_t m, struct err *err)
{
    struct run_models *all = co->models;
    const struct coordinator_model *given = &co->c.models[m];
    struct trained_model_config c = {.job = &co->c.job->models->job[m],
                                     .data = given->data,
                                     .augment = &given->augment,
                                     .dir = given->dir,
                                     .resume = given->resume,
                                     .log = &all->of[m].log,
                                     .handlers = &models_handlers};

    all->of[m].log = *co->c.log;
    all->of[m].log.role = c.job->name;
    c.events = all->of[m].events = events_open_task(co->c.events, m, err);
    if (!c.events)
        return -1;
    trained_model_init(&co->model[m], co, &c, &all->of[m].state);
    return network_load_model(&co->model[m], false, err);
}

static int
load(struct coordinator *co, struct err *err)
{
    bool is_done = true;

    co->models = mem_alloc(1, sizeof *co->models);
    co->models_dir = fs_join(co->c.run, MODELS_FOLDER);
    if (!co->models || !co->models_dir)
        return err_nomem(err);
    for (uint32_t m = 0; m < co->n_models; m++) {
        if (load_model(co, m, err) != 0)
            return err_wrap(err, "model %s", job_get_model(co->c.job, m)->name);
        is_done &= ledger_is_done(&co->model[m].ledger);
    }
    if (is_done && rundir_has_ended(co->c.run))
        return err_set(err, ERR_USAGE,
                       "resume: all models have done their epochs; ask for "
                       "more with --epochs");
    return 0;
}

static void
release(struct coordinator *co)
{
    network_close(co);
    for (uint32_t m = 0; co->models && m < co->n_models; m++) {
        events_close_task(co->models->of[m].events);
        spread_release(&co->models->of[m].spread);
    }
    mem_free(co->models);
}

static void
on_start(struct coordinator *co)
{
    uint32_t workers = coordinator_count_in(co, SLOT_READY);

    for (struct trained_model *m = co->model; m < co->model + co->n_models;
         m++) {
        struct coordinator_status st;

        m->state->start_ns = co->state.start_ns;
        m->state->phase = COORDINATOR_TRAINING;
        trained_model_get_status(m, &st);
        coordinator_begin_start_event(co, m->c.events, &st, workers);
        events_str(m->c.events, "name", m->c.job->name);
        events_end(m->c.events);
    }
}

/* ---- workers ------------------------------------------------------------- */

/* The memory holds a push for any model. */
static int
alloc_push(struct worker_slot *w, struct err *err)
{
    const struct coordinator *co = w->coordinator;
    size_t most = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        if (co->model[m].t->n_floats > most)
            most = co->model[m].t->n_floats;
    w->push = mem_alloc_aligned(most * sizeof *w->push);
    return w->push ? 0 : shortage_fail(err, "the gradients of a worker");
}

/* A worker may fetch each data set once. */
static bool
may_fetch(const struct worker_slot *w)
{
    return slot_is_preparing(w) && w->n_fetches < w->coordinator->n_models;
}

static int
on_fetch(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    const struct coordinator *co = w->coordinator;
    struct msg_fetch fetch;
    uint32_t m = 0;

    if (msg_get_fetch(&fetch, body, h->body_len, err) != 0)
        return -1;
    while (m + 1 < co->n_models && co->model[m].c.data->hash != fetch.data_hash)
        m++;
    return network_send_data(w, co->model[m].dataset_sender, h, body, err);
}

/* READY describes the first network, and has one hash for all models. */
static int
on_ready(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    const struct coordinator *co = w->coordinator;
    struct msg_ready ready;
    uint64_t hash = 0;

    if (msg_get_ready(&ready, body, h->body_len, err) != 0)
        return -1;
    for (uint32_t m = 0; m < co->n_models; m++)
        hash =
            models_hash_next(hash, co->model[m].t, co->model[m].c.data->hash);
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
    const struct coordinator *co = w->coordinator;

    for (uint32_t m = 0; m < co->n_models; m++)
        if (assign_has(co->model[m].ledger.assign, w->rank))
            return true;
    return false;
}

/* The worker's process changes its model only when it gets an order, so a
 * worker without one stays with its last model here, too. */
static int
take(struct worker_slot *w, const struct policy_host_release *how, bool *none,
     struct err *err)
{
    struct trained_model *next = &w->coordinator->model[how->task];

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
    return spread_add(&w->coordinator->models->of[w->order.task].spread,
                      &w->model->ledger, &w->order, w->push, &push->spread,
                      err);
}

const struct engine_ops models_engine = {
    NETWORK_COMMON_OPS,
    /* These know of more than one model. */
    .load = load,
    .release = release,
    .on_start = on_start,
    .frames = frames,
    .alloc_push = alloc_push,
    .has_work = has_work,
    .take = take,
    .measure_push = measure_push,
    .accept = network_accept,
};
