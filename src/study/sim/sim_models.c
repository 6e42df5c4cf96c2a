/* SPDX-License-Identifier: Apache-2.0 */
/* The models of a simulated job.  The rest of the simulator knows one model:
 * if there are several, this file points s->model at the one that an event or
 * an action is about. */
#include "base/err.h"
#include "base/mem.h"
#include "study/sim/learner_impl.h"
#include "study/sim/learners.h"
#include "study/sim/sim_impl.h"

#include <math.h>

static void
select_model(void *ctx, uint32_t model)
{
    struct sim *s = ctx;

    s->model = &s->models[model];
}

static struct policy_host_model
get_model(void *ctx, uint32_t model)
{
    const struct sim *s = ctx;

    return ledger_describe_model(s->c->learners->ledger[model]);
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct sim *s = ctx;
    struct learners *all = s->c->learners;
    uint32_t last = all->model[worker];

    if (learners_move(all, worker, how->task, err) != 0)
        return -1;
    s->worker[worker].has_copy &= all->model[worker] == last;
    return sim_driver.release(s, worker, how, finished, err);
}

static size_t
count_params(const struct job *j, uint32_t model)
{
    return job_get_segments(job_get_model(j, model))->n_params;
}

/* Speeds are those of the model with the most FLOP, and bytes those of the one
 * with the most parameters. */
static void
scale_model(struct sim_model *x, const struct sim_config *c, uint32_t m)
{
    const struct job *j = c->job;
    double share =
        (double)count_params(j, m) / fmax(1, (double)models_count_params(j));

    x->learner = c->learners->of[m];
    x->batch = job_get_model(j, m)->batch;
    x->unit_ns = (c->unit_ns > 0 ? c->unit_ns : 1e6) * j->models->cost[m];
    x->push_bytes = (uint64_t)round(share * (double)c->net.push_bytes);
    x->pull_bytes = (uint64_t)round(share * (double)c->net.pull_bytes);
}

static void
open_several(struct sim *s, struct policy_host_config *hc)
{
    for (uint32_t m = 0; m < s->n_models; m++)
        scale_model(&s->models[m], s->c, m);
    s->driver = sim_driver;
    s->driver.release = on_release;
    s->driver.select_model = select_model;
    s->driver.get_model = get_model;
    hc->driver = &s->driver;
    hc->tasks = &s->c->job->models->tasks;
}

int
sim_open_models(struct sim *s, struct policy_host_config *hc, struct err *err)
{
    const struct sim_config *c = s->c;
    uint32_t n = c->learners ? c->learners->n : 1;

    s->model = s->models = mem_alloc(n, sizeof *s->models);
    if (!s->models)
        return err_nomem(err);
    s->n_models = n;
    if (c->learners)
        open_several(s, hc);
    else
        *s->model = (struct sim_model){.learner = c->learner,
                                       .batch = c->batch,
                                       .unit_ns = c->unit_ns,
                                       .push_bytes = c->net.push_bytes,
                                       .pull_bytes = c->net.pull_bytes};
    return 0;
}

void
sim_close_models(struct sim *s)
{
    for (uint32_t m = 0; m < s->n_models; m++) {
        codecs_release(&s->models[m].codecs);
        spread_release(&s->models[m].spread);
    }
    mem_free(s->models);
}

void
sim_turn_to(struct sim *s, uint32_t worker)
{
    if (s->c->learners)
        select_model(s, s->c->learners->model[worker]);
}

bool
sim_has_ready_model(const struct sim *s, uint32_t worker)
{
    for (uint32_t m = 0; s->c->learners && m < s->n_models; m++)
        if (assign_has(s->c->learners->ledger[m]->assign, worker))
            return true;
    return false;
}

int
sim_measure_spread(struct sim *s, uint32_t worker, double *spread,
                   struct err *err)
{
    const struct learner *l = s->model->learner;
    const struct learner_worker *p;

    if (!s->c->learners)
        return 0;
    p = &l->worker[worker];
    return spread_add(&s->models[p->order.task].spread, &l->ledger, &p->order,
                      p->state.push, spread, err);
}
