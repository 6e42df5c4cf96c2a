/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the placement with peers, and its small entries. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/peers/peering.h"

/* ---- the run ------------------------------------------------------------- */

static int
open_peers(struct coordinator *co, struct err *err)
{
    struct run_peering *p =
        mem_alloc(1, sizeof *p + co->n_slots * sizeof *p->slot);

    if (!p)
        return err_nomem(err);
    co->peering = p;
    EACH_SLOT (w, co)
        w->peering = &p->slot[w->rank];
    p->partner = mem_alloc(co->n_slots, sizeof *p->partner);
    return p->partner ? 0 : err_nomem(err);
}

static void
release(struct coordinator *co)
{
    if (co->peering)
        mem_free(co->peering->partner);
    mem_free(co->peering);
}

static void
describe_policy(struct coordinator *co)
{
    events_uint(co->c.events, "peers", co->model->ledger.n_peers);
    if (co->model->ledger.scales_by_replicas)
        events_uint(co->c.events, "recounted", 1);
}

/* A policy that has failed cannot be asked for a last snapshot. */
static void
on_failure(struct coordinator *co, const struct err *why)
{
    co->peering->is_granting |= why->code == ERR_POLICY;
}

static void
add_sums(const struct coordinator *co, struct checkpoint_state *st)
{
    st->bytes_exchanged += co->peering->bytes;
}

/* The last snapshot has brought the final parameters already. */
static bool
on_ending(struct coordinator *co)
{
    if (co->n_cut_edges > 1)
        log_warn(co->c.log, "run",
                 "broken links have taken %llu edges out of mixes, so models "
                 "may have drifted apart; see `ebsp check`",
                 (unsigned long long)co->n_cut_edges);
    return false;
}

/* ---- workers ------------------------------------------------------------- */

static void
on_leave(struct worker_slot *w)
{
    *w->peering = (struct slot_peering){.address = w->peering->address};
}

static bool
is_mixing(const struct worker_slot *w)
{
    return w->peering->exchange && w->peering->owes_answer;
}

/* Gives up a worker that sends heartbeats but does not answer in an exchange.
 * Returns whether it did, or has ended the run. */
static bool
is_overdue(struct worker_slot *w, int64_t now_ns)
{
    struct coordinator *co = w->coordinator;
    int64_t took_ns = deadline_get_elapsed(co, w->peering->asked_ns, now_ns);
    char why[96];

    if (peering_fail_unreached(w))
        return true;
    if (!w->peering->owes_answer ||
        took_ns <= coordinator_faults(co)->iteration.most_ns)
        return false;
    str_printf(why, sizeof why, "its part of a mix has taken %.1f s so far",
               (double)took_ns / (double)NS_PER_S);
    coordinator_worker_lost(co, w, ERR_WORKERS, why);
    return true;
}

static void
sever(const struct worker_slot *w)
{
    if (conn_send_type(w->conn, MSG_SEVER) != 0)
        conn_close(w->conn, false);
}

/* The worker's replica is spoiled, so it joins anew and gets a sound model. */
static bool
on_bad_push(struct worker_slot *w)
{
    if (!w->order.has_replica)
        return false;
    CALL_OPTIONAL(w->coordinator->engine->pass_on, w);
    coordinator_worker_cut(w->coordinator, w, "its push was rejected");
    return true;
}

static void
on_drop(struct worker_slot *w)
{
    peering_settle_order(w, 0);
}

const struct placement_ops peers_placement = {
    .open = open_peers,
    .release = release,
    .delays_start = peering_try_hosts,
    .describe_policy = describe_policy,
    .advance = peering_install,
    .start_due = peering_start_due,
    .on_failure = on_failure,
    .add_sums = add_sums,

    .frames = peering_frames,
    .prepare = slot_prepare,
    .on_ready = peering_invite,
    .on_leave = on_leave,
    .describe_loss = peering_describe_loss,
    .is_mixing = is_mixing,
    .is_overdue = is_overdue,
    .sever = sever,

    .pulls_whole = true, /* the next command may mix the replica */
    .pull = slot_pull,
    .on_bad_push = on_bad_push,
    .on_add = peering_settle_order,
    .on_drop = on_drop,
    .exchange = peering_start,

    .defer = peering_defer,
    .evaluate = peering_evaluate,
    .save = central_save,
    .on_ending = on_ending,
};
