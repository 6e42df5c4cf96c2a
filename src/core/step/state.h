/* SPDX-License-Identifier: Apache-2.0 */
/* What one worker owns from one order to the next.  A worker process has one
 * such state; a simulation or a replay has one for each of its workers. */
#ifndef EBSP_CORE_STEP_STATE_H
#define EBSP_CORE_STEP_STATE_H

#include "core/step/compressor.h"
#include "core/step/lie.h"
#include "core/step/model.h"
#include "core/step/replica.h"

/* What a worker has besides in a job with stages (step/stage.h). */
struct stage_state {
    const void *value, *gradient; /* for the next pass, as they travel */
    uint64_t samples;             /* in the sum */
    const void *answer;           /* to the last order: `packed`, or the sum */
    size_t answer_bytes;
    void *packed; /* NULL until it is needed */
};

/* An all-zero struct is the state of a new worker. */
struct step_state {
    /* The parameters of the next order, borrowed.  A pull points this at the
     * pulled vector; local steps point it at the model that they move. */
    const float *params;
    float *push;       /* the contribution; NULL until it is needed */
    bool is_push_lent; /* `push` is shared memory, which its owner releases */
    struct worker_model model;
    /* Under a decentralized policy this takes the place of `model`.  The owner
     * of the state calls replica_init, and replica_begin before each order. */
    struct replica replica;
    struct residual residual;
    struct lie lie; /* the owner of the state calls lie_find */
    struct stage_state stage;
    /* What the steps of an overlap have come to; its loss is a sum. */
    struct msg_push ahead;
};

void step_state_release(struct step_state *s);
/* Makes the worker write its contributions into the caller's memory. */
void step_state_lend_push(struct step_state *s, void *memory);
/* Returns whether the next order has parameters to compute on. */
bool step_state_has_params(const struct step_state *s);
/* Returns whether the worker has a model or a replica of its own. */
bool step_state_has_model(const struct step_state *s);
/* Drops what earlier orders have left behind: the momentum of local steps, an
 * overlap and the residual of compression.  This is due when an order is
 * repeated, and when a worker reconnects, because the coordinator treats it as
 * a new one. */
void step_state_reset(struct step_state *s);

#endif
