/* SPDX-License-Identifier: Apache-2.0 */
/* Splits samples among workers so that all finish together. */
#ifndef EBSP_COMMON_SPLIT_H
#define EBSP_COMMON_SPLIT_H

#include "common/cost.h"

struct part {
    struct cost_line cost;
    uint32_t worker;
    uint32_t most;    /* like `most` of the goal, for this part alone */
    uint32_t order;   /* `batch` of RELEASE, before the split and after it; 0:
                         the job's mini-batch */
    uint32_t samples; /* after the split; 0: this worker costs more time than it
                         saves, and its order stays */
    double ns;        /* private */
};

struct split_goal {
    int is_steady;        /* never change sizes for less than `gain` */
    uint32_t batch;       /* the job's mini-batch */
    uint64_t total;       /* the sum of all parts */
    uint32_t least, most; /* for each part, and stronger than the total; most 0:
                             any number */
    uint32_t smallest;    /* for a part that is not 0; at most the mean part and
                             `most` count */
    double gain; /* share of the time for which a right split is changed, and by
                    which equal workers may differ */
};

/* Sorts the parts by their costs.  Returns the predicted time in nanoseconds
 * until the last worker finishes.  n is at least 1. */
double split(struct part *parts, uint32_t n, const struct split_goal *goal);

/* The order for a worker whose times are not known yet. */
static inline uint32_t
split_first_order(const struct split_goal *goal)
{
    return goal->most < goal->batch ? goal->most : 0;
}

#endif
