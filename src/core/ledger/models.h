/* SPDX-License-Identifier: Apache-2.0 */
/* What the ledgers of several models need besides, in live, simulated and
 * replayed runs. */
#ifndef EBSP_CORE_LEDGER_MODELS_H
#define EBSP_CORE_LEDGER_MODELS_H

#include "core/ledger/ledger.h"

/* The model takes no more updates, and hands out no more mini-batches. */
void ledger_end(struct ledger *l);
struct policy_host_model ledger_describe_model(const struct ledger *l);

/* The worker of this order goes to another model.  What it carries returns to
 * the queue, and its next pull brings all numbers.  push: the memory of its
 * contributions, or NULL. */
int ledger_leave_model(struct ledger *l, struct order *s, const float *push,
                       struct err *err);

/* The samples that all models will have used at their ends. */
uint64_t ledger_models_count_total(struct ledger *const *l, uint32_t n);
/* A hash of all parameters; that of a single model is its ledger_params_hash.
 */
uint64_t ledger_models_hash(struct ledger *const *l, uint32_t n);

/* How much the last pushes for a model disagree: their variance over the square
 * of their mean, both as moving averages (after FedAST, arXiv 2406.00302).  A
 * struct of zeros has seen no push. */
struct spread {
    float *mean;
    double square; /* the mean of the squared norms */
};

/* Takes the push that answers this order, unless its work stays with the
 * worker.  *value gets the `spread` of struct ebsp_event. */
int spread_add(struct spread *s, const struct ledger *l, const struct order *o,
               const float *push, double *value, struct err *err);
void spread_release(struct spread *s);

#endif
