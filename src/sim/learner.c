/* SPDX-License-Identifier: Apache-2.0 */
#include "sim/learner_impl.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

struct learner *
learner_new(const struct job *job, struct err *err)
{
    struct learner *l = mem_alloc(1, sizeof *l);
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct store_options store = {.threads = (unsigned)job->threads};
    struct compute_setup setup;
    int r;

    if (!l) {
        err_nomem(err);
        return NULL;
    }
    l->job = job;
    r = job_dump_for_workers(job, &text, err);
    setup = (struct compute_setup){
        .job = text.data, .job_dir = job->dir, .threads = (int)job->threads};
    if (r == 0)
        r = compute_init(&l->compute, &setup, err);
    buf_release(&text);
    if (r == 0)
        r = learner_reserve(l, job->workers, err);
    if (r == 0)
        r = ledger_init(&l->ledger, job, l->compute.data, &store, err);
    if (r == 0)
        r = ledger_init_from(&l->ledger, err);
    if (r == 0) {
        l->evaluator =
            evaluator_new(l->compute.job.graph, l->compute.data,
                          &l->compute.augment, (int)job->threads, err);
        r = l->evaluator ? 0 : -1;
    }
    if (r == 0)
        return l;
    learner_free(l);
    return NULL;
}

void
learner_free(struct learner *l)
{
    if (!l)
        return;
    for (uint32_t i = 0; i < l->n_workers; i++) {
        struct learner_worker *p = &l->worker[i];

        if (p->pulled)
            store_unref(p->pulled);
        order_release(&p->order);
        worker_model_release(&p->model);
        replica_release(&p->replica);
        residual_clear(&p->residual);
        mem_free(p->push);
    }
    mem_free(l->worker);
    mem_free(l->step);
    ledger_release(&l->ledger);
    evaluator_free(l->evaluator);
    compute_release(&l->compute);
    mem_free(l);
}

int
learner_reserve(struct learner *l, uint32_t workers, struct err *err)
{
    struct learner_worker *more;

    if (workers <= l->n_workers)
        return 0;
    more = mem_resize(l->worker, l->n_workers, workers, sizeof *more);
    if (!more)
        return err_nomem(err);
    l->worker = more;
    for (; l->n_workers < workers; l->n_workers++)
        replica_init(&more[l->n_workers].replica, &l->compute.job,
                     l->compute.compressor.codec, l->n_workers);
    return 0;
}

uint32_t
learner_get_workers(const struct learner *l)
{
    return l->n_workers;
}

struct ledger *
learner_get_ledger(struct learner *l)
{
    return &l->ledger;
}

const struct policy_host_push *
learner_get_push(const struct learner *l, uint32_t worker)
{
    return &l->worker[worker].result;
}

const struct order *
learner_get_order(const struct learner *l, uint32_t worker)
{
    return &l->worker[worker].order;
}

static void
pull(struct learner *l, struct learner_worker *p, bool keep)
{
    struct params *params = ledger_pull(&l->ledger, &p->order, keep);

    if (p->order.narrow.n > 0)
        p->params = p->order.narrow.params;
    if (!params)
        return;
    if (p->pulled)
        store_unref(p->pulled);
    p->pulled = params;
    p->params = params->v;
}

/* Lend the worker's own parts to the network, and take them back. */
static void
lend(struct learner *l, struct learner_worker *p)
{
    l->compute.params = p->params;
    l->compute.push = p->push;
    l->compute.model = p->model;
    l->compute.replica = l->ledger.has_peers ? &p->replica : NULL;
    l->compute.compressor.residual = p->residual;
}

static void
take_back(struct learner *l, struct learner_worker *p)
{
    p->params = l->compute.params;
    p->push = l->compute.push;
    p->model = l->compute.model;
    p->residual = l->compute.compressor.residual;
    l->compute.params = NULL;
    l->compute.push = NULL;
    l->compute.model = (struct worker_model){0};
    l->compute.compressor.residual = (struct residual){0};
}

static int
reserve_steps(struct learner *l, const struct order *s, struct err *err)
{
    if (s->n > l->cap_steps) {
        struct msg_cursor *more =
            mem_resize(l->step, l->cap_steps, s->n, sizeof *more);

        if (!more)
            return err_nomem(err);
        l->step = more;
        l->cap_steps = s->n;
    }
    return 0;
}

/* Computes the contribution to the order in p->order. */
static int
compute_push(struct learner *l, struct learner_worker *p, struct err *err)
{
    struct msg_order order;
    struct msg_push result;
    const float *push;
    int r;

    if (!p->params && !p->replica.work)
        return err_set(err, ERR_BUG, "a worker has no parameters to keep");
    if (reserve_steps(l, &p->order, err) != 0 ||
        store_flush_push(l->ledger.store, p->push, err) != 0)
        return -1;
    order = order_get_message(&p->order, l->step);
    lend(l, p);
    r = compute_order(&l->compute, &order, NULL, &result, &push, err);
    take_back(l, p);
    if (r != 0)
        return -1;
    p->result = order_take_push(&p->order, l->compute.t, &result);
    return 0;
}

static int
begin_order(struct learner *l, struct learner_worker *p, bool keep,
            struct err *err)
{
    if (!l->ledger.has_peers)
        pull(l, p, keep);
    else if (replica_begin(&p->replica,
                           keep ? NULL : store_peek(l->ledger.store),
                           p->order.flags & MSG_ORDER_FRESH, err) != 0)
        return -1;
    return p->order.terms.limit_ns > 0 ? 0 : compute_push(l, p, err);
}

int
learner_release(struct learner *l, uint32_t worker, uint32_t shard,
                const struct policy_host_release *how, bool *none,
                struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    if (ledger_take(&l->ledger, &p->order, shard, how, none, err) != 0)
        return -1;
    return *none ? 0 : begin_order(l, p, how->keep, err);
}

int
learner_finish(struct learner *l, uint32_t worker, uint32_t steps, double begin,
               struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    l->compute.missing =
        (size_t)llround(begin * (double)l->compute.t->n_floats);
    if (ledger_trim(&l->ledger, &p->order, steps, err) != 0)
        return -1;
    return compute_push(l, p, err);
}

int
learner_forget(struct learner *l, uint32_t worker, struct err *err)
{
    return ledger_forget(&l->ledger, &l->worker[worker].order, err);
}

int
learner_lose(struct learner *l, uint32_t worker, struct err *err)
{
    learner_reset_worker(l, worker);
    replica_reset(&l->worker[worker].replica);
    return ledger_lose(&l->ledger, &l->worker[worker].order, err);
}

int
learner_retry(struct learner *l, uint32_t worker, struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    learner_reset_worker(l, worker);
    if (ledger_repeat(&l->ledger, &p->order, err) != 0)
        return -1;
    return begin_order(l, p, false, err);
}

int
learner_check(const struct learner *l, uint32_t worker, struct err *err)
{
    const struct learner_worker *p = &l->worker[worker];

    if (isfinite(p->result.loss) && isfinite(p->result.gradient_norm))
        return 0;
    return err_set(err, ERR_DIVERGED,
                   "diverged: training loss %g, gradient norm %g in "
                   "iteration %llu of worker %u",
                   p->result.loss, p->result.gradient_norm,
                   (unsigned long long)p->order.iteration, worker);
}

int
learner_add(struct learner *l, uint32_t worker, double weight, struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    if (learner_check(l, worker, err) != 0)
        return -1;
    if (p->replica.work)
        replica_add(&p->replica, weight);
    return ledger_add(&l->ledger, &p->order, p->push, weight, err);
}

int
learner_commit(struct learner *l, double weight, uint32_t pushes,
               bool is_covered, double *lr, struct err *err)
{
    return ledger_commit(&l->ledger, weight, pushes, is_covered, lr, err);
}

int
learner_mix(struct learner *l, const struct mix *m, struct err *err)
{
    double lr;

    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct learner_worker *p = &l->worker[x->worker];

        if ((ledger_fetch(&l->ledger, &p->order, x) &&
             begin_order(l, p, true, err) != 0) ||
            ledger_mix_member(&l->ledger, &p->order, m, x, p->push, err) != 0)
            return -1;
    }
    return mix_count_givers(m) > 0 ? ledger_mix_commit(&l->ledger, m, &lr, err)
                                   : 0;
}

int
learner_drop(struct learner *l, uint32_t worker, struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    if (p->replica.work)
        replica_add(&p->replica, 0);
    return ledger_give_back(&l->ledger, &p->order, err);
}

void
learner_reset_worker(struct learner *l, uint32_t worker)
{
    worker_model_reset_optim(&l->worker[worker].model);
    residual_clear(&l->worker[worker].residual);
}

int
learner_evaluate(struct learner *l, struct evaluation *e, struct err *err)
{
    return evaluator_run(l->evaluator, store_peek(l->ledger.store), NULL, e,
                         err);
}
