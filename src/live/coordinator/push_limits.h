/* SPDX-License-Identifier: Apache-2.0 */
/* Accepts or rejects pushes.  The numbers of a push must be finite, and its
 * norm at most `factor` times the largest norm accepted so far.  The largest,
 * not the usual one: when a network has learned its data, most gradients
 * vanish, and a valid one is a million times the median. */
#ifndef EBSP_LIVE_COORDINATOR_PUSH_LIMITS_H
#define EBSP_LIVE_COORDINATOR_PUSH_LIMITS_H

#include <stdint.h>

#define PUSH_LIMITS_FEW 16 /* pushes accepted before one can be an outlier */

enum push_limits_verdict { PUSH_GOOD, PUSH_OUTLIER, PUSH_NOT_FINITE };

struct push_limits {
    double largest;
    uint32_t n;    /* accepted pushes, up to PUSH_LIMITS_FEW */
    uint32_t kind; /* EBSP_PUSH_* of these pushes */
};

/* factor 0: nothing is an outlier.  A push of another kind than the previous
 * one is not compared. */
enum push_limits_verdict push_limits_judge(const struct push_limits *g,
                                           double factor, uint32_t kind,
                                           double loss, double norm);
void push_limits_accept(struct push_limits *g, uint32_t kind, double norm);

#endif
