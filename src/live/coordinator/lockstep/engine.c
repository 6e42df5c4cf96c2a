/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the engine of programs in lockstep, and its small entries. */
#include "base/mem.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* The job's limit for the rank goes before that of its host.  What an earlier
 * worker of the rank has shown does not count. */
static int
set_limit(struct worker_slot *w, uint32_t max_batch, struct err *err)
{
    uint32_t own;

    if (max_batch_get(&w->coordinator->c.job->program.max_batch, w->rank, &own,
                      err) != 0)
        return -1;
    memset(&w->lockstep->rank, 0, sizeof w->lockstep->rank);
    w->lockstep->rank.most = own ? own : max_batch;
    return 0;
}

/* The rank's last program may have ended without being lost. */
static int
on_added(struct worker_slot *w, uint32_t max_batch, struct err *err)
{
    program_forget(w);
    windows_plan(w->coordinator,
                 (struct plan_input){.kind = PLAN_FORGET, .rank = w->rank});
    return set_limit(w, max_batch, err);
}

int
lockstep_load(struct coordinator *co, struct err *err)
{
    struct run_lockstep *l =
        mem_alloc(1, sizeof *l + co->n_slots * sizeof *l->slot);

    if (!l)
        return err_nomem(err);
    co->lockstep = l;
    l->avoided = co->c.found.avoided;
    l->has_failed_cut = co->c.found.has_failed_cut;
    EACH_SLOT (w, co)
        w->lockstep = &l->slot[w->rank];
    return program_load(co, err);
}

int
lockstep_open(struct coordinator *co, struct err *err)
{
    if (co->c.job->workers > WIRE_MAX_MEMBERS)
        return err_set(err, ERR_CONFIG,
                       "%u workers, but at most %d can share a mini-batch",
                       co->c.job->workers, WIRE_MAX_MEMBERS);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        uint32_t of_host;

        if (max_batch_get(&co->c.job->program.host_max_batch, i, &of_host,
                          err) != 0 ||
            set_limit(&co->slot[i], of_host, err) != 0)
            return -1;
    }
    return program_reserve_params(co, err);
}

void
lockstep_release_slot(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;

    lockstep_clear_slot(w);
    mem_free(s->present);
    s->present = NULL;
}

void
lockstep_release(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;

    if (!l)
        return;
    EACH_SLOT (w, co)
        lockstep_release_slot(w);
    notes_unref(l->last_step.note);
    blobs_release(co);
    gain_meter_release(&l->gain.meter);
    lockstep_close_sum(co);
    routes_release(co);
    shm_release(&l->shared);
    mem_free(l);
    program_close(co);
}

static int
check_limits(const struct coordinator *co, struct err *err)
{
    const struct program_model *m = &co->c.job->program.model;

    for (uint32_t i = 0; i < co->c.job->workers; i++) {
        uint32_t most = co->slot[i].lockstep->rank.most;

        if (most > 0 && most < m->least)
            return err_set(err, ERR_CONFIG,
                           "the limit of worker %u (max_batch) is %u, but the "
                           "model needs at least %u samples in a share",
                           i, most, m->least);
    }
    return lockstep_check_room(co, m->batch, err);
}

/* The store has no values to begin with, even in a resumed run:
 * the last checkpoint of a run needs the state of its lead. */
bool
lockstep_delays_start(struct coordinator *co)
{
    struct err err = ERR_INIT;

    co->model->has_params = false;
    if (check_limits(co, &err) == 0)
        return co->placement->save && !lockstep_prepare_recovery(co);
    coordinator_fail(co, &err);
    return true;
}

void
lockstep_describe_start(const struct coordinator *co, struct events *e)
{
    program_describe_start(co, e);
    events_int(e, "lockstep", 1);
}

/* After a lack of memory another process gets a smaller share. */
bool
lockstep_is_proven(const struct coordinator *co)
{
    return co->lockstep->has_lacked_memory || program_is_proven(co);
}

/* A program that is no member waits, or skips epochs, for as long as it takes.
 */
void
lockstep_check_joined(struct worker_slot *w, int64_t now_ns)
{
    if (!w->program->has_trained)
        program_check_joined(w, now_ns);
}

void
lockstep_forget(struct worker_slot *w)
{
    lockstep_on_gone(w);
    blobs_forget(w);
    w->lockstep->held = (struct slot_state_held){0};
    w->lockstep->rank.may_lead_late = false;
    program_forget(w);
}

void
lockstep_describe_order(const struct worker_slot *w, struct events *e)
{
    events_uint(e, "steps", w->lockstep->sync.steps);
}

int
lockstep_accept_push(struct worker_slot *w, struct err *err)
{
    (void)err;
    w->order.samples = w->push_msg.samples;
    return 0;
}

static void
add_findings(const struct coordinator *co, struct coordinator_findings *to)
{
    to->avoided = co->lockstep->avoided;
    to->has_failed_cut = co->lockstep->has_failed_cut;
}

static void
close_engine(struct coordinator *co)
{
    windows_reset(co);
    blobs_close(co);
}

const struct engine_ops lockstep_engine = {
    LOCKSTEP_COMMON_OPS,
    .open = lockstep_open,
    .allows_start = lateness_allows_start,
    .close = close_engine,
    .on_ending = lockstep_on_ending,
    .let_finish = lockstep_let_finish,
    .add_need = lockstep_add_need,
    .add_findings = add_findings,
    .frames = lockstep_frames,
    .is_idle_until_ready = true,
    .check_finishing = program_check_finishing,
    .on_added = on_added,
    .is_resting = lockstep_is_resting,
    .delays_removal = lockstep_delays_removal,
    .get_rejoin_limit = lockstep_get_rejoin_limit,
    .on_exit = program_on_exit,
};
