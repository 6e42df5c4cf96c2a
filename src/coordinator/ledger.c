/* SPDX-License-Identifier: Apache-2.0 */
#include "coordinator/ledger.h"

#include "base/err.h"
#include "base/mem.h"
#include "coordinator/init_from.h"
#include "policy/host.h"
#include "wire/frame.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

static int
assign_batches(struct ledger *l, struct err *err)
{
    uint32_t start[] = {0, l->job->program.model.batches};

    l->assign = assign_new(&(struct shards){.n = 1, .start = start}, 1,
                           l->job->epochs, err);
    return l->assign ? 0 : -1;
}

int
ledger_init(struct ledger *l, const struct job *job, const struct dataset *data,
            const struct store_options *store, struct err *err)
{
    memset(l, 0, sizeof *l);
    l->job = job;
    l->data = data;
    l->store = store_new(job_get_segments(job), &job->optim, store, err);
    if (l->store && job_is_program(job))
        return assign_batches(l, err);
    if (!l->store || shards_init_for(&l->shards, &job->assign, job->workers,
                                     data, job->seed, err) != 0)
        return -1;
    l->assign = assign_new(&l->shards, job->batch, job->epochs, err);
    if (!l->assign)
        return -1;
    graph_init_params(job->graph, job->seed, store_edit(l->store));
    return 0;
}

int
ledger_init_from(struct ledger *l, struct err *err)
{
    return init_from_read(l->job, store_edit(l->store), NULL, err);
}

void
ledger_release(struct ledger *l)
{
    assign_free(l->assign);
    shards_release(&l->shards);
    store_free(l->store);
    mem_free(l->added);
}

int
share_reserve(struct share *s, uint32_t n, struct err *err)
{
    if (n > s->cap) {
        struct data_cursor *more =
            mem_resize(s->cursor, s->cap, n, sizeof *more);

        if (!more)
            return err_nomem(err);
        s->cursor = more;
        s->cap = n;
    }
    return 0;
}

int
ledger_take(struct ledger *l, struct share *s, uint32_t worker,
            const struct policy_host_release *how, bool *none, struct err *err)
{
    if (share_reserve(s, how->steps, err) != 0)
        return -1;
    s->n = 0;
    s->samples = 0;
    s->is_sized = how->batch > 0;
    while (s->n < how->steps &&
           assign_take(l->assign, worker, how->batch, &s->cursor[s->n]))
        s->samples += s->cursor[s->n++].count;
    *none = s->n == 0;
    if (*none)
        return 0;
    s->iteration++;
    s->version = store_get_version(l->store);
    s->contribution = how->contribution;
    s->factor = how->lr_factor;
    s->lr = how->lr_factor *
            ledger_rate(l, assign_get_done(l->assign) + s->samples, 1);
    return 0;
}

static int
remember_added(struct ledger *l, const struct share *s, struct err *err)
{
    size_t need = l->n_added + s->n;

    if (need > l->cap_added) {
        size_t cap = need * 2;
        struct data_cursor *more =
            mem_resize(l->added, l->cap_added, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        l->added = more;
        l->cap_added = cap;
    }
    if (s->n > 0)
        memcpy(l->added + l->n_added, s->cursor, s->n * sizeof *s->cursor);
    l->n_added = need;
    return 0;
}

double
share_weight(const struct share *s, double weight)
{
    /* Local steps have used the factor already. */
    return s->contribution == EBSP_PUSH_GRADIENT ? weight * s->factor : weight;
}

int
ledger_add(struct ledger *l, struct share *s, const float *push, double weight,
           struct err *err)
{
    uint32_t kind = s->contribution;

    if (remember_added(l, s, err) != 0)
        return -1;
    if (job_is_program(l->job)) {
        optim_mark_push(store_get_optim(l->store), s->absent);
        l->added_samples += s->samples;
        l->added_steps += s->steps;
        if (l->job->program.model.optimizer == PROGRAM_OWN)
            kind = EBSP_PUSH_DELTA; /* whatever was ordered */
    }
    if (s->is_sized) {
        l->n_sized++;
        l->sized_samples += s->samples;
    }
    s->n = 0;
    return store_add(l->store, push, kind, share_weight(s, weight), err);
}

int
ledger_commit(struct ledger *l, double weight, uint32_t pushes, double *lr,
              struct err *err)
{
    /* Pushes per unit of weight: all of them in a mean, one in a sum, which is
     * scaled by their number already. */
    double total = fabs(weight * store_get_weight(l->store));
    double n = (double)(pushes - l->n_sized) +
               (double)l->sized_samples / l->job->batch;
    double k = total > 0.0 ? n / total : n;
    uint64_t done = assign_get_done(l->assign);

    for (size_t i = 0; i < l->n_added; i++)
        done += l->added[i].count;
    *lr = ledger_rate(l, done, k);
    if (store_commit(l->store, weight, *lr, err) != 0)
        return -1;
    for (size_t i = 0; i < l->n_added; i++)
        assign_done(l->assign, &l->added[i]);
    l->n_added = 0;
    l->n_sized = l->sized_samples = 0;
    l->samples += l->added_samples;
    l->steps += l->added_steps;
    l->added_samples = l->added_steps = 0;
    return 0;
}

int
ledger_give_back(struct ledger *l, struct share *s, struct err *err)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (assign_give_back(l->assign, &s->cursor[i], err) != 0)
            return -1;
    s->n = 0;
    return 0;
}

double
ledger_rate(const struct ledger *l, uint64_t samples, double k)
{
    uint64_t updates = store_get_version(l->store) + 1;

    return job_learning_rate(l->job, job_progress(l->job, samples, updates),
                             assign_get_total(l->assign), k);
}

uint64_t
ledger_get_samples(const struct ledger *l)
{
    return job_is_program(l->job) ? l->samples : assign_get_done(l->assign);
}

uint64_t
ledger_get_total(const struct ledger *l)
{
    const struct program_model *m = &l->job->program.model;

    return job_is_program(l->job) ? m->samples * m->epochs
                                  : assign_get_total(l->assign);
}

uint64_t
ledger_get_per_epoch(const struct ledger *l)
{
    return job_is_program(l->job)
               ? l->job->program.model.samples
               : assign_get_total(l->assign) / l->job->epochs;
}

bool
ledger_is_done(const struct ledger *l)
{
    return assign_get_total(l->assign) > 0 &&
           assign_get_done(l->assign) == assign_get_total(l->assign);
}

double
ledger_epochs(const struct ledger *l)
{
    uint64_t per_epoch = ledger_get_per_epoch(l);

    if (assign_get_total(l->assign) == 0) /* programs with data of their own */
        return per_epoch ? (double)l->samples / (double)per_epoch : 0;
    return (double)assign_get_done(l->assign) /
           (double)assign_get_total(l->assign) * l->job->epochs;
}

uint64_t
ledger_params_hash(const struct ledger *l)
{
    size_t n = job_get_segments(l->job)->n_floats;

    return wire_hash(store_peek(l->store), n * sizeof(float));
}

void
share_release(struct share *s)
{
    mem_free(s->cursor);
    mem_free(s->absent);
    memset(s, 0, sizeof *s);
}
