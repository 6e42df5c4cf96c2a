/* SPDX-License-Identifier: Apache-2.0 */
/* What a mix between workers has done, from its event: the edges as ordered,
 * less what losses and broken connections took out (ebsp-run(5)).  It shares no
 * code with the policy host, so that ebsp chaos can check that. */
#ifndef EBSP_CORE_RUNDIR_MIX_EFFECT_H
#define EBSP_CORE_RUNDIR_MIX_EFFECT_H

#include "core/rundir/event.h"

#include <ebsp/policy.h>

struct mix_flow {
    uint32_t to, from; /* ranks; `to` may be EBSP_SERVER */
    double weight;     /* of the old model `from` in the new model `to` */
};

struct mix_role {
    uint32_t rank;
    bool is_lost, is_blank, has_flowed, is_replaced; /* as the event says */
    bool gives;       /* to another worker, or to the server */
    bool is_written;  /* it has a row */
    double ordered;   /* sum of its row as ordered */
    double cut, left; /* row sums of broken edges; of edges in effect */
    double own;       /* weight of its old model in its new one */
    /* Its old model's total weight in the new models of all workers that had
     * one. */
    double spread;
};

/* Start with all zeros. The memory is reused for one event after the other. */
struct mix_effect {
    struct mix_role *member;
    size_t n;
    struct mix_flow *flow; /* between different models, with weights above 0 */
    size_t n_flows;
    struct mix_role server;
    bool is_disturbed; /* an edge was taken out */
    size_t n_cut; /* broken connections between members that were not lost */

    size_t cap_flows, cap_ranks;
    uint32_t *place; /* by rank: index in `member` + 1, or 0 */
};

/* ERR_CONFIG with the position for a malformed event. */
int mix_effect_read(struct mix_effect *m, const struct event *e,
                    struct err *err);
void mix_effect_release(struct mix_effect *m);

static inline bool
mix_effect_is_snapshot(const struct mix_effect *m)
{
    return m->server.ordered > 0;
}

#endif
