/* SPDX-License-Identifier: Apache-2.0 */
/* Passes in virtual time.  A pass takes the drawn time of a step times the cost
 * of its task.  Parameters, values and sums cost their bytes on the links. */
#include "base/err.h"
#include "core/ledger/stages.h"
#include "study/sim/learner.h"
#include "study/sim/sim_impl.h"

#include <ebsp/policy.h>

/* A stage's share of the bytes that the simulation assumes for the network. */
static uint64_t
count_stage_bytes(const struct ledger *l, const struct order *o, uint64_t whole)
{
    const struct graph_range *r = &l->job->pipeline.stage[o->pass.stage].range;

    return (uint64_t)((double)whole * (double)r->n_floats /
                      (double)job_get_segments(l->job)->n_floats);
}

static uint64_t
count_pulled(const struct sim *s, const struct ledger *l, const struct order *o)
{
    uint64_t sum = 0;
    size_t n_bytes;

    for (uint32_t kind = 0; kind < MSG_VALUES_KINDS; kind++) {
        if (!(o->pass.follows & 1u << kind))
            continue;
        (void)ledger_get_input(l, o, kind, &n_bytes);
        sum += kind == MSG_VALUES_PARAMS
                   ? count_stage_bytes(l, o, s->model->pull_bytes)
                   : n_bytes;
    }
    return sum;
}

/* Schedules the answer to the worker's order, which leaves the server at t. */
static int
schedule(struct sim *s, uint32_t worker, int64_t t, struct err *err)
{
    const struct ledger *l = learner_get_ledger(s->model->learner);
    const struct order *o = learner_get_order(s->model->learner, worker);
    const struct pipeline *p = &l->job->pipeline;
    const bool is_pass = o->contribution == EBSP_PUSH_PASS;
    struct sim_worker *w = &s->worker[worker];
    struct speed *speed = &s->c->speeds->worker[worker];

    /* A mini-batch counts as an iteration when the first stage hands it in. */
    w->steps = !is_pass && o->pass.stage == 0 ? o->n : 0;
    w->ordered_ns = t;
    w->pull_bytes = count_pulled(s, l, o);
    w->push_bytes = is_pass ? o->pass.answer_bytes
                            : count_stage_bytes(l, o, s->model->push_bytes);
    s->r->bytes_pulled += w->pull_bytes;
    t = sim_transfer(s, worker, &s->out_free_ns, t, w->pull_bytes);
    w->computing_ns = is_pass
                          ? speed_time(speed, speed->at++, t,
                                       sim_get_unit_ns(s) * p->cost[o->task])
                          : 0;
    if (time_queue_put(&s->queue, sim_later(t, w->computing_ns), worker) != 0)
        return err_nomem(err);
    return 0;
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct sim *s = ctx;
    struct sim_worker *w = &s->worker[worker];
    int64_t t = s->now_ns > s->server_free_ns ? s->now_ns : s->server_free_ns;

    if (learner_release(s->model->learner, worker, worker, how, finished,
                        err) != 0)
        return -1;
    w->held_ns += t - w->held_since_ns;
    return *finished ? 0 : schedule(s, worker, t, err);
}

int
sim_init_stages(struct sim *s, struct policy_host_config *hc, struct err *err)
{
    struct ledger *l =
        s->model->learner ? learner_get_ledger(s->model->learner) : NULL;

    if (!l || l->job->pipeline.n_stages == 0)
        return 0;
    s->driver = *hc->driver;
    s->driver.release = on_release;
    hc->driver = &s->driver;
    return ledger_open_stages(l, hc->max_workers, &hc->tasks, err);
}
