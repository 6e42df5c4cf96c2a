/* SPDX-License-Identifier: Apache-2.0 */
/* Estimates `start` of cost.h, the fixed cost of an iteration in samples, for a
 * worker whose times are unsteady.
 *
 * Each change of the size gives one estimate, and some of these are far off:
 * the first iterations of a size are slow, and a size often changes together
 * with the machine's speed.  An estimate that is too high makes the next shares
 * overshoot, while a low one only takes more changes to get them right.  So
 * this takes the median of several estimates, each as low as the noise allows.
 */
#ifndef EBSP_COMMON_START_H
#define EBSP_COMMON_START_H

#include <stdint.h>

#define START_MOST    20 /* times the size of an iteration */
#define START_CHANGES 5  /* so many of the last ones count */
#define START_NEAR    3  /* iterations on each side of a change are compared */

/* Zeroed: it has seen no iteration. */
struct start {
    /* These are the last iterations that all had one size. */
    double samples, ns[START_NEAR]; /* a ring */
    uint64_t n_same;

    struct start_level {
        double samples, ns;
    } before; /* the previous size, and the least of its last times */
    struct start_change {
        double start, weight; /* weight 0: the noise hides the change */
    } change[START_CHANGES];  /* a ring, by n_sizes */
    uint64_t n_sizes;
    double sum_jitter, n_jitter; /* relative differences of like iterations */
};

/* `samples` and `ns` are above 0. */
void start_observe(struct start *s, double samples, double ns);
/* Returns a negative number if none of the last changes gives an estimate. */
double start_estimate(const struct start *s);
/* True if one of them has made the size larger or smaller by that factor. */
int start_has_change(const struct start *s, double factor);

#endif
