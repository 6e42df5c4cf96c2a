/* SPDX-License-Identifier: Apache-2.0 */
/* The replay of several models.  The rest of the replay knows one learner: this
 * file makes it that of the model that an event or an action is about. */
#include "base/err.h"
#include "core/ledger/models.h"
#include "study/sim/replay_impl.h"

void
replay_select_model(void *ctx, uint32_t model)
{
    struct replay *p = ctx;

    p->model = model;
    p->l = p->learners->of[model];
}

struct policy_host_model
replay_get_model(void *ctx, uint32_t model)
{
    const struct replay *p = ctx;

    return ledger_describe_model(p->learners->ledger[model]);
}

/* Only a release says which model a worker is with: a recording that names
 * another one later cannot mix them up. */
int
replay_turn_to_event(struct replay *p, struct err *err)
{
    const struct event *e = &p->e;
    bool has_worker;

    if (!p->learners || !p->job->models)
        return 0;
    if (e->task >= p->learners->n)
        return jcur_fail(&e->at, err, "task %u, but the job has %u models",
                         e->task, p->learners->n);
    has_worker = e->rank < learner_get_workers(p->l);
    if (e->kind != EVENT_RELEASE) {
        replay_select_model(p,
                            has_worker ? p->learners->model[e->rank] : e->task);
        return 0;
    }
    if (has_worker &&
        order_is_pending(learner_get_order(
            p->learners->of[p->learners->model[e->rank]], e->rank)))
        return jcur_fail(&e->at, err, "worker %u is released a second time",
                         e->rank);
    replay_select_model(p, e->task);
    return has_worker ? learners_move(p->learners, e->rank, e->task, err) : 0;
}

int
replay_on_model_end(struct replay *p, struct err *err)
{
    if (!p->job->models)
        return jcur_fail(&p->e.at, err, "the job has no \"models\"");
    ledger_end(learner_get_ledger(p->l));
    return p->e.end.is_recalibrated ? learner_recalibrate(p->l, err) : 0;
}
