/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/weights.h"

#include <math.h>

/* A plugin may have computed its weights as floats. */
#define ROUNDING 1e-5

static bool
is_near(double x, double y)
{
    return fabs(x - y) <= ROUNDING * y;
}

/* A plain sum of mini-batches that the policy has made small can weigh less
 * than 1, so it is recognized first. */
static bool
is_sum(const struct weights *w)
{
    double added = fabs(w->added), total = fabs(w->added * w->commit);

    if (is_near(added, w->n) && is_near(total, w->n))
        return true;
    return !w->has_shared && fmin(added, total) > 1 + ROUNDING;
}

double
weights_get_cancelling_k(const struct weights *w)
{
    return w->applied != 0 ? w->n / fabs(w->applied) : w->n;
}

/* For a plain mean or sum the two rules differ only by rounding.  The quotient
 * then makes up for that of the weights, and gives the bits of stored runs. */
double
weights_get_k(const struct weights *w)
{
    double k = is_sum(w) ? 1 : w->n, quotient = weights_get_cancelling_k(w);

    return is_near(quotient, k) ? quotient : k;
}
