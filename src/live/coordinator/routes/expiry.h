/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when the steps have waited so long for links that these are measured
 * again.  A plan that spares a link never shows that the link has recovered.
 * The intervals double, so steady links cost ever less, and a plan outlasts a
 * congestion by about as long as that has lasted. */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_EXPIRY_H
#define EBSP_LIVE_COORDINATOR_ROUTES_EXPIRY_H

#include "live/coordinator/routes/drift.h"

/* It begins as zeros, and again when a link seems to have become slower. */
struct expiry {
    double waited_ns; /* since the rates have last expired */
    uint32_t n_expired;
};

/* cable_ns: the time of the busiest cable, by its measured rate.  Returns
 * whether the rates expire with this step. */
bool expiry_count_step(struct expiry *e, const struct drift_step *s,
                       double cable_ns);

#endif
