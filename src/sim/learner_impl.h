/* SPDX-License-Identifier: Apache-2.0 */
/* What learner.c and learner_peers.c share. */
#ifndef EBSP_SIM_LEARNER_IMPL_H
#define EBSP_SIM_LEARNER_IMPL_H

#include "ledger/recalibration.h"
#include "sim/learner.h"
#include "step/network.h"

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

#endif
