/* SPDX-License-Identifier: Apache-2.0 */
/* What learner.c and learner_peers.c share. */
#ifndef EBSP_SIM_LEARNER_IMPL_H
#define EBSP_SIM_LEARNER_IMPL_H

#include "sim/learner.h"
#include "step/compute.h"

/* An emulated worker: its own parts of `compute`, which it lends to the shared
 * network for its turn. */
struct learner_worker {
    struct order order;
    struct params *pulled; /* reference */
    const float *params;
    float *push;
    struct worker_model model;
    struct replica replica; /* in its place under a decentralized policy */
    struct residual residual;
    struct policy_host_push result;
    double accuracy; /* at the last snapshot */
};

struct learner {
    const struct job *job;
    struct compute compute; /* one network for all workers */
    struct ledger ledger;
    struct evaluator *evaluator;
    struct learner_worker *worker; /* [n_workers] */
    uint32_t n_workers;
    struct msg_cursor *step;
    uint32_t cap_steps;
    uint32_t n_evaluated; /* workers, at a snapshot */
    double distance;      /* of the last snapshot */
};

#endif
