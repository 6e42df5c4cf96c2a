/* SPDX-License-Identifier: Apache-2.0 */
/* The order of the hidden units for releases with EBSP_RELEASE_RANKED.  It
 * lasts as long as they name the same draw, so their subnets are nested. */
#ifndef EBSP_CORE_LEDGER_RANKING_H
#define EBSP_CORE_LEDGER_RANKING_H

#include "base/json.h"
#include "core/policy/host.h"

struct job;

/* A struct of zeros has ranked nothing yet. */
struct ranking {
    enum unit_order order;
    uint64_t draw;
    uint32_t *units; /* as subnet_rank tells */
    float *initial;  /* the parameters that the run began with, once needed */
};

/* Returns the units for this release, valid until the next call; NULL after a
 * failure.  encoding: that of the job's data.  params: the current ones. */
const uint32_t *ranking_get(struct ranking *r, const struct job *j,
                            const json_t *encoding, const float *params,
                            const struct policy_host_release *how,
                            struct err *err);
void ranking_release(struct ranking *r);

#endif
