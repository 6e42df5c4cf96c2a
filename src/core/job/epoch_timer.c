/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/epoch_timer.h"

#include <math.h>

#define ROUNDING 1e-9 /* of a number of epochs: a sum of mini-batches */

void
epoch_timer_start(struct epoch_timer *t, double every, double epochs)
{
    t->every = every;
    t->next =
        every > 0 ? every * (floor(epochs / every + ROUNDING) + 1) : INFINITY;
}

bool
epoch_timer_is_due(struct epoch_timer *t, double epochs)
{
    epochs += ROUNDING;
    if (epochs < t->next)
        return false;
    t->next += t->every * (1 + floor((epochs - t->next) / t->every));
    return true;
}
