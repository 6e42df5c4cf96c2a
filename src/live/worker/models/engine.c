/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a job with "models".  It is that of the built-in network, but
 * sets the models up one after the other, and then points w->model at the one
 * that an order names.  Between two orders for different models the worker
 * keeps no copy of the parameters, no optimizer and no residual. */
#include "base/mem.h"
#include "live/worker/network/network.h"

static int
select_task(struct worker *w, uint32_t task, struct err *err)
{
    if (task >= w->n_models)
        return err_set(err, ERR_PROTO, "ORDER: model %u of %u", task,
                       w->n_models);
    if (w->model == &w->models[task])
        return 0;
    step_state_reset(&w->model->state);
    w->has_copy = false;
    w->model = &w->models[task];
    return 0;
}

/* The set-up of a model is done, or the worker has connected again. */
static bool
delays_ready(struct worker *w)
{
    uint64_t hash = 0;

    for (struct engine_model *m = w->models; m < w->models + w->n_models; m++) {
        if (!m->order) {
            w->model = m;
            worker_network_on_connected(w);
            return true;
        }
        hash = models_hash_next(hash, m->order->tensors, m->data_hash);
    }
    w->data_hash = hash;
    return false;
}

static void
release(struct worker *w, struct err *failure)
{
    worker_network_release(w, failure);
    for (uint32_t m = 0; m < w->n_models; m++)
        mem_free(w->models[m].text.job);
}

const struct engine worker_models_engine = {
    WORKER_NETWORK_COMMON_OPS,
    .delays_ready = delays_ready,
    .select_task = select_task,
    .release = release,
};
