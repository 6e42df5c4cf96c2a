/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator of one model among several. */
#include "base/mem.h"
#include "core/rundir/events.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/models/models.h"

static void
on_failure(struct coordinator *model, const struct err *why)
{
    struct err named = *why;

    err_wrap(&named, "model %s", model->c.job->name);
    coordinator_fail(model->models->run, &named);
}

static bool
on_ending(struct coordinator *model)
{
    ledger_end(&model->ledger);
    return false;
}

/* Each checkpoint has the sums of the whole run. */
static void
add_sums(const struct coordinator *model, struct checkpoint_state *st)
{
    const struct checkpoint_state own = *st;

    coordinator_get_sums(model->models->run, st);
    st->data_hash = own.data_hash;
    st->wall_seconds = own.wall_seconds;
    st->failed_checkpoints = own.failed_checkpoints;
    st->best_accuracy = own.best_accuracy;
    st->patience = own.patience;
}

/* Workers and policy are in the summary of the run. */
static int
amend_summary(const struct coordinator *model, json_t *v)
{
    static const char *const of_run[] = {
        "pushes",         "dropped_pushes",      "rejected_pushes",
        "workers_lost",   "first_loss",          "max_staleness",
        "mean_staleness", "staleness_histogram", "max_gap",
        "waiting_share",  "link_share",          "bytes_pushed",
        "bytes_pulled",   "bytes_exchanged",     "cut_edges",
        "servers",        "per_worker"};

    (void)model;
    for (size_t i = 0; i < ARRAY_LEN(of_run); i++)
        (void)json_object_del(v, of_run[i]);
    return 0;
}

/* The run calls nothing of this table that concerns workers. */
static const struct placement_ops model_placement = {
    .on_failure = on_failure,
    .add_sums = add_sums,
    .amend_summary = amend_summary,
    .evaluate = central_evaluate,
    .save = central_save,
    .on_ending = on_ending,
};

int
models_load_one(struct run_models *all, uint32_t m, struct err *err)
{
    const struct coordinator_config *run = &all->run->c;
    struct coordinator *model = all->model[m] = mem_alloc(1, sizeof *model);
    struct coordinator_config c = {.job = &run->job->models->job[m],
                                   .data = run->models[m].data,
                                   .augment = &run->models[m].augment,
                                   .policy = run->policy,
                                   .run = run->models[m].dir,
                                   .resume = run->models[m].resume,
                                   .log = &all->log[m]};

    if (!model)
        return err_nomem(err);
    all->log[m] = *run->log;
    all->log[m].role = c.job->name;
    c.events = all->events[m] = events_open_task(run->events, m, err);
    coordinator_init(model, all->run->loop, &c);
    coordinator_set_news(model, models_on_news, all->run);
    model->engine = &network_engine;
    model->placement = &model_placement;
    model->models = all;
    model->before.data_hash = dataset_get_split_hash(c.data);
    model->has_params = true;
    all->ledger[m] = &model->ledger;
    return c.events ? coordinator_load(model, false, -1, err) : -1;
}

int
models_open_one(struct coordinator *model, struct err *err)
{
    model->host = model->models->run->host;
    if (ledger_set_policy(&model->ledger, model->host, err) != 0)
        return -1;
    return coordinator_open(model, err);
}

void
models_free_one(struct coordinator *model)
{
    if (model)
        model->host = NULL; /* it is the run's */
    coordinator_free(model);
}
