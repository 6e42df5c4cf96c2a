/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of programs in lockstep whose sums parameter servers make. They
 * are the roots of its plans (routes/plans.c). */
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/servers/servers.h"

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
    .makes_sums = true,
    /* The servers have the ranges of the first training. */
    .has_routes = coordinator_is_past_first_training,
    .get_routes = routes_get_summary,
    .find_bottleneck = routes_find_bottleneck,

    .defer = lockstep_defer,
    .save = lockstep_save,
    .on_ending = lockstep_hash_final_state,
};
