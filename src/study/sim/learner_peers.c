/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges between the workers of a learner: what worker/peers/mix.c does over
 * connections. */
#include "study/sim/learner_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/policy_fit.h"

#include <math.h>

static int
open_all(struct learner *l, const struct exchange *x, struct err *err)
{
    struct replica_mix mix = {x->id,    x->flags, x->rate,
                              x->begin, x->end,   x->generation};

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        struct learner_worker *p = &l->worker[m->worker];

        if (!m->is_lost &&
            (policy_fit_check_exchange(l->ledger.job, x, m,
                                       order_is_pending(&p->order), err) != 0 ||
             replica_open(&p->state.replica, &mix, m->takes, err) != 0))
            return -1;
    }
    return 0;
}

/* term: room for x->n. */
static void
sum_all(struct learner *l, struct exchange *x, struct replica_term *term)
{
    bool is_split = exchange_is_split(x);
    const float *common = NULL; /* the sum of all, once it is known */
    double squares = 0;

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        struct replica *r = &l->worker[m->worker].state.replica;
        size_t n = common ? 0 : exchange_make_row(x, m);

        if (!m->takes)
            continue;
        for (size_t i = 0; i < n; i++)
            term[i] = (struct replica_term){
                replica_get_offer(&l->worker[x->row[i].from].state.replica) +
                    r->first,
                x->row[i].weight};
        if (common)
            term[n++] = (struct replica_term){common + r->first, 1};
        replica_sum(r, term, n, r->first, r->end);
        squares += replica_get_square(r);
        common = is_split ? r->sum : NULL;
    }
    exchange_set_distance(x, squares);
}

static int
mix_models(struct learner *l, struct exchange *x, struct err *err)
{
    struct replica_term *term = mem_alloc(x->n, sizeof *term);
    int r = term ? open_all(l, x, err) : err_nomem(err);

    if (r == 0)
        sum_all(l, x, term);
    for (size_t i = 0; r == 0 && i < x->n; i++)
        if (!x->member[i].is_lost)
            r = replica_install(&l->worker[x->member[i].worker].state.replica,
                                err);
    mem_free(term);
    return r;
}

static const float *
get_model(void *ctx, uint32_t worker)
{
    const struct learner *l = ctx;

    return l->worker[worker].state.replica.model;
}

static int
measure_snapshot(struct learner *l, const struct exchange *x, struct err *err)
{
    l->distance = x->distance;
    for (uint32_t i = 0; i < l->n_evaluated; i++) {
        const struct exchange_member *m = exchange_find(x, i);
        struct evaluation e = {.accuracy = NAN};

        if (m && m->gives &&
            evaluator_run(l->evaluator, get_model(l, i), NULL, &e, err) != 0)
            return -1;
        l->worker[i].accuracy = e.accuracy;
    }
    return 0;
}

int
learner_exchange(struct learner *l, struct exchange *x, struct err *err)
{
    double lr;

    if (!x->is_snapshot && mix_models(l, x, err) != 0)
        return -1;
    for (const struct exchange_member *m = x->member; m < x->member + x->n; m++)
        if (ledger_exchange_member(&l->ledger, &l->worker[m->worker].order, m,
                                   err) != 0)
            return -1;
    if (ledger_exchange(&l->ledger, x, get_model, l, &lr, err) != 0)
        return -1;
    return x->is_snapshot ? measure_snapshot(l, x, err) : 0;
}

size_t
learner_count_packed(const struct learner *l, uint32_t worker)
{
    const struct replica *r = &l->worker[worker].state.replica;

    return r->known.n_bytes ? r->known.n_bytes
                            : codec_bound(r->codec, 0, r->t->n_floats);
}

void
learner_evaluate_workers(struct learner *l)
{
    uint32_t n = l->job->eval_workers;

    l->n_evaluated = n < l->n_workers ? n : l->n_workers;
}

double
learner_get_distance(const struct learner *l)
{
    return l->distance;
}

double
learner_get_own_accuracy(const struct learner *l, uint32_t worker)
{
    return worker < l->n_evaluated ? l->worker[worker].accuracy : NAN;
}
