/* SPDX-License-Identifier: Apache-2.0 */
/* Under a decentralized policy the store holds only the last snapshot.  So
 * evaluations, checkpoints and the end of the run wait for a new one. */
#include "base/clock.h"
#include "base/shortage.h"
#include "base/str.h"
#include "live/coordinator/central/central.h"
#include "live/coordinator/peers/peering.h"

#include <string.h>

bool
peering_defer(struct coordinator *co, enum snapshot_request what,
              const char *why)
{
    struct run_peering *p = co->peering;

    if (co->model->ledger.n_replicas == 0 || p->is_granting ||
        co->state.phase != COORDINATOR_TRAINING)
        return false;
    if (why && !(p->requests & what))
        str_printf(p->why, sizeof p->why, "%s", why);
    p->requests |= (unsigned)what;
    return true;
}

/* Asks the policy for a snapshot, if something waits for one. */
static void
gather(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    /* A loss may have returned work. */
    if (!ledger_is_computed(&co->model->ledger))
        co->peering->requests &= ~(unsigned)REQUEST_FINISH;
    else if (policy_host_is_drained(co->host))
        co->peering->requests |= REQUEST_FINISH;
    if (!co->peering->requests || policy_host_has_snapshot(co->host))
        return;
    for (uint32_t i = 0; i < co->n_slots; i++)
        co->slot[i].peering->is_in_snapshot = false;
    co->clock.now_ns = clock_now_ns();
    events_begin(co->c.events, co->clock.now_ns, "gather");
    events_end(co->c.events);
    if (policy_host_snapshot(co->host, co->clock.now_ns, &err) != 0)
        coordinator_fail(co, &err);
    else if (!policy_host_has_snapshot(co->host))
        peering_grant(co);
}

/* When all mini-batches are computed, the end evaluates and saves anyway. */
void
peering_start_due(struct coordinator *co)
{
    if (!ledger_is_computed(&co->model->ledger))
        trained_model_start_due(
            co->model, ledger_get_progress(&co->model->ledger, 0).epochs);
    gather(co);
}

/* Fails the run because some work is missing from the final model. If links
 * have broken they are blamed, since the policy cannot know that they kept work
 * out of a mean. */
static void
fail_uncollected(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (co->n_cut_edges > 0)
        err_set(&err, ERR_SYS, "some work has not reached the model: %s",
                co->peering->broken);
    else
        policy_host_fail_uncollected(co->host, &err);
    coordinator_fail(co, &err);
}

void
peering_grant(struct coordinator *co)
{
    struct run_peering *p = co->peering;
    const struct ledger *l = &co->model->ledger;
    bool finishes = (p->requests & REQUEST_FINISH) && ledger_is_computed(l);

    p->is_granting = true;
    if (batch_list_get_samples(&l->unsaved) > 0 ||
        (finishes && !ledger_is_done(l))) {
        fail_uncollected(co);
    } else if (finishes || (p->requests & REQUEST_STOP)) {
        coordinator_begin_ending(
            co, p->requests & REQUEST_STOP && *p->why ? p->why : NULL);
    } else {
        if (p->requests & REQUEST_EVALUATION)
            trained_model_evaluate(co->model, false);
        if (p->requests & REQUEST_CHECKPOINT)
            trained_model_save_checkpoint(co->model, false);
    }
    p->is_granting = false;
    p->requests = 0;
}

/* Records in the open event that the work since the last snapshot is lost. That
 * happens when the last replica is lost, and at an end that could not wait for
 * a snapshot. */
void
peering_describe_loss(struct coordinator *co, const struct worker_slot *w)
{
    const struct batch_list *unsaved = &co->model->ledger.unsaved;
    uint64_t samples = batch_list_get_samples(unsaved);

    if (samples == 0 ||
        (w && !(w->order.has_replica && co->model->ledger.n_replicas == 1)))
        return;
    co->n_given_back += unsaved->n;
    events_uint(co->c.events, "undone", samples);
    log_warn(co->c.log, "run",
             "the workers' models are lost: the %llu samples since the last "
             "evaluation or checkpoint count as not done",
             (unsigned long long)samples);
}

/* Submits the models of the first "eval_workers" ranks. */
static int
evaluate_own(struct coordinator *co, bool is_final, struct err *err)
{
    const struct job *j = co->c.job;

    /* Own models must not delay the result that may end the run. */
    if (!is_final && (j->target_accuracy > 0 || j->stopping.patience > 0) &&
        eval_thread_get_pending(co->model->eval_thread) > 0)
        return 0;
    for (uint32_t i = 0; i < j->eval_workers && i < co->n_slots; i++) {
        struct params *p;

        if (!co->slot[i].peering->is_in_snapshot)
            continue;
        p = store_alloc_params(co->model->ledger.store);
        if (!p)
            return shortage_fail(err, "a copy of the parameters");
        memcpy(p->v, co->slot[i].push, co->model->t->n_floats * sizeof *p->v);
        if (eval_thread_submit_own(co->model->eval_thread, i, p,
                                   ledger_get_samples(&co->model->ledger),
                                   clock_now_ns(), err) != 0) {
            store_unref(p);
            return -1;
        }
    }
    return 0;
}

int
peering_evaluate(struct trained_model *m, bool is_final, struct err *err)
{
    if (evaluate_own(m->coordinator, is_final, err) != 0)
        return -1;
    return central_evaluate(m, is_final, err);
}
