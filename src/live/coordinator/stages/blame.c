/* SPDX-License-Identifier: Apache-2.0 */
/* Bad answers.  That another stage has succeeded says nothing about a worker,
 * but a pass gives the same answer wherever it is computed.  So the worker sits
 * out the rest of the round, and others do its passes again.  If one of them
 * fails at the same pass, the training itself is the cause. */
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/stages/stages.h"

#include <ebsp/policy.h>

static uint64_t
get_round(const struct coordinator *co)
{
    return store_get_version(co->model->ledger.store) + 1;
}

struct push_limits *
stages_get_limits(const struct worker_slot *w)
{
    const struct order *o = &w->order;

    return &w->coordinator->stages
                ->limits[2 * o->task + (o->contribution != EBSP_PUSH_PASS)];
}

/* Has another worker failed at the same order, or every other at any? */
static bool
is_confirmed(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct stages_failure *all = co->stages->failure, *f = &all[w->rank];
    bool have_all_failed = true;

    for (uint32_t i = 0; i < co->n_slots; i++) {
        if (i != w->rank && all[i].round == f->round &&
            all[i].task == f->task && all[i].batch == f->batch)
            return true;
        if (slot_is(&co->slot[i], SLOT_REMAINING))
            have_all_failed &= all[i].round == f->round;
    }
    return have_all_failed;
}

/* The norms of this task have grown: it is measured anew, and those who have
 * failed at it are innocent. */
static void
acquit(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    for (uint32_t i = 0; i < co->n_slots; i++) {
        struct stages_failure *f = &co->stages->failure[i];

        if (f->round != get_round(co) || f->task != w->order.task)
            continue;
        f->round = 0;
        co->slot[i].trust.bad_pushes -= co->slot[i].trust.bad_pushes > 0;
    }
    *stages_get_limits(w) = (struct push_limits){0};
    w->trust.bad = false;
    push_prove(w);
}

bool
stages_blame(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const struct order *o = &w->order;

    co->stages->failure[w->rank] = (struct stages_failure){
        .round = get_round(co),
        .task = o->task,
        .batch =
            o->contribution == EBSP_PUSH_PASS ? o->pass.batch : UINT32_MAX};
    if (!is_confirmed(w))
        coordinator_retry_or_remove(co, w);
    else if (w->trust.is_finite)
        acquit(w);
    else
        coordinator_fail_diverged(co, w);
    return true;
}

/* Leaving gives up the worker's sum, which may be spoilt, too. */
bool
stages_on_bad_push(struct worker_slot *w)
{
    coordinator_worker_pause(w->coordinator, w, "its answer was rejected");
    return true;
}

bool
stages_has_work(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct policy_host_stats hs;

    policy_host_get_stats(co->host, &hs);
    return !ledger_is_done(&co->model->ledger) &&
           (co->stages->failure[w->rank].round != get_round(co) ||
            hs.running + hs.held == 0);
}
