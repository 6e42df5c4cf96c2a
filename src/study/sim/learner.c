/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/learner_impl.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/ledger/teacher_source.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

static int
open_network(struct learner *l, struct err *err)
{
    const struct job *job = l->job;
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    const char *note;
    char *teacher;
    int r = teacher_source_find(job, NULL, &teacher, err);

    if (r == 0)
        r = job_dump_for_workers(job, &text, err);
    if (r == 0)
        r = network_init(&l->network,
                         &(struct network_setup){.job = text.data,
                                                 .job_dir = job->dir,
                                                 .teacher = teacher,
                                                 .threads = (int)job->threads},
                         err);
    if (r == 0)
        r = teacher_source_check(job, l->network.data->encoding, NULL, &note,
                                 err);
    buf_release(&text);
    mem_free(teacher);
    return r;
}

struct learner *
learner_new(const struct job *job, struct err *err)
{
    struct learner *l = mem_alloc(1, sizeof *l);
    struct store_options store = {.threads = (unsigned)job->threads};
    int r;

    if (!l) {
        err_nomem(err);
        return NULL;
    }
    l->job = job;
    r = open_network(l, err);
    if (r == 0)
        r = learner_reserve(l, job->workers, err);
    if (r == 0)
        r = ledger_init(&l->ledger, job, l->network.data, &store, err);
    if (r == 0)
        r = ledger_init_from(&l->ledger, err);
    if (r == 0) {
        l->recalibration =
            (struct recalibration){.job = &l->network.job,
                                   .data = l->network.data,
                                   .augment = &l->network.augment};
        l->evaluator =
            evaluator_new(l->network.job.graph, l->network.data,
                          &l->network.augment, (int)job->threads, NULL, err);
        r = l->evaluator ? 0 : -1;
    }
    if (r == 0)
        return l;
    learner_free(l);
    return NULL;
}

static void
release_params(struct learner_worker *p)
{
    if (p->pulled)
        store_unref(p->pulled);
    copy_unref(p->copy);
    p->pulled = NULL;
    p->copy = NULL;
}

void
learner_free(struct learner *l)
{
    if (!l)
        return;
    for (uint32_t i = 0; i < l->n_workers; i++) {
        struct learner_worker *p = &l->worker[i];

        release_params(p);
        order_release(&p->order);
        step_state_release(&p->state);
    }
    mem_free(l->worker);
    mem_free(l->step);
    ledger_release(&l->ledger);
    evaluator_free(l->evaluator);
    recalibration_release(&l->recalibration);
    network_release(&l->network);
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
    for (; l->n_workers < workers; l->n_workers++) {
        struct learner_worker *p = &more[l->n_workers];

        p->order.rank = l->n_workers;
        p->state.lie = lie_find(l->job->lies, l->n_workers);
        replica_init(&p->state.replica, &l->network.job,
                     l->network.order.compressor.codec, l->n_workers);
    }
    return 0;
}

uint32_t
learner_get_workers(const struct learner *l)
{
    return l->n_workers;
}

const struct dataset *
learner_get_data(const struct learner *l)
{
    return l->network.data;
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

static int
pull(struct learner *l, struct learner_worker *p, bool keep, struct err *err)
{
    struct params *params = ledger_pull(&l->ledger, &p->order, keep);

    if (p->order.narrow.n > 0)
        p->state.params = p->order.narrow.params;
    if (!params)
        return 0;
    release_params(p);
    if (ledger_pack_pull(&l->ledger, &p->order, &params, err) != 0)
        return -1;
    p->pulled = params;
    p->copy = params ? NULL : copy_ref(p->order.copy);
    /* cppcheck-suppress nullPointer ; without params there is a copy */
    p->state.params = params ? params->v : p->copy->v;
    return 0;
}

int
learner_reserve_steps(struct learner *l, const struct order *s, struct err *err)
{
    uint32_t n = s->n + s->overlap;

    if (n > l->cap_steps) {
        struct msg_cursor *more =
            mem_resize(l->step, l->cap_steps, n, sizeof *more);

        if (!more)
            return err_nomem(err);
        l->step = more;
        l->cap_steps = n;
    }
    return 0;
}

/* Computes the contribution to the order in p->order.  missing: as for
 * network_run. */
static int
compute_push(struct learner *l, struct learner_worker *p, size_t missing,
             struct err *err)
{
    const struct step_order *done = &l->network.order;
    struct msg_order order;

    if (!step_state_has_params(&p->state))
        return err_set(err, ERR_BUG, "a worker has no parameters to keep");
    if (learner_reserve_steps(l, &p->order, err) != 0 ||
        store_flush_push(l->ledger.store, p->state.push, err) != 0)
        return -1;
    order = order_get_message(&p->order, l->step);
    if (network_run(&l->network, &p->state, &order, missing, err) != 0)
        return -1;
    p->result = order_take_push(&p->order, done->tensors, &done->result);
    return order.overlap > 0 ? network_run_ahead(&l->network, err) : 0;
}

static int
begin_order(struct learner *l, struct learner_worker *p, bool keep,
            struct err *err)
{
    int r;

    if (p->order.flags & MSG_ORDER_STAGE)
        return learner_run_stage(l, p, err);
    r = l->ledger.has_peers
            ? replica_begin(&p->state.replica,
                            keep ? NULL : store_peek(l->ledger.store),
                            p->order.flags & MSG_ORDER_FRESH, err)
            : pull(l, p, keep, err);
    if (r != 0)
        return -1;
    return p->order.terms.limit_ns > 0 ? 0 : compute_push(l, p, 0, err);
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
    double n_floats = (double)l->network.order.tensors->n_floats;

    if (ledger_trim(&l->ledger, &p->order, steps, err) != 0)
        return -1;
    return compute_push(l, p, (size_t)llround(begin * n_floats), err);
}

void
learner_leave_out_gradients(struct learner *l)
{
    l->network.is_blank = true;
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
    replica_reset(&l->worker[worker].state.replica);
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
    if (p->state.replica.work)
        replica_add(&p->state.replica, weight);
    return ledger_add(&l->ledger, &p->order, p->state.push, weight, err);
}

int
learner_retain(struct learner *l, uint32_t worker, struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    if (!p->state.push || p->order.contribution == EBSP_PUSH_LOCAL)
        return err_set(err, ERR_CONFIG, "worker %u has no numbers to retain",
                       worker);
    return ledger_retain(&l->ledger, &p->order, p->state.push, err);
}

int
learner_reuse(struct learner *l, uint32_t worker, double weight,
              struct err *err)
{
    return ledger_reuse(&l->ledger, &l->worker[worker].order, weight, err);
}

int
learner_debias(struct learner *l, uint32_t rounds, struct err *err)
{
    return store_debias(l->ledger.store, rounds, err);
}

int
learner_commit(struct learner *l, double weight, uint32_t pushes,
               bool is_covered, double *lr, struct err *err)
{
    return ledger_commit(&l->ledger, weight, pushes, is_covered, lr, err);
}

int
learner_add_shared(struct learner *l, double weight, uint32_t steps,
                   struct err *err)
{
    if (ledger_shared_begin_add(&l->ledger, steps, err) != 0 ||
        network_run_shared(&l->network, &l->ledger.shared.work, err) != 0)
        return -1;
    return ledger_shared_add(&l->ledger, weight, err);
}

static const float *
get_fetched(void *ctx, uint32_t worker)
{
    const struct learner *l = ctx;

    return l->worker[worker].state.push;
}

/* Fetches the models of a MIX, and corrects them if it has steps. */
static int
fetch_models(struct learner *l, const struct mix *m, struct err *err)
{
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct learner_worker *p = &l->worker[x->worker];

        if (ledger_fetch(&l->ledger, &p->order, x) &&
            begin_order(l, p, true, err) != 0)
            return -1;
    }
    if (m->steps == 0)
        return 0;
    if (ledger_shared_begin_mix(&l->ledger, m, get_fetched, l, err) != 0)
        return -1;
    return network_run_shared(&l->network, &l->ledger.shared.work, err);
}

int
learner_mix(struct learner *l, const struct mix *m, struct err *err)
{
    double lr;

    if (fetch_models(l, m, err) != 0)
        return -1;
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct learner_worker *p = &l->worker[x->worker];

        if (ledger_mix_member(&l->ledger, &p->order, m, x, p->state.push,
                              err) != 0)
            return -1;
    }
    return mix_count_givers(m) > 0 ? ledger_mix_commit(&l->ledger, m, &lr, err)
                                   : 0;
}

int
learner_drop(struct learner *l, uint32_t worker, struct err *err)
{
    struct learner_worker *p = &l->worker[worker];

    if (p->state.replica.work)
        replica_add(&p->state.replica, 0);
    return ledger_give_back(&l->ledger, &p->order, err);
}

void
learner_reset_worker(struct learner *l, uint32_t worker)
{
    step_state_reset(&l->worker[worker].state);
    order_drop_copy(&l->worker[worker].order);
}

int
learner_evaluate(struct learner *l, struct evaluation *e, struct err *err)
{
    const float *params = recalibration_run(
        &l->recalibration, store_peek(l->ledger.store), NULL, err);

    return params ? evaluator_run(l->evaluator, params, NULL, e, err) : -1;
}

int
learner_recalibrate(struct learner *l, struct err *err)
{
    return recalibration_apply(&l->recalibration, l->ledger.store, err);
}
