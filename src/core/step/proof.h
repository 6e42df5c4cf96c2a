/* SPDX-License-Identifier: Apache-2.0 */
/* Proof by recomputing: "faults.verify" of a job (ebsp-liars(7)).  The live
 * coordinator and the simulator both decide here whether a push is false. */
#ifndef EBSP_CORE_STEP_PROOF_H
#define EBSP_CORE_STEP_PROOF_H

#include "core/step/network.h"

/* An order for a gradient or for a stage, which an honest worker computes once
 * more. */
struct proof {
    struct msg_order order; /* with the steps that were done; borrows them */
    size_t missing;         /* as for network_run */
    const float *params;    /* on which the order was computed; borrowed */
    float *truth;           /* the result of proof_compute */
    uint8_t *inputs; /* of an order for a stage: see ledger_copy_inputs */
};

int proof_compute(struct proof *p, struct network *n, struct err *err);
void proof_release(struct proof *p);

/* How far numbers are from the truth. */
struct proof_gap {
    double distance, norm; /* of the difference; of the truth */
};

/* Adds n numbers to the gap. */
void proof_compare(struct proof_gap *g, const float *pushed, const float *truth,
                   size_t n);
/* Returns whether the gap is wider than the job tolerates. */
bool proof_is_false(const struct job *j, const struct proof_gap *g);
/* Compares a push with the truth, and returns whether it is false.  *g gets the
 * gap that has decided. */
bool proof_refutes(const struct proof *p, const struct job *j,
                   const float *push, struct proof_gap *g);
/* Compares vectors with these tensors, from the float `first` on. */
bool proof_refutes_tensors(const struct job *j, const struct segtab *t,
                           size_t first, const float *push, const float *truth,
                           struct proof_gap *g);

/* proof_stage.c: proof_compute and proof_refutes for a pass or a sum. */
int proof_compute_stage(struct proof *p, struct network *n, struct err *err);
bool proof_refutes_stage(const struct proof *p, const struct job *j,
                         const void *answer, struct proof_gap *g);

#endif
