/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/learners.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/ledger/models.h"
#include "study/sim/learner_impl.h"

struct learners *
learners_new(const struct job *job, struct err *err)
{
    struct learners *all = mem_alloc(1, sizeof *all);

    if (!all || !(all->model = mem_alloc(job->workers, sizeof *all->model))) {
        err_nomem(err);
        learners_free(all);
        return NULL;
    }
    for (; all->n < job_count_models(job); all->n++) {
        all->of[all->n] = learner_new(job_get_model(job, all->n), err);
        if (!all->of[all->n]) {
            learners_free(all);
            return NULL;
        }
        all->ledger[all->n] = learner_get_ledger(all->of[all->n]);
    }
    return all;
}

void
learners_free(struct learners *all)
{
    if (!all)
        return;
    for (uint32_t m = 0; m < all->n; m++)
        learner_free(all->of[m]);
    mem_free(all->model);
    mem_free(all);
}

int
learners_reserve(struct learners *all, uint32_t workers, struct err *err)
{
    uint32_t before = learner_get_workers(all->of[0]), *more;

    if (workers <= before)
        return 0;
    more = mem_resize(all->model, before, workers, sizeof *more);
    if (!more)
        return err_nomem(err);
    all->model = more;
    for (uint32_t m = 0; m < all->n; m++)
        if (learner_reserve(all->of[m], workers, err) != 0)
            return -1;
    return 0;
}

/* The order goes with the worker, because it counts the iterations. */
int
learners_move(struct learners *all, uint32_t worker, uint32_t model,
              struct err *err)
{
    struct learner *from = all->of[all->model[worker]], *to = all->of[model];
    struct learner_worker *left = &from->worker[worker];
    struct order empty = to->worker[worker].order;

    if (from == to)
        return 0;
    if (!assign_has(to->ledger.assign, worker))
        return learner_forget(from, worker, err);
    if (ledger_leave_model(&from->ledger, &left->order, left->state.push,
                           err) != 0)
        return -1;
    learner_reset_worker(from, worker);
    to->worker[worker].order = left->order;
    left->order = empty;
    all->model[worker] = model;
    return 0;
}
