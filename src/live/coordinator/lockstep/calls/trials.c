/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/lockstep/calls/trials.h"

void
trials_claim(struct trials *t, enum trial_owner owner, uint32_t delay)
{
    if (t->n_claimed[owner] <= delay)
        t->n_claimed[owner] = (uint64_t)delay + 1;
}

bool
trials_is_claimed(const struct trials *t, enum trial_owner owner)
{
    return t->n_claimed[owner] > 0;
}

bool
trials_allow(const struct trials *t, enum trial_owner owner)
{
    for (unsigned before = 0; before < owner; before++)
        if (t->n_claimed[before] > 0)
            return false;
    return true;
}

void
trials_count_step(struct trials *t)
{
    for (unsigned owner = 0; owner < TRIAL_OWNERS; owner++)
        if (t->n_claimed[owner] > 0)
            t->n_claimed[owner]--;
}
