/* SPDX-License-Identifier: Apache-2.0 */
/* The engine and the placement of a script for torchrun (ebsp run --ddp).  Its
 * ranks run in lockstep, and most entries are those of lockstep/.  But PyTorch
 * carries the gradients and the script keeps its own checkpoints, so no call
 * has tensors, and no worker can enter a run that has begun. */
#include "live/coordinator/central/central.h"
#include "live/coordinator/lockstep/lockstep.h"

/* A process group needs all of its ranks. */
static int
open_engine(struct coordinator *co, struct err *err)
{
    co->c.job->faults.min_workers = co->c.job->workers;
    co->lockstep->keeps_members = true;
    return lockstep_open(co, err);
}

/* A process group cannot take a new rank, so all ranks start again.  They count
 * their restarts together, and find each other by their common life. */
static void
restart_others(struct worker_slot *lost)
{
    struct coordinator *co = lost->coordinator;

    for (struct worker_slot *w = co->slot; w < co->slot + co->c.job->workers;
         w++) {
        w->tries = lost->tries;
        if (w->start_at_ns) /* it has yet to be started */
            w->life = lost->life;
        else
            coordinator_worker_restart(co, w, "all ranks start again");
    }
}

/* The other ranks wait for it inside PyTorch, where they would soon count as
 * stuck. */
static bool
gives_up_silent(const struct worker_slot *w)
{
    (void)w;
    return true;
}

/* While a host is tried, the other ranks could only wait for it. */
static bool
awaits_other_host(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (outage_is_away(&w->outage))
        return false;
    for (uint32_t i = 0; i < co->c.job->workers; i++)
        if (outage_is_away(&co->slot[i].outage))
            return true;
    return false;
}

/* Each rank ends when its script does, and the run ends with the last one. */
static int
on_bye(struct worker_slot *w, const struct frame_head *h, const void *body,
       struct err *err)
{
    if (slot_read_bye(w, h, body, err) != 0)
        return -1;
    lockstep_forget(w);
    coordinator_leave_policy(w->coordinator, w, "its program has ended");
    coordinator_worker_left(w->coordinator, w);
    coordinator_settle(w->coordinator);
    return 0;
}

static const struct slot_frame frames[] = {
    {MSG_COLLECT, lockstep_may_call, lockstep_place_note, lockstep_on_collect},
    {MSG_JOURNAL, program_may_use_journal, NULL, program_on_journal},
    {MSG_REPORT, program_is_accepted, NULL, lockstep_on_report},
    {MSG_SCRIPT, program_is_joined, NULL, program_on_script},
    {MSG_MODEL, program_is_joined, NULL, lockstep_on_model},
    {MSG_READY, program_may_be_ready, NULL, program_on_ready},
    {MSG_BYE, program_may_say_bye, NULL, on_bye},
    {0},
};

static void
on_start(struct coordinator *co)
{
    const struct job *j = co->c.job;

    if (j->checkpoint_minutes > 0 || j->checkpoint_every > 0)
        log_line(co->c.log, LOG_NOTE, "checkpoint",
                 "with --ddp ebsp can take no checkpoint: after a failure, the "
                 "script goes on from what it has saved itself");
}

const struct engine_ops ddp_engine = {
    LOCKSTEP_COMMON_OPS,
    .open = open_engine,
    .on_start = on_start,
    .on_ending = lockstep_conclude,
    .frames = frames,
    .on_replace = restart_others,
    .gives_up_silent = gives_up_silent,
    .delays_replacement = awaits_other_host,
};

/* ---- the placement ------------------------------------------------------- */

static bool
have_all_asked(const struct coordinator *co)
{
    for (uint32_t i = 0; i < co->c.job->workers; i++)
        if (!co->slot[i].lockstep->has_called)
            return false;
    return true;
}

/* After a restart the ranks enter together, as they do at the start. */
static void
advance(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct result entry = {.has_members = true};
    uint32_t n = co->c.job->workers;

    if (l->is_advancing || co->state.phase != COORDINATOR_TRAINING)
        return;
    if (lockstep_count_members(co) > 0) {
        lockstep_advance(co);
    } else if (have_all_asked(co)) {
        l->is_advancing = true;
        for (uint32_t i = 0; i < n; i++)
            lockstep_admit(&co->slot[i]);
        for (uint32_t i = 0; i < n; i++) {
            lockstep_send(&co->slot[i], &entry);
            lockstep_end_call(&co->slot[i]);
        }
        l->is_advancing = false;
    }
}

/* There is no model here, so a checkpoint is put off for ever. */
static bool
defer(struct coordinator *co, enum snapshot_request what, const char *why)
{
    (void)co, (void)why;
    return what != REQUEST_STOP;
}

const struct placement_ops ddp_placement = {
    .open = central_open,
    .advance = advance,
    .start_due = central_start_due,

    .prepare = slot_prepare,
    .on_ready = lockstep_on_ready,

    .is_bypassed = true,

    .defer = defer,
};
