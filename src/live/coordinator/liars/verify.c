/* SPDX-License-Identifier: Apache-2.0 */
/* "faults.verify": computes an order again before the policy hears of its push.
 * The worker counts as running meanwhile, and other events go on.  So the event
 * stream has the push when it has passed, and a replay needs to know nothing of
 * this. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/ledger/stages.h"
#include "core/step/proof.h"
#include "live/coordinator/coordinator_impl.h"

struct verification {
    struct step_task task;
    struct worker_slot *worker; /* NULL: it has left */
    struct params *params;      /* one of these two is a reference */
    struct copy *copy;
    struct proof proof;
    struct msg_cursor step[];
};

/* ---- the parameters of an order ------------------------------------------ */

static void
release_params(struct params **params, struct copy **copy)
{
    if (*params)
        store_unref(*params);
    copy_unref(*copy);
    *params = NULL;
    *copy = NULL;
}

void
liars_note_order(struct worker_slot *w, struct params *pulled)
{
    struct slot_liars *l = &w->liars;
    bool is_packed = w->order.flags & MSG_ORDER_PACKED;

    l->is_verified = false;
    if (coordinator_faults(w->coordinator)->verify == 0 ||
        (!pulled && !is_packed))
        return;
    liars_release(w);
    if (pulled)
        l->params = store_ref_again(pulled);
    else
        l->copy = copy_ref(w->order.copy);
}

void
liars_forget(struct worker_slot *w)
{
    struct slot_liars *l = &w->liars;

    if (l->verification)
        l->verification->worker = NULL;
    l->verification = NULL;
}

void
liars_release(struct worker_slot *w)
{
    release_params(&w->liars.params, &w->liars.copy);
}

/* ---- the verdict --------------------------------------------------------- */

static void
convict(struct worker_slot *w, const struct proof_gap *gap)
{
    struct coordinator *co = w->coordinator;
    struct events *e = co->c.events;

    events_begin(e, co->clock.now_ns, "caught");
    events_uint(e, "rank", w->rank);
    events_uint(e, "iteration", w->order.iteration);
    events_num(e, "distance", gap->distance);
    events_num(e, "norm", gap->norm);
    events_end(e);
    log_warn(co->c.log, "run",
             "worker %u (%s): push %llu is false: it is %g from the true one, "
             "whose norm is %g",
             w->rank, w->host, (unsigned long long)w->order.iteration,
             gap->distance, gap->norm);
    co->liars.n_caught++;
    ledger_distrust_round(&co->model->ledger);
    err_set(&co->first_loss, ERR_WORKERS, "worker %u (%s): a false push",
            w->rank, w->host);
    coordinator_worker_dismiss(co, w, "a false push");
    if (w->seat)
        seat_revoke(w->seat);
}

static void
decide(struct worker_slot *w, const struct verification *v)
{
    struct coordinator *co = w->coordinator;
    struct proof_gap gap;

    co->clock.now_ns = co->clock.last_event_ns = clock_now_ns();
    if (v->task.err.code != ERR_OK) {
        coordinator_fail(co, &v->task.err);
    } else if (proof_refutes(&v->proof, co->c.job, w->push, &gap)) {
        convict(w, &gap);
    } else {
        w->liars.is_verified = true;
        push_prove(w);
    }
    coordinator_settle(co);
}

/* ---- computing again ----------------------------------------------------- */

static int
run(struct step_task *t, struct network *n, struct err *err)
{
    return proof_compute(&((struct verification *)t)->proof, n, err);
}

static void
verification_free(struct verification *v)
{
    release_params(&v->params, &v->copy);
    proof_release(&v->proof);
    mem_free(v);
}

static void
on_done(struct step_task *t)
{
    struct verification *v = (struct verification *)t;
    struct worker_slot *w = v->worker;

    if (w)
        w->liars.verification = NULL;
    if (w && w->coordinator->state.phase == COORDINATOR_TRAINING)
        decide(w, v);
    verification_free(v);
}

static int
begin(struct worker_slot *w, struct err *err)
{
    struct slot_liars *l = &w->liars;
    struct verification *v =
        mem_alloc(1, sizeof *v + w->order.n * sizeof *v->step);

    if (!v)
        return err_nomem(err);
    v->task = (struct step_task){.run = run, .on_done = on_done};
    v->worker = w;
    if (l->params)
        v->params = store_ref_again(l->params);
    else
        v->copy = copy_ref(l->copy);
    v->proof = (struct proof){.order = order_get_message(&w->order, v->step),
                              .missing = w->push_msg.missing,
                              .params = v->params ? v->params->v : v->copy->v};
    v->proof.order.n_steps = w->push_msg.n_steps;
    if (ledger_copy_inputs(&w->model->ledger, &w->order, &v->proof.inputs,
                           err) != 0 ||
        step_thread_submit(w->coordinator, &v->task, err) != 0) {
        verification_free(v);
        return -1;
    }
    l->verification = v;
    return 0;
}

/* The kernel draws, because workers know the seed.  If it does not, every push
 * is chosen. */
static bool
is_chosen(double probability)
{
    uint32_t x;

    return rng_secret(&x, sizeof x) != 0 || x < probability * 0x1p32;
}

bool
liars_verify(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    double probability = coordinator_faults(co)->verify;
    struct err err = ERR_INIT;

    if (probability == 0 || co->c.echo || w->liars.is_verified ||
        !is_chosen(probability))
        return false;
    if (begin(w, &err) != 0)
        coordinator_fail(co, &err);
    return true;
}

bool
liars_is_verifying(const struct worker_slot *w)
{
    return w->liars.verification != NULL;
}
