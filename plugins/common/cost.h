/* SPDX-License-Identifier: Apache-2.0 */
/* Learns how long a worker takes for a mini-batch of any size:
 *
 *   time = each * (start + samples)
 *
 * each is the time of one more sample: the median since the speed has last
 * changed.  It has when three iterations in a row are all faster or all slower
 * than the noise explains; one outlier never counts.  start is what an
 * iteration costs whatever its size, in samples.  It is learned where the size
 * of the mini-batches changes, and kept when the speed does. */
#ifndef EBSP_COMMON_COST_H
#define EBSP_COMMON_COST_H

#include "common/median.h"
#include "common/start.h"

#include <stdint.h>

#define COST_MEMORY 31
#define COST_FEW    3 /* iterations after which one outlier does not count */

struct cost_point {
    double samples, ns;
    double error; /* of a median: standard error, as a share of ns */
};

struct cost {
    struct cost_point recent[COST_MEMORY]; /* a ring */
    uint64_t n;                            /* iterations */
    uint64_t n_alike; /* the last ones of these, since the speed has changed */
    uint64_t n_same;  /* the last ones of these, all of one size */
    struct cost_point before; /* median of the previous size; samples 0: none */
    double start;
    int has_start; /* it is measured */
    int has_slope; /* two sizes were compared; else `each` may be far too high
                    */
    double spread; /* of many iterations at one speed; 0: not known */
    struct start changes; /* only for cost_observe_robustly */
};

void cost_observe(struct cost *c, uint64_t samples, int64_t ns);
/* Like cost_observe, but `start` is the estimate of start.h, for which one
 * iteration of each size is enough. */
void cost_observe_robustly(struct cost *c, uint64_t samples, int64_t ns);
/* For times in proportion to the size: one sample has taken ns. */
void cost_observe_each(struct cost *c, double ns);

/* From now on each iteration takes ns longer, whatever its size.  At least one
 * must have been observed. */
void cost_add_fixed(struct cost *c, double ns);

/* In nanoseconds: fixed + each * samples. */
struct cost_line {
    double fixed, each;
    double error; /* standard error, as a share of the time */
};
/* Returns the cost of the worker, which is 0 before its first iteration. */
struct cost_line cost_get(const struct cost *c);

static inline int
cost_is_known(const struct cost *c)
{
    return c->n >= COST_FEW;
}

static inline double
cost_time(const struct cost_line *c, double samples)
{
    return c->fixed + c->each * samples;
}

#endif
