/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a cell in virtual time. */
#include "base/err.h"
#include "core/job/tuning.h"
#include "core/policy/lib.h"
#include "study/experiment/evaluations.h"
#include "study/experiment/experiment.h"
#include "study/sim/learner.h"
#include "study/sim/sim.h"

/* The last evaluation is made at the end. */
static int
on_update(void *ctx, int64_t now_ns, struct err *err)
{
    const struct evaluations *e = ctx;
    const struct ledger *l = learner_get_ledger(e->learner);

    return ledger_epochs(l) + 1e-9 >= l->job->epochs
               ? 0
               : evaluations_on_update(ctx, now_ns, err);
}

static json_t *
describe(const struct sim_result *r, json_t *curve, struct err *err)
{
    json_t *v = json_pack(
        "{s:s, s:n, s:f, s:I, s:I, s:f, s:f, s:f, s:I, s:I, s:I, s:I, s:I, "
        "s:f}",
        "status", "done", "failure", "seconds", r->seconds, "samples",
        (json_int_t)r->samples, "updates", (json_int_t)r->updates,
        "samples_per_second",
        r->seconds > 0 ? (double)r->samples / r->seconds : 0.0, "waiting_share",
        r->waiting_share, "mean_staleness", r->mean_staleness, "max_staleness",
        (json_int_t)r->max_staleness, "bytes_pushed",
        (json_int_t)r->bytes_pushed, "bytes_pulled",
        (json_int_t)r->bytes_pulled, "bytes_exchanged",
        (json_int_t)r->bytes_exchanged, "workers_lost", (json_int_t)r->lost,
        "eval_seconds", 0.0);

    if (v && result_take_curve(v, curve) == 0)
        return v;
    if (!v)
        json_decref(curve);
    json_decref(v);
    err_nomem(err);
    return NULL;
}

static int
simulate(const struct experiment *s, const struct cell *c,
         const struct job *job, const struct policy_lib *lib, json_t **result,
         struct err *err)
{
    const struct segtab *t = graph_get_segments(job->graph);
    struct sim_config config = {.n = job->workers,
                                .policy = lib,
                                .batch = job->batch,
                                .seed = job->seed,
                                .on_update = on_update};
    struct evaluations curve = {.points = NULL};
    struct learner *learner = learner_new(job, err);
    struct scenario_model model = {0};
    struct sim_result r;
    int x = -1;

    config.learner = learner;
    config.ctx = &curve;
    if (!learner || evaluations_init(&curve, learner, job, err) != 0)
        goto out;
    if (scenario_model(&s->scenario[c->scenario], &model, &config, s->pace_ms,
                       assign_get_total(learner_get_ledger(learner)->assign),
                       t->n_params * sizeof(float), err) != 0)
        goto out;
    x = sim_run(&config, &r, err);
    if (x == 0)
        x = evaluations_add(&curve, speed_clamp(r.seconds * 1e9), err);
    if (x == 0) {
        *result = describe(&r, curve.points, err);
        curve.points = NULL;
        x = *result ? 0 : -1;
    }
out:
    if (x != 0 && err->code == ERR_DIVERGED) {
        *result = result_failed(err, curve.points);
        curve.points = NULL;
        err_clear(err);
        x = *result ? 0 : err_nomem(err);
    }
    scenario_model_release(&model);
    learner_free(learner);
    json_decref(curve.points);
    return x;
}

/* Loads a cell's job, with the fastest ways on this machine. */
static int
load(const struct experiment *s, const struct cell *c,
     const struct tuning *tuning, struct job *job, struct err *err)
{
    enum tuning_source source;

    if (experiment_load_job(s, c, job, err) != 0)
        return -1;
    if (tuning_choose(job, tuning, &source, err) == 0)
        return 0;
    job_release(job);
    return -1;
}

/* The ways depend on the mini-batch, and so on the number of workers. */
int
virtual_prepare(const struct experiment *s, const struct tuning *tuning,
                struct err *err)
{
    uint32_t tuned_workers = 0;

    for (const struct cell *c = s->cell; c < s->cell + s->n_cells; c++) {
        uint32_t workers = experiment_get_workers(s, &s->scenario[c->scenario]);
        struct job job;

        if (c->result || workers == tuned_workers)
            continue;
        if (load(s, c, tuning, &job, err) != 0)
            return -1;
        job_release(&job);
        tuned_workers = workers;
    }
    return 0;
}

int
virtual_run(const struct experiment *s, const struct cell *c, json_t **result,
            struct err *err)
{
    static const struct tuning silent = {.effort = TUNING_QUICK};
    struct policy_lib lib;
    struct job job;
    int r;

    *result = NULL;
    if (load(s, c, &silent, &job, err) != 0)
        return -1;
    r = policy_lib_open(&lib, job.policy, err);
    if (r == 0) {
        r = simulate(s, c, &job, &lib, result, err);
        policy_lib_close(&lib);
    }
    job_release(&job);
    return r;
}
