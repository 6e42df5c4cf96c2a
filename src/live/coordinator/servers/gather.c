/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers the parameters and the optimizer's state from the parameter servers,
 * for evaluations, checkpoints and the end of the run. After the end the
 * coordinator's store has them. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/servers/servers.h"

/* A checkpoint that is not due waits so many times as long as the last one took
 * to gather, because gathering takes the links from the training. */
#define PAUSE_PER_GATHER 50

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
    if (arrived && x.coordinator->state.phase != COORDINATOR_OVER) {
        if (eval_thread_submit(x.coordinator->model->eval_thread, x.params,
                               x.samples, x.taken_ns, &err) == 0)
            return;
        coordinator_fail(x.coordinator, &err);
    }
    store_unref(x.params);
}

int
servers_evaluate(struct trained_model *m, bool is_final, struct err *err)
{
    struct gathering x = {.coordinator = m->coordinator,
                          .samples = assign_get_done(m->ledger.assign),
                          .taken_ns = clock_now_ns()};

    if (!store_is_remote(m->ledger.store))
        return central_evaluate(m, is_final, err);
    x.params = store_alloc_params(m->ledger.store);
    if (!x.params)
        return shortage_fail(err, "a copy of the parameters");
    if (gather(m->coordinator, &x, &x.params->v, 1, on_evaluation, err) == 0)
        return 0;
    store_unref(x.params);
    return -1;
}

static void
on_checkpoint(void *ctx, bool arrived)
{
    struct gathering x = *(struct gathering *)ctx;
    int64_t now = clock_now_ns();

    mem_free(ctx);
    x.coordinator->model->saved.affordable_ns =
        now + PAUSE_PER_GATHER * (now - x.taken_ns);
    if (arrived && x.coordinator->state.phase != COORDINATOR_OVER)
        checkpoint_writer_submit(x.coordinator->model->writer, x.snapshot,
                                 false);
    else
        snapshot_free(x.snapshot);
}

int
servers_save(struct trained_model *m, struct snapshot *snapshot, bool is_final,
             struct err *err)
{
    struct gathering x = {.coordinator = m->coordinator,
                          .taken_ns = clock_now_ns(),
                          .snapshot = snapshot};
    float *v[PARAM_SERVERS_VECTORS];
    uint32_t n = 0;

    if (!store_is_remote(m->ledger.store))
        return central_save(m, snapshot, is_final, err);
    for (; n < PARAM_SERVERS_VECTORS &&
           (v[n] = snapshot_get_vector(snapshot, (int)n));
         n++)
        ;
    if (gather(m->coordinator, &x, v, n, on_checkpoint, err) != 0)
        return -1;
    m->saved.affordable_ns = INT64_MAX;
    return 0;
}

/* Programs pull the final parameters after the end of the training. */
static bool
are_needed(const struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].may_finish)
            return true;
    return false;
}

/* From here on the coordinator's store has the numbers, as in a run without
 * parameter servers. */
static void
on_end(void *ctx, bool arrived)
{
    struct coordinator *co = ctx;

    if (!arrived || co->state.phase != COORDINATOR_ENDING)
        return;
    store_make_local(co->model->ledger.store);
    if (!are_needed(co))
        param_servers_stop(co->servers);
    coordinator_take_final_params(co);
}

static int
gather_all(struct coordinator *co, struct err *err)
{
    struct store *store = co->model->ledger.store;
    float *v[PARAM_SERVERS_VECTORS] = {store_edit(store)};
    uint32_t n = 1;

    for (int i = 0; i < store_count_planes(store); i++)
        v[n++] = store_get_plane(store, i).v;
    return param_servers_gather(co->servers, v, n, on_end, co, err);
}

bool
servers_on_ending(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (!param_servers_is_loaded(co->servers)) { /* nothing was trained */
        store_make_local(co->model->ledger.store);
        return false;
    }
    if (gather_all(co, &err) != 0)
        coordinator_fail(co, &err);
    return true;
}
