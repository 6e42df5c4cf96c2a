/* SPDX-License-Identifier: Apache-2.0 */
/* The k by which lr_scaling multiplies the learning rate of an update.
 *
 * A mean of n mini-batches has k = n.  Their sum is n times as long already, so
 * it has k = 1.  The weights of a policy only tell which of the two an update
 * is.  They are no factor of k, because the rate would then cancel them. */
#ifndef EBSP_CORE_LEDGER_WEIGHTS_H
#define EBSP_CORE_LEDGER_WEIGHTS_H

#include <stdbool.h>

struct weights {
    double n;       /* mini-batches of the job's size in the update */
    double added;   /* the sum of the weights of the policy's ADDs */
    double commit;  /* the weight of its COMMIT */
    double applied; /* their product, with each lr_factor and as rounded */
    /* A step on shared samples completes a mean, in which the weights of the
     * pushes may be right only on average. */
    bool has_shared;
};

double weights_get_k(const struct weights *w);
/* The k of runs that were stored without "weights_act". */
double weights_get_cancelling_k(const struct weights *w);

#endif
