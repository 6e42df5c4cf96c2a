/* SPDX-License-Identifier: Apache-2.0 */
/* A policy may leave work in a worker's own model, and mix such models.  From
 * its first order that needs one, the agent holds that model; the program steps
 * a copy, and notices nothing.  The agent answers orders without steps itself,
 * and it outlives its program if need be. */
#include "base/clock.h"
#include "live/coordinator/program/program.h"

#include <ebsp/policy.h>

bool
program_has_empty_order(const struct worker_slot *w)
{
    return w->order.is_empty || w->order.contribution == EBSP_PUSH_MODEL;
}

bool
program_carries(const struct worker_slot *w)
{
    return batch_list_get_samples(&w->order.carried) > 0;
}

/* ---- orders -------------------------------------------------------------- */

/* Until now the agent has only passed deltas on.  That saves a copy of the
 * model under the policies that never need one. */
static int
need_model(struct worker_slot *w, struct err *err)
{
    const struct policy_host *host = w->coordinator->host;

    if (w->program->has_moved || policy_host_overlaps(host))
        return err_set(
            err, ERR_POLICY,
            "policy \"%s\" needs the model of worker %u %s, but then "
            "only the program has it",
            policy_host_get_policy(host), w->rank,
            w->program->has_moved ? "after a delta and before a pull"
                                  : "although its orders overlap");
    w->program->has_model = true;
    return 0;
}

static void
warn_of_open_end(struct coordinator *co)
{
    if (co->program->has_local_work || co->c.job->program.model.epochs > 0)
        return;
    log_warn(co->c.log, "run",
             "the program has not told its epochs, so it will end with its "
             "worker's own model, and only the checkpoint will have the run's: "
             "give `ebsp.join` the number of epochs");
}

int
program_follow_release(struct worker_slot *w,
                       const struct policy_host_release *how, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct slot_program *p = w->program;
    bool is_mixed = how->keep && w->order.mixed;

    if (!how->keep || (is_mixed && w->order.terms.own == 0))
        p->has_moved = false;
    if (how->contribution == EBSP_PUSH_LOCAL) {
        warn_of_open_end(co);
        co->program->has_local_work = true;
    }
    if (how->contribution == EBSP_PUSH_LOCAL ||
        (is_mixed && w->order.terms.own > 0))
        return need_model(w, err);
    p->has_moved |= how->contribution == EBSP_PUSH_DELTA && !p->has_model;
    return 0;
}

int
program_on_fetch(struct worker_slot *w, struct err *err)
{
    if (!w->owes_model) /* the worker is lost */
        return 0;
    if (need_model(w, err) != 0)
        return -1;
    w->program->is_working = true;
    return 0;
}

/* ---- an order for which the program has taken no step -------------------- */

/* The worker stays in mixes and snapshots, like any that has run out of work.
 */
static int
finish(struct worker_slot *w, struct err *err)
{
    struct coordinator *co = w->coordinator;

    slot_set_state(w, SLOT_IDLE);
    events_begin(co->c.events, co->clock.now_ns, "idle");
    events_uint(co->c.events, "rank", w->rank);
    events_end(co->c.events);
    return policy_host_finish(co->host, co->clock.now_ns, w->rank, err);
}

/* The order is repeated without steps, so that the policy gets a push and
 * collects the work. */
static int
repeat_empty(struct worker_slot *w, struct err *err)
{
    w->program->is_working = w->order.is_empty = true;
    w->order.flags |= MSG_ORDER_TERMS;
    w->held_since_ns = w->coordinator->clock.now_ns;
    return slot_fetch(w, err);
}

void
program_withdraw(struct worker_slot *w, const char *why)
{
    struct coordinator *co = w->coordinator;
    struct err err = ERR_INIT;

    w->program->is_working = false;
    if (!w->order.has_replica && !program_carries(w)) {
        coordinator_worker_pause(co, w, why);
        return;
    }
    if (!policy_host_is_waiting(co->host))
        co->clock.now_ns = clock_now_ns();
    if ((w->order.has_replica ? finish : repeat_empty)(w, &err) != 0)
        coordinator_fail(co, &err);
}
