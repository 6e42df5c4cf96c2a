/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/routes/drift.h"

#include <math.h>

#define FAR_LONGER     2
#define OTHER_FORECAST 1.25
#define LEAST_NS       2e7
#define LEAST_SHARE    0.2 /* of the computing time */
#define N_SLOW         3
#define PRICE_NS       1e9  /* about what a measurement takes */
#define USUAL_WEIGHT   0.01 /* of a loss that the links have not explained */
#define NEW_WEIGHT     0.25 /* of a step, in the mean of the hidden time */

bool
drift_matters(const struct drift_step *s, double ns)
{
    return ns > fmax(LEAST_NS, LEAST_SHARE * s->busy_ns);
}

static void
judge_measurement(struct drift *d, const struct drift_step *s)
{
    double least_ns = fmin(s->forecast_ns, d->cause.forecast_ns);
    double most_ns = fmax(s->forecast_ns, d->cause.forecast_ns);

    if (most_ns > OTHER_FORECAST * least_ns && most_ns > least_ns + LEAST_NS)
        *d = (struct drift){0};
    else
        *d = (struct drift){.n_vain = d->n_vain + 1,
                            .usual_ns = fmin(d->cause.lost_ns, s->lost_ns)};
}

enum drift_verdict
drift_count_step(struct drift *d, const struct drift_step *s)
{
    double sum_ns, excess_ns;
    bool is_usual;

    if (d->cause.lost_ns > 0)
        judge_measurement(d, s);
    sum_ns = s->lost_ns + fmin(d->hidden_ns, fmin(s->forecast_ns, s->busy_ns));
    excess_ns = sum_ns - s->forecast_ns;
    if (sum_ns < FAR_LONGER * s->forecast_ns || !drift_matters(s, excess_ns)) {
        d->hidden_ns +=
            NEW_WEIGHT * (fdim(s->forecast_ns, s->lost_ns) - d->hidden_ns);
        d->n_slow = 0;
        d->excess_ns = 0;
        return DRIFT_NONE;
    }
    is_usual = s->lost_ns < FAR_LONGER * d->usual_ns;
    d->excess_ns += is_usual ? USUAL_WEIGHT * excess_ns : excess_ns;
    if (++d->n_slow < N_SLOW || d->excess_ns < PRICE_NS * exp2(d->n_vain))
        return is_usual ? DRIFT_NONE : DRIFT_SUSPECTED;
    d->cause = *s;
    return DRIFT_MEASURE;
}
