/* SPDX-License-Identifier: Apache-2.0 */
/* Handles a broken link between two workers that are both alive. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/peers/peering.h"

#define QUIET_NS        (60 * NS_PER_S) /* between two warnings of a kind */
#define MAX_START_OVERS 3               /* rejoins in a row without a push */

static bool
may_warn(const struct coordinator *co, int64_t *quiet_until_ns)
{
    if (co->clock.now_ns < *quiet_until_ns)
        return false;
    *quiet_until_ns = co->clock.now_ns + QUIET_NS;
    return true;
}

/* An edge to a worker that was lost afterwards does not count: the loss
 * explains it. */
void
peering_count_cuts(struct coordinator *co, const struct exchange *x)
{
    struct run_peering *p = co->peering;

    for (size_t i = 0; i < x->n_cut; i++) {
        uint32_t a = x->cut[i].to, b = x->cut[i].from;

        if (exchange_find(x, a)->is_lost || exchange_find(x, b)->is_lost)
            continue;
        co->n_cut_edges++;
        if (may_warn(co, &p->quiet_until.cut_ns))
            log_warn(co->c.log, "run", "%s; mixing goes on without this edge",
                     p->broken);
    }
}

void
peering_start_over(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    char text[sizeof co->peering->broken];

    str_printf(text, sizeof text, "it cannot get its model: %s",
               w->peering->broken);
    if (w->cuts >= MAX_START_OVERS) {
        coordinator_worker_lost(co, w, ERR_SYS, text);
        return;
    }
    if (may_warn(co, &co->peering->quiet_until.start_over_ns))
        log_warn(co->c.log, "run", "worker %u joins anew: %s", w->rank, text);
    coordinator_worker_cut(co, w, text);
}
