/* SPDX-License-Identifier: Apache-2.0 */
/* The ledger's account of the coordinator's steps on shared samples.  An action
 * of the policy is prepared here, computed by network_run_shared from
 * l->shared.work, and then taken into the update.  Nothing else may change the
 * parameters in between. */
#ifndef EBSP_CORE_LEDGER_SHARED_H
#define EBSP_CORE_LEDGER_SHARED_H

#include "core/job/shared/shared.h"

struct ledger;
struct mix;

/* Returns the model that a worker has given to a mix. */
typedef const float *ledger_model_fn(void *ctx, uint32_t worker);

struct ledger_shared {
    struct shared_work work;
    float **memory; /* [cap]: vectors that all actions reuse, or NULL */
    size_t cap;     /* also of work.vector */
};

void ledger_shared_release(struct ledger_shared *s);

/* An ADD of EBSP_SERVER: a delta of so many steps, or with 0 a gradient. */
int ledger_shared_begin_add(struct ledger *l, uint32_t steps, struct err *err);
int ledger_shared_add(struct ledger *l, double weight, struct err *err);

/* A MIX with steps: copies the fetched model of each member that gives one.
 * Once the work is done, ledger_mix_member and ledger_mix_commit take it in. */
int ledger_shared_begin_mix(struct ledger *l, const struct mix *m,
                            ledger_model_fn *get_model, void *ctx,
                            struct err *err);

#endif
