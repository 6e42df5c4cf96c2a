/* SPDX-License-Identifier: Apache-2.0 */
/* Requests to a running job: ebsp-ctl(1). */
#include "base/clock.h"
#include "live/coordinator/control/control.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

int
coordinator_add_worker(struct coordinator *co, const char *host, uint32_t *rank,
                       struct err *err)
{
    struct worker_slot *w = coordinator_find_free_rank(co);
    uint32_t max_batch = 0;

    if (co->state.phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (coordinator_is_past_first_training(co))
        return err_set(err, ERR_FAIL, COORDINATOR_NO_NEWCOMERS);
    if (!w)
        return err_set(err, ERR_FAIL,
                       "all %u ranks are taken; start a run with more: "
                       "--max-workers",
                       co->n_slots);
    if (co->c.starter->place(co->c.starter_ctx, w->rank, host, &max_batch,
                             err) != 0 ||
        (co->engine->on_added && co->engine->on_added(w, max_batch, err) != 0))
        return -1;
    coordinator_expect(w);
    w->request = RANK_ADDED;
    *rank = w->rank;
    coordinator_worker_start(co, w);
    return 0;
}

int
coordinator_remove_worker(struct coordinator *co, uint32_t rank,
                          struct err *err)
{
    struct worker_slot *w = rank < co->n_slots ? &co->slot[rank] : NULL;
    uint32_t min = coordinator_faults(co)->min_workers;

    if (co->state.phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (w && w->state == SLOT_ABSENT && outage_is_away(&w->outage)) {
        w->outage = (struct slot_outage){0}; /* its host is tried no more */
        w->request = RANK_REMOVED;
        return 0;
    }
    if (!w || !slot_is(w, SLOT_IN_RUN))
        return err_set(err, ERR_USAGE, "there is no worker %u", rank);
    if (w->state != SLOT_AWAY && coordinator_count(co, SLOT_REMAINING) <= min)
        return err_set(err, ERR_USAGE,
                       "worker %u is needed: the run wants at least %u; add a "
                       "worker first, or end the run with \"stop\"",
                       rank, min);
    w->request = RANK_REMOVED;
    if (!ASK_OPTIONAL(co->engine->delays_removal, w))
        coordinator_worker_dismiss(co, w, "ebsp ctl has asked for it");
    coordinator_settle(co);
    return 0;
}

void
coordinator_leave_out(struct coordinator *co, uint32_t rank)
{
    if (slot_is(&co->slot[rank], SLOT_IN_RUN) &&
        coordinator_count(co, SLOT_REMAINING) >
            coordinator_faults(co)->min_workers)
        coordinator_worker_dismiss(co, &co->slot[rank],
                                   "it was left out before the new start");
}

bool
coordinator_has_dropped(const struct coordinator *co, uint32_t rank)
{
    return co->slot[rank].is_dropped && co->slot[rank].request != RANK_REMOVED;
}

enum rank_request
coordinator_get_request(const struct coordinator *co, uint32_t rank)
{
    return co->slot[rank].request;
}

int
coordinator_cut_worker(struct coordinator *co, uint32_t rank, struct err *err)
{
    struct worker_slot *w = rank < co->n_slots ? &co->slot[rank] : NULL;

    if (!w || !w->conn)
        return err_set(err, ERR_USAGE, "there is no connection of worker %u",
                       rank);
    if (co->state.phase >= COORDINATOR_ENDING || w->state == SLOT_STOPPING)
        coordinator_worker_left(co, w);
    else
        coordinator_worker_cut(co, w, "cut off on demand");
    coordinator_settle(co);
    return 0;
}

int
coordinator_sever_link(struct coordinator *co, uint32_t rank, struct err *err)
{
    const struct worker_slot *w = rank < co->n_slots ? &co->slot[rank] : NULL;

    if (!co->placement->sever)
        return err_set(err, ERR_USAGE,
                       "this policy has no links between workers");
    if (!w || !slot_is(w, SLOT_TAKING_PART))
        return err_set(err, ERR_USAGE, "worker %u takes no part", rank);
    co->placement->sever(w);
    return 0;
}

int
coordinator_ask_checkpoint(struct coordinator *co, struct err *err)
{
    if (co->state.phase != COORDINATOR_TRAINING)
        return err_set(err, ERR_FAIL, "the run is %s",
                       co->state.phase == COORDINATOR_STARTING ? "starting"
                                                               : "ending");
    coordinator_save_checkpoints(co);
    return 0;
}

uint64_t
coordinator_get_failed_checkpoints(const struct coordinator *co,
                                   struct err *last)
{
    uint64_t n = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        n += co->model[m].saved.n_failed;
    *last = co->checkpoint_error;
    return n;
}

struct joiners *
control_get_joiners(const struct coordinator *co)
{
    return co->joiners;
}

/* ---- status of workers --------------------------------------------------- */

uint32_t
coordinator_get_worker_count(const struct coordinator *co)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].used)
            n = i + 1;
    return n;
}

bool
coordinator_shows_output(const struct coordinator *co, uint32_t rank)
{
    const struct worker_slot *first = &co->slot[0];
    bool is_replaced = first->has_process && first->life > 0;

    if (rank != 0 || rank == co->lead)
        return rank == co->lead;
    return co->first_output == FIRST_SHOWN ||
           (co->first_output == FIRST_SHOWN_UNTIL_REPLACED && !is_replaced);
}

uint32_t
coordinator_get_lead(const struct coordinator *co)
{
    return co->lead;
}

void
coordinator_get_worker(const struct coordinator *co, uint32_t rank,
                       struct coordinator_worker *to)
{
    const struct worker_slot *w = &co->slot[rank];
    const struct faults *f = coordinator_faults(co);
    double ns = (double)NS_PER_S;
    int64_t median = adaptive_timeout_median_ns(&w->steps);

    *to = (struct coordinator_worker){
        .rank = rank,
        .life = w->life,
        .state = slot_show_state(w),
        .host = w->host,
        .pid = w->pid,
        .iterations = w->sums.iterations,
        .clock = policy_host_get_clock(co->host, rank),
        .last_heard_s = NAN,
        .silence_limit_s = NAN,
        .share =
            co->engine->get_last_share ? co->engine->get_last_share(w) : NAN,
        .iteration_median_s = NAN,
        .iteration_limit_s = NAN,
        .restarts = w->restarts,
        .bad_pushes = w->trust.bad_pushes,
        .is_mixing = ASK_OPTIONAL(co->placement->is_mixing, w),
        .is_joiner = w->seat != NULL,
    };
    if (w->state == SLOT_READY &&
        policy_host_get_state(co->host, rank) == POLICY_HOST_RUNNING)
        to->state = "running";
    if (w->conn) {
        to->last_heard_s =
            (double)(clock_now_ns() - conn_get_last_heard(w->conn)) / ns;
        to->silence_limit_s =
            (double)adaptive_timeout_limit_ns(&w->beats, &f->silence) / ns;
    }
    if (median >= 0) {
        to->iteration_median_s = (double)median / ns;
        to->iteration_limit_s =
            (double)adaptive_timeout_limit_ns(&w->steps, &f->iteration) / ns;
    }
}
