/* SPDX-License-Identifier: Apache-2.0 */
/* Checks from the edges in effect that mixes between workers leave the mean of
 * their models as it is, where the policy has promised that. */
#ifndef EBSP_STUDY_CHAOS_MEAN_AUDIT_H
#define EBSP_STUDY_CHAOS_MEAN_AUDIT_H

#include "base/err.h"
#include "core/rundir/mix_effect.h"

/* All zero at first. */
struct mean_audit {
    uint64_t kept;     /* mixes that left the mean as it was */
    uint64_t repaired; /* those of them that a fault took edges from */
    uint64_t moved;    /* other mixes that a fault took edges from */
    struct err broken; /* the first mix that moved it without a fault */
    struct mix_effect mix;
};

void mean_audit_take(struct mean_audit *a, const struct event *e);
void mean_audit_release(struct mean_audit *a);

#endif
