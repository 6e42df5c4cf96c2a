/* SPDX-License-Identifier: Apache-2.0 */
/* "faults.verify" in virtual time, where it takes none. */
#include "study/sim/learner_impl.h"

#include "base/rng.h"
#include "core/ledger/stages.h"
#include "core/step/proof.h"

/* No simulated worker looks at the seed, so that can choose the orders. */
static bool
is_chosen(const struct learner *l, uint32_t worker)
{
    struct rng rng;

    rng_init_key(&rng, l->job->seed, RNG_VERIFY, worker,
                 l->worker[worker].order.iteration);
    return rng_unit(&rng) < l->job->faults.verify;
}

int
learner_verify(struct learner *l, uint32_t worker, bool *is_false,
               struct err *err)
{
    const struct learner_worker *p = &l->worker[worker];
    const bool is_stage = p->order.flags & MSG_ORDER_STAGE;
    struct proof_gap gap;
    struct proof proof;
    int r;

    *is_false = false;
    if (!is_chosen(l, worker))
        return 0;
    proof = (struct proof){.order = order_get_message(&p->order, l->step),
                           .missing = p->order.missing,
                           .params = is_stage ? store_peek(l->ledger.store)
                                              : p->state.params};
    r = ledger_copy_inputs(&l->ledger, &p->order, &proof.inputs, err);
    if (r == 0)
        r = proof_compute(&proof, &l->network, err);
    *is_false =
        r == 0 &&
        proof_refutes(&proof, l->job,
                      is_stage ? p->state.stage.answer : p->state.push, &gap);
    if (*is_false)
        ledger_distrust_round(&l->ledger);
    proof_release(&proof);
    return r;
}
