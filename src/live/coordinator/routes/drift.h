/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when sums have been so much slower than their forecast that the links
 * are measured again.  Busy processors make sums slow, too, so each measurement
 * that changes nothing makes the next one rarer. */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_DRIFT_H
#define EBSP_LIVE_COORDINATOR_ROUTES_DRIFT_H

#include <stdint.h>

struct drift_step {
    double busy_ns;     /* of the member that has computed longest */
    double lost_ns;     /* in the exchange, by the mean member */
    double forecast_ns; /* of the whole exchange */
};

/* It begins as zeros. */
struct drift {
    double hidden_ns; /* of the forecast, by the steps that were not slow */
    uint32_t n_slow;  /* steps in a row */
    double excess_ns; /* that these have lost beyond their forecast */
    struct drift_step cause; /* of a measurement that is yet to be judged */
    uint32_t n_vain;         /* measurements in a row that changed nothing */
    double usual_ns;         /* the loss that the last of them has left */
};

enum drift_verdict {
    DRIFT_NONE,
    DRIFT_SUSPECTED, /* nobody should act on the forecast */
    DRIFT_MEASURE
};

/* Is this a noticeable part of the step? */
bool drift_matters(const struct drift_step *s, double ns);
/* The step that follows DRIFT_MEASURE has to have the new forecast. */
enum drift_verdict drift_count_step(struct drift *d,
                                    const struct drift_step *s);

#endif
