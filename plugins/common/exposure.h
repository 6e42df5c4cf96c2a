/* SPDX-License-Identifier: Apache-2.0 */
/* How much of the time of its cables a step in lockstep has to wait for.  The
 * backward pass hides a part of that time, and the measured rates may be wrong.
 * So the model is fitted to the steps, and never promises to save more than
 * they have lost. */
#ifndef EBSP_COMMON_EXPOSURE_H
#define EBSP_COMMON_EXPOSURE_H

#include <math.h>

/* The backward pass after its first bucket, as a share of a step. */
#define EXPOSURE_MOST_HIDDEN 0.6
/* The last bucket has this share of a vector. */
#define EXPOSURE_MOST_TAIL 0.08
/* A rate may be so far off.  So a very long exchange is no proof that nothing
 * of it is hidden. */
#define EXPOSURE_ERROR 0.1

struct exposure {
    double stretch; /* the cables take so many times as long as expected */
    double hidden;  /* they work during this share of the computing */
    double tail;    /* this share of their time is never hidden */
};

/* A step has computed for busy_ns, and has then lost lost_ns.  cable_ns is
 * above 0. */
static inline struct exposure
exposure_fit(double cable_ns, double busy_ns, double lost_ns,
             double most_hidden)
{
    double hidden_ns = fmin(fdim(cable_ns, (1 - EXPOSURE_ERROR) * lost_ns),
                            most_hidden * busy_ns);
    double all_ns = fmax(hidden_ns + lost_ns, 1);

    return (struct exposure){all_ns / cable_ns, hidden_ns / fmax(busy_ns, 1),
                             fmin(lost_ns / all_ns, EXPOSURE_MOST_TAIL)};
}

static inline double
exposure_predict(const struct exposure *x, double cable_ns, double busy_ns)
{
    double all_ns = x->stretch * cable_ns;

    return fmax(all_ns - x->hidden * busy_ns, x->tail * all_ns);
}

#endif
