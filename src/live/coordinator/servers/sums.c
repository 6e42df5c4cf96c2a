/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of programs in lockstep whose sums parameter servers compute.
 * An agent makes its call only when every server has its part of the push.  So
 * the coordinator completes calls as it does without servers, and a member that
 * is lost counts on all servers or on none. */
#include "base/buf.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/servers/servers.h"

#include <ebsp/policy.h>

static void
sum(struct coordinator *co, struct result *r)
{
    struct buf terms = BUF_INIT(FRAME_MAX_BODY);
    struct msg_command m = {.command = SERVER_SUM,
                            .kind = co->slot[co->lead].lockstep->call.flags &
                                            EBSP_COLLECT_MOVES
                                        ? EBSP_PUSH_DELTA
                                        : EBSP_PUSH_GRADIENT,
                            .bits = lockstep_get_sync(co).bits};

    r->has_sum = lockstep_find_present(co);
    if (!r->has_sum)
        return;
    r->flags |= MSG_RESULT_ROUTED;
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct msg_collect *call = &w->lockstep->call;

        if (lockstep_is_member(w))
            msg_put_term(&terms,
                         &(struct msg_term){w->rank, msg_has_tensors(call),
                                            call->factor, call->weight});
    }
    m.list = (struct msg_list){terms.data, (uint32_t)terms.len};
    if (terms.bad)
        coordinator_failf(co, ERR_NOMEM, "out of memory");
    else
        param_servers_command(co->servers, &m);
    buf_release(&terms);
}

static void
on_ready(void *ctx)
{
    servers_announce_all(ctx);
}

static int
open_servers(struct coordinator *co, struct err *err)
{
    static const struct param_servers_handlers handlers = {
        .on_ready = on_ready, .on_lost = servers_on_lost};

    return servers_open(co, &handlers, err);
}

const struct placement_ops sums_placement = {
    .open = open_servers,
    .on_over = servers_on_over,
    .release = servers_release,
    .advance = lockstep_advance,
    .on_tick = blobs_on_tick,
    .start_due = lockstep_start_due,
    .on_failure = servers_on_failure,
    .add_sums = servers_add_sums,
    .servers = &servers_processes,

    .prepare = slot_prepare,
    .frames = servers_frames,
    .on_attach = servers_announce,
    .on_ready = lockstep_on_ready,

    .is_bypassed = true,
    .sum = sum,
    /* The servers have the ranges of the first training. */
    .has_routes = coordinator_is_past_first_training,
    .get_routes = routes_get_summary,
    .find_bottleneck = routes_find_bottleneck,

    .defer = lockstep_defer,
    .save = lockstep_save,
    .on_ending = lockstep_hash_final_state,
};
