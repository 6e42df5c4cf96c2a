/* SPDX-License-Identifier: Apache-2.0 */
/* Several models in virtual time.  The rest of the simulator knows one learner
 * with its sizes: this file gives it those of the model that an event or an
 * action is about. */
#include "base/err.h"
#include "base/mem.h"
#include "core/ledger/models.h"
#include "study/sim/learner_impl.h"
#include "study/sim/learners.h"
#include "study/sim/sim_impl.h"

#include <math.h>

struct sim_models {
    struct learners *learners;
    struct policy_host_driver driver;
    struct sim_model {
        /* As in struct sim, which borrows them while the model is selected. */
        struct sim_config c;
        struct codecs codecs;
        size_t n_floats, n_params;
        struct spread spread;
    } model[];
};

static void
select_model(void *ctx, uint32_t model)
{
    struct sim *s = ctx;
    const struct sim_model *x = &s->models->model[model];

    s->c = &x->c;
    s->codecs = x->codecs;
    s->n_floats = x->n_floats;
    s->n_params = x->n_params;
}

static struct policy_host_model
get_model(void *ctx, uint32_t model)
{
    const struct sim *s = ctx;

    return ledger_describe_model(s->models->learners->ledger[model]);
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct sim *s = ctx;
    struct learners *all = s->models->learners;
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
static struct sim_config
configure(const struct sim_config *run, uint32_t m)
{
    const struct job *j = run->job;
    struct sim_config c = *run;
    double share =
        (double)count_params(j, m) / fmax(1, (double)models_count_params(j));

    c.learner = run->learners->of[m];
    c.batch = job_get_model(j, m)->batch;
    c.unit_ns = (run->unit_ns > 0 ? run->unit_ns : 1e6) * j->models->cost[m];
    c.net.push_bytes = (uint64_t)round(share * (double)run->net.push_bytes);
    c.net.pull_bytes = (uint64_t)round(share * (double)run->net.pull_bytes);
    return c;
}

int
sim_open_models(struct sim *s, struct policy_host_config *hc, struct err *err)
{
    const struct sim_config *run = s->c;
    struct sim_models *all;

    if (!run->learners)
        return 0;
    all = s->models =
        mem_alloc(1, sizeof *all + run->learners->n * sizeof *all->model);
    if (!all)
        return err_nomem(err);
    all->learners = run->learners;
    all->driver = sim_driver;
    all->driver.release = on_release;
    all->driver.select_model = select_model;
    all->driver.get_model = get_model;
    hc->driver = &all->driver;
    hc->tasks = &run->job->models->tasks;
    for (uint32_t m = 0; m < all->learners->n; m++) {
        struct sim_model *x = &all->model[m];
        struct sim one = {.c = &x->c};
        int r;

        x->c = configure(run, m);
        r = sim_init_codecs(&one, err);
        x->codecs = one.codecs;
        x->n_floats = one.n_floats;
        x->n_params = one.n_params;
        if (r != 0)
            return -1;
    }
    select_model(s, 0);
    return 0;
}

void
sim_close_models(struct sim *s)
{
    for (uint32_t m = 0; s->models && m < s->models->learners->n; m++) {
        codecs_release(&s->models->model[m].codecs);
        spread_release(&s->models->model[m].spread);
        s->codecs = (struct codecs){0};
    }
    mem_free(s->models);
}

void
sim_turn_to(struct sim *s, uint32_t worker)
{
    if (s->models)
        select_model(s, s->models->learners->model[worker]);
}

bool
sim_has_ready_model(const struct sim *s, uint32_t worker)
{
    for (uint32_t m = 0; s->models && m < s->models->learners->n; m++)
        if (assign_has(s->models->learners->ledger[m]->assign, worker))
            return true;
    return false;
}

int
sim_measure_spread(struct sim *s, uint32_t worker, double *spread,
                   struct err *err)
{
    const struct learner *l = s->c->learner;
    const struct learner_worker *p;

    if (!s->models)
        return 0;
    p = &l->worker[worker];
    return spread_add(&s->models->model[p->order.task].spread, &l->ledger,
                      &p->order, p->state.push, spread, err);
}
