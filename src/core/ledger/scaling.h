/* SPDX-License-Identifier: Apache-2.0 */
/* The k by which lr_scaling multiplies the learning rate of an update.
 *
 * A mean of n mini-batches has k = n.  Their sum is n times as long already, so
 * it has k = 1.  Weights are no factor of k, or the rate would cancel them.
 *
 * Half the sum of four pushes is also twice their mean, so the weights of one
 * update cannot tell which is meant.  That is therefore decided once for the
 * policy, and no change of its weights makes the rate jump. */
#ifndef EBSP_CORE_LEDGER_SCALING_H
#define EBSP_CORE_LEDGER_SCALING_H

#include <stdint.h>

struct scaling {
    /* The rule of runs that were stored without "weights_act": k is divided by
     * the weight of the update. */
    bool cancels;
    bool has_cancelled; /* that has made a difference */
    enum { SCALING_UNKNOWN, SCALING_MEANS, SCALING_SUMS } kind;
    /* These are about the ADDs since the last update. */
    uint32_t n_added;
    double added;    /* the sum of their weights */
    bool is_weighed; /* a weight has differed from the size of its push */
};

struct scaling_update {
    double n;       /* its mini-batches, in units of the job's */
    double commit;  /* the weight of the COMMIT */
    double applied; /* the total weight, with each lr_factor */
    bool is_covered;
};

/* Notes an ADD.  `size` is that of its mini-batch, in units of the job's. */
void scaling_add(struct scaling *s, double weight, double size);
/* Ends an update, and returns its k. */
double scaling_commit(struct scaling *s, const struct scaling_update *u);

#endif
