/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/push_limits.h"

#include <math.h>

enum push_limits_verdict
push_limits_judge(const struct push_limits *g, double factor, uint32_t kind,
                  double loss, double norm)
{
    if (!isfinite(loss) || !isfinite(norm))
        return PUSH_NOT_FINITE;
    if (factor <= 0 || g->n < PUSH_LIMITS_FEW || kind != g->kind)
        return PUSH_GOOD;
    /* A largest norm of zero is no measure. */
    return g->largest > 0 && norm > factor * g->largest ? PUSH_OUTLIER
                                                        : PUSH_GOOD;
}

void
push_limits_accept(struct push_limits *g, uint32_t kind, double norm)
{
    if (kind != g->kind)
        *g = (struct push_limits){.kind = kind};
    if (norm > g->largest)
        g->largest = norm;
    if (g->n < PUSH_LIMITS_FEW)
        g->n++;
}
