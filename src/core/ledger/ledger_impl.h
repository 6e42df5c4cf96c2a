/* SPDX-License-Identifier: Apache-2.0 */
/* What ledger_peers.c and stages.c share with ledger.c. */
#ifndef EBSP_CORE_LEDGER_LEDGER_IMPL_H
#define EBSP_CORE_LEDGER_LEDGER_IMPL_H

#include "core/ledger/ledger.h"

/* What differs if the job has stages.  Each entry is the function of ledger.h
 * with that name. */
struct ledger_ops {
    int (*take)(struct ledger *l, struct order *s, uint32_t worker,
                const struct policy_host_release *how, bool *none,
                struct err *err);
    int (*add)(struct ledger *l, struct order *s, const float *push,
               double weight, struct err *err);
    int (*commit)(struct ledger *l, double weight, uint32_t pushes,
                  bool is_covered, double *lr, struct err *err);
    int (*give_back)(struct ledger *l, struct order *s, struct err *err);
    int (*forget)(struct ledger *l, struct order *s, struct err *err);
};
extern const struct ledger_ops ledger_stages_ops;

/* ledger_commit of a job without stages. */
int ledger_commit_added(struct ledger *l, double weight, uint32_t pushes,
                        bool is_covered, double *lr, struct err *err);
int ledger_collect(struct ledger *l, struct order *s, struct err *err);
double ledger_get_local_rate(const struct ledger *l);
void ledger_mark_done(struct ledger *l);
int batch_list_add(struct batch_list *p, const struct data_cursor *v, size_t n,
                   double lr_sum, struct err *err);
int batch_list_join(struct batch_list *p, const struct batch_list *more,
                    struct err *err);
void batch_list_clear(struct batch_list *p);
/* Returns these mini-batches to the queue, and leaves the list as it is. */
int ledger_return(struct ledger *l, const struct batch_list *p,
                  struct err *err);
int ledger_return_next(struct ledger *l, struct order *s, struct err *err);
/* Adds a worker's whole model to the accumulator. */
int ledger_add_model(struct ledger *l, const float *model, double weight,
                     struct err *err);

#endif
