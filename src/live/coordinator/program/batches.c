/* SPDX-License-Identifier: Apache-2.0 */
/* Deals mini-batches to programs that get only their own (ledger/dealer.h). */
#include "live/coordinator/program/program.h"

/* Chooses the lead, the program that evaluates: the lowest rank that trains, or
 * else the lowest that is ready. It stays the lead while it reconnects, unless
 * the run ends. */
static void
choose_lead(struct coordinator *co)
{
    bool found = false;

    if (co->program->lead_has_ended)
        return;
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];
        bool is_there = slot_is(w, SLOT_TAKING_PART);

        if (w->program->has_ended)
            continue;
        if (w->program->has_trained &&
            (is_there || co->state.phase == COORDINATOR_TRAINING)) {
            co->lead = i;
            return;
        }
        if (is_there && !found)
            co->lead = i;
        found |= is_there;
    }
}

static void
begin_order(struct worker_slot *w, const struct policy_host_release *how)
{
    (void)how;
    w->program->has_trained = true;
    choose_lead(w->coordinator);
}

/* Returns the steps of all workers, also those that they still carry. */
static uint64_t
count_steps_done(const struct coordinator *co)
{
    return co->model->ledger.steps + co->model->ledger.carried_reported.steps;
}

static bool
has_work(const struct worker_slot *w)
{
    return program_has_own_data(w->coordinator) ||
           program_get_queue(w)->n > 0 ||
           assign_has(w->model->ledger.assign, 0);
}

/* A round never mixes two epochs, as a mini-batch of one process would not: a
 * worker for which the epoch has nothing left gets no order.  It leaves the
 * policy, and is invited back while the others finish the round. */
static int
fill_round(struct worker_slot *w, uint32_t wanted, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct dealer *d = &co->program->dealer;
    const struct prefetch_queue *q = program_get_queue(w);
    uint64_t round = store_get_version(co->model->ledger.store) + 1;

    d->in_turns = program_has_rounds(co);
    if (dealer_fill(d, w->rank, wanted, q->epoch, err) != 0)
        return -1;
    if (q->n == 0 && d->in_turns && dealer_has_dealt(d) &&
        w->program->sat_out != round) {
        w->program->sat_out = round;
        return 0;
    }
    while (q->n == 0 && assign_has(d->assign, 0))
        if (dealer_fill(d, w->rank, wanted, assign_peek_epoch(d->assign, 0),
                        err) != 0)
            return -1;
    return 0;
}

static int
fill_queue(struct worker_slot *w, uint32_t wanted, bool *has_any,
           struct err *err)
{
    int r = fill_round(w, wanted, err);

    *has_any =
        program_get_queue(w)->n > 0 || program_has_own_data(w->coordinator);
    return r;
}

static int
add_to_queue(struct worker_slot *w, uint32_t wanted, uint32_t epoch,
             struct err *err)
{
    return dealer_fill(&w->coordinator->program->dealer, w->rank, wanted, epoch,
                       err);
}

static void
leave_out_oldest(struct worker_slot *w)
{
    const struct dealt *x = program_get_queue(w)->v;

    log_warn(w->coordinator->c.log, "run",
             "mini-batch %u of epoch %u is left out: it was bad on workers %u "
             "and %u, so look at its samples",
             (unsigned)x->at.first, x->at.epoch, x->bad_on - 1, w->rank);
    program_skip(w, program_get_queue(w), 1, "bad");
}

/* A program cannot compute its mini-batches again, so another worker does. */
static void
pass_on(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct err err = ERR_INIT;

    while (program_count_used(w) > 0) {
        if (program_was_bad_elsewhere(w, program_get_queue(w)->v)) {
            leave_out_oldest(w);
        } else if (dealer_pass_on(&co->program->dealer, w->rank, &err) != 0) {
            coordinator_fail(co, &err);
            return;
        }
    }
}

const struct dealing dealing_of_batches = {
    .different = "each worker computes whole mini-batches of its own "
                 "(-p balance divides them instead)",
    .has_work = has_work,
    .fill_queue = fill_queue,
    .add_to_queue = add_to_queue,
    .begin_order = begin_order,
    .count_done = count_steps_done,
    .pass_on = pass_on,
    .on_ending = choose_lead,
};
