/* SPDX-License-Identifier: Apache-2.0 */
/* The orders of a job with stages.  Each is computed at its release, on the
 * values that the round has then, but its answer counts only when it arrives.
 */
#include "core/ledger/stages.h"
#include "study/sim/learner_impl.h"

int
learner_run_stage(struct learner *l, struct learner_worker *p, struct err *err)
{
    struct step_order *done = &l->network.order;
    struct stage_state *w = &p->state.stage;
    struct msg_order order;
    size_t n_bytes;

    if (learner_reserve_steps(l, &p->order, err) != 0)
        return -1;
    order = order_get_message(&p->order, l->step);
    p->state.params =
        ledger_get_input(&l->ledger, &p->order, MSG_VALUES_PARAMS, &n_bytes);
    w->value =
        ledger_get_input(&l->ledger, &p->order, MSG_VALUES_VALUE, &n_bytes);
    w->gradient =
        ledger_get_input(&l->ledger, &p->order, MSG_VALUES_GRADIENT, &n_bytes);
    if (network_run(&l->network, &p->state, &order, 0, err) != 0 ||
        ledger_measure_answer(&l->ledger, &p->order, w->answer, &done->result,
                              err) != 0)
        return -1;
    p->result = order_take_push(&p->order, done->tensors, &done->result);
    return 0;
}

void
learner_deliver(struct learner *l, uint32_t worker)
{
    struct learner_worker *p = &l->worker[worker];

    ledger_accept_answer(&l->ledger, &p->order, p->state.stage.answer,
                         p->result.loss);
}
