/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/scaling.h"

#include <math.h>

/* A plugin may have computed its weights as floats. */
#define ROUNDING 1e-5

static bool
is_near(double x, double y)
{
    return fabs(fabs(x) - y) <= ROUNDING * y;
}

void
scaling_add(struct scaling *s, double weight, double size)
{
    s->n_added++;
    s->added += weight;
    s->is_weighed |= !is_near(weight, size);
}

/* Either the ADDs or the COMMIT divide by the number of pushes, or their
 * product is nearer to that of a plain mean than to that of a plain sum. */
static bool
looks_like_mean(const struct scaling *s, double commit)
{
    return fabs(s->added) <= 1 + ROUNDING ||
           fabs(commit) * s->n_added <= 1 + ROUNDING ||
           fabs(s->added * commit) < sqrt(s->n_added) - ROUNDING;
}

/* A policy may alternate between plain sums and plain means. */
static bool
is_sum(struct scaling *s, double commit)
{
    bool is_plain_sum = !s->is_weighed && is_near(commit, 1);

    if (s->kind == SCALING_UNKNOWN && s->n_added > 1)
        s->kind = !is_plain_sum && looks_like_mean(s, commit) ? SCALING_MEANS
                                                              : SCALING_SUMS;
    return is_plain_sum ||
           (s->kind == SCALING_SUMS && !is_near(s->added * commit, 1));
}

/* For a plain mean or sum the two rules differ only by rounding.  The quotient
 * then makes up for that of the weights, and gives the bits of stored runs. */
double
scaling_commit(struct scaling *s, const struct scaling_update *u)
{
    double k = !u->is_covered && is_sum(s, u->commit) ? 1 : u->n;
    double quotient = u->applied != 0 ? u->n / fabs(u->applied) : u->n;

    s->n_added = 0;
    s->added = 0;
    s->is_weighed = false;
    if (is_near(quotient, k))
        return quotient;
    s->has_cancelled = s->cancels;
    return s->cancels ? quotient : k;
}
