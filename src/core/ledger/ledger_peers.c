/* SPDX-License-Identifier: Apache-2.0 */
/* The ledger under a decentralized policy.  A mini-batch is done when the model
 * that carries it has flowed into another one. */
#include "core/ledger/ledger_impl.h"

#include "base/err.h"
#include "core/job/policy_fit.h"

#include <math.h>

int
ledger_set_peers(struct ledger *l, uint32_t n_peers, bool scales_by_replicas,
                 struct err *err)
{
    l->n_peers = n_peers;
    l->scales_by_replicas = scales_by_replicas;
    l->has_peers = n_peers > 0;
    return l->has_peers ? policy_fit_check_peers(l->job, err)
                        : policy_fit_check_central(l->job, err);
}

int
ledger_set_policy(struct ledger *l, const struct policy_host *h,
                  struct err *err)
{
    if (policy_host_averages_all(h))
        return ledger_set_peers(l, l->job->workers, true, err);
    return ledger_set_peers(l, policy_host_has_peers(h), false, err);
}

void
ledger_count_replica(struct ledger *l, struct order *s)
{
    l->n_replicas += !s->has_replica;
    s->has_replica = true;
}

int
ledger_exchange_member(struct ledger *l, struct order *s,
                       const struct exchange_member *m, struct err *err)
{
    if (m->takes)
        ledger_count_replica(l, s);
    if (m->gives)
        return ledger_collect(l, s, err);
    return m->keeps ? 0 : ledger_forget(l, s, err);
}

static int
take_snapshot(struct ledger *l, struct exchange *x, size_t n,
              ledger_model_fn *get_model, void *ctx, struct err *err)
{
    const struct segtab *t = job_get_segments(l->job);
    double square = 0;

    for (const struct ebsp_edge *e = x->row; e < x->row + n; e++)
        if (ledger_add_model(l, get_model(ctx, e->from), e->weight, err) != 0)
            return -1;
    if (store_commit_plain(l->store, 1, 1, err) != 0)
        return -1;
    for (const struct ebsp_edge *e = x->row; e < x->row + n; e++)
        square += optim_square_distance(t, get_model(ctx, e->from),
                                        store_peek(l->store), 0, t->n_floats);
    x->distance = sqrt(square / (double)n);
    batch_list_clear(&l->unsaved);
    if (!isfinite(square))
        return err_set(
            err, ERR_DIVERGED,
            "diverged: the mean of the workers' models is not finite; "
            "try a lower learning rate");
    return 0;
}

int
ledger_exchange(struct ledger *l, struct exchange *x,
                ledger_model_fn *get_model, void *ctx, double *lr,
                struct err *err)
{
    size_t n_models = x->is_snapshot ? exchange_make_row(x, NULL) : 0;

    *lr = l->added.n > 0 ? ledger_get_local_rate(l)
                         : ledger_get_progress(l, 0).lr;
    if (batch_list_join(&l->unsaved, &l->added, err) != 0)
        return -1;
    ledger_mark_done(l);
    if (n_models > 0)
        return take_snapshot(l, x, n_models, get_model, ctx, err);
    store_set_version(l->store, store_get_version(l->store) + 1);
    return 0;
}

int
ledger_undo(struct ledger *l, struct err *err)
{
    if (l->unsaved.n > 0 &&
        assign_undo(l->assign, l->unsaved.v, l->unsaved.n, err) != 0)
        return -1;
    l->samples -= l->unsaved.reported.samples;
    l->steps -= l->unsaved.reported.steps;
    batch_list_clear(&l->unsaved);
    return 0;
}

int
ledger_lose(struct ledger *l, struct order *s, struct err *err)
{
    order_drop_copy(s);
    l->n_replicas -= s->has_replica;
    s->has_replica = false;
    if (ledger_forget(l, s, err) != 0 ||
        ledger_return(l, &s->ahead, err) != 0 ||
        ledger_return_next(l, s, err) != 0)
        return -1;
    batch_list_clear(&s->ahead);
    return l->n_replicas == 0 ? ledger_undo(l, err) : 0;
}

bool
ledger_is_computed(const struct ledger *l)
{
    uint64_t total = assign_get_total(l->assign); /* 0: programs' own data */

    return total > 0 && assign_get_done(l->assign) + l->carried == total;
}
