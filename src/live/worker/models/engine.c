/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a job with "models".  It has one engine of the built-in network
 * for each model, sets them up one after the other, and then lets the worker
 * use the one that an order names.  Between two orders for different models the
 * worker keeps no copy of the parameters, no optimizer and no residual. */
#include "base/mem.h"
#include "core/job/models/models.h"
#include "live/worker/worker_impl.h"

/* As in struct worker, which has them while the model is selected. */
struct vectors {
    struct step_state state;
    float *pulled;
    struct copy_receiver differences;
};

struct worker_models {
    /* The table of the built-in network, in which some entries are ours. */
    struct engine table;
    char *job; /* the text of the whole job, which the join owns */
    uint32_t n, n_set_up, selected;
    struct model_text text[MODELS_MAX];
    void *engine_state[MODELS_MAX];
    const struct step_order *order[MODELS_MAX];
    struct vectors vectors[MODELS_MAX];
    uint64_t hash;   /* of the networks and data sets that are set up */
    size_t max_bulk; /* of an ORDER for any of them */
};

static const struct engine *const network = &worker_network_engine;

/* The thread of a model reads job and hash only during its set-up. */
static void
show(struct worker *w, uint32_t m)
{
    struct worker_models *all = w->models;

    all->vectors[all->selected] =
        (struct vectors){w->state, w->pulled, w->differences};
    w->state = all->vectors[m].state;
    w->pulled = all->vectors[m].pulled;
    w->differences = all->vectors[m].differences;
    all->selected = m;
    w->join.job = all->text[m].job;
    w->join.data_hash = all->text[m].data_hash;
    w->engine_state = all->engine_state[m];
    w->order = all->order[m];
}

static int
select_task(struct worker *w, uint32_t task, struct err *err)
{
    struct worker_models *all = w->models;

    if (task >= all->n)
        return err_set(err, ERR_PROTO, "ORDER: model %u of %u", task, all->n);
    if (task == all->selected)
        return 0;
    step_state_reset(&w->state);
    w->has_copy = false;
    show(w, task);
    return 0;
}

/* The set-up of a model is done, or the worker has connected again. */
static bool
delays_ready(struct worker *w)
{
    struct worker_models *all = w->models;

    if (all->n_set_up < all->n) {
        all->order[all->n_set_up++] = w->order;
        all->hash =
            models_hash_next(all->hash, w->order->tensors, w->data_hash);
        if (worker_max_bulk(w) > all->max_bulk)
            all->max_bulk = worker_max_bulk(w);
    }
    if (all->n_set_up == all->n) {
        w->data_hash = all->hash;
        return false;
    }
    show(w, all->n_set_up);
    network->on_connected(w);
    return true;
}

static void
on_ready(struct worker *w)
{
    conn_set_limits(w->up.conn, FRAME_MAX_BODY, w->models->max_bulk);
}

static int
emulate(struct worker *w, struct err *err)
{
    const struct worker_models *all = w->models;
    int r = 0;

    for (uint32_t m = 0; r == 0 && m < all->n; m++) {
        w->engine_state = all->engine_state[m];
        r = network->emulate(w, err);
    }
    w->engine_state = all->engine_state[all->selected];
    return r;
}

/* Only the selected model can be computing, so it comes first. */
static bool
stop(struct worker *w)
{
    const struct worker_models *all = w->models;

    for (uint32_t i = 0; i < all->n; i++) {
        w->engine_state = all->engine_state[(all->selected + i) % all->n];
        if (!network->stop(w))
            return false;
    }
    return true;
}

static void
release(struct worker *w, struct err *failure)
{
    struct worker_models *all = w->models;

    for (uint32_t m = 0; m < all->n; m++) {
        show(w, m);
        network->release(w, failure);
        mem_free(all->text[m].job);
        if (m + 1 < all->n) /* the worker releases the last ones itself */
            worker_release_vectors(w);
    }
    w->join.job = all->job;
    mem_free(all);
}

static int
init(struct worker *w, struct err *err)
{
    struct worker_models *all = w->models;

    for (uint32_t m = all->n; m-- > 0;) { /* the first one stays selected */
        show(w, m);
        if (network->init(w, err) != 0)
            return -1;
        all->engine_state[m] = w->engine_state;
    }
    return 0;
}

int
worker_take_models(struct worker *w, struct err *err)
{
    struct worker_models *all = mem_alloc(1, sizeof *all);
    int r = all ? models_split(w->join.job, all->text, &all->n, err)
                : err_nomem(err);

    if (!all || all->n == 0) {
        mem_free(all);
        return r;
    }
    all->job = w->join.job;
    all->table = *network;
    all->table.can_use_replica = false;
    all->table.init = init;
    all->table.delays_ready = delays_ready;
    all->table.on_ready = on_ready;
    all->table.select_task = select_task;
    all->table.emulate = emulate;
    all->table.stop = stop;
    all->table.release = release;
    w->models = all;
    w->engine = &all->table;
    return r;
}
