/* SPDX-License-Identifier: Apache-2.0 */
/* What learner.c, learner_peers.c and learner_stages.c share. */
#ifndef EBSP_STUDY_SIM_LEARNER_IMPL_H
#define EBSP_STUDY_SIM_LEARNER_IMPL_H

#include "core/ledger/recalibration.h"
#include "core/step/network.h"
#include "study/sim/learner.h"

/* One worker of the run. */
struct learner_worker {
    struct order order;
    struct params *pulled; /* reference */
    struct copy *copy;     /* reference, in its place after a packed pull */
    struct step_state state;
    struct policy_host_push result;
    double accuracy; /* at the last snapshot */
};

struct learner {
    const struct job *job;
    struct network network; /* all workers share it */
    struct ledger ledger;
    struct evaluator *evaluator;
    struct recalibration recalibration;
    struct learner_worker *worker; /* [n_workers] */
    uint32_t n_workers;
    struct msg_cursor *step;
    uint32_t cap_steps;
    uint32_t n_evaluated; /* workers, at a snapshot */
    double distance;      /* of the last snapshot */
};

/* Makes room in l->step for the mini-batches of the order. */
int learner_reserve_steps(struct learner *l, const struct order *s,
                          struct err *err);
/* Computes the worker's order in a job with stages. */
int learner_run_stage(struct learner *l, struct learner_worker *p,
                      struct err *err);

#endif
