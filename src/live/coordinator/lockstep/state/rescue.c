/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the workers on other hosts what they need besides their state to write
 * a checkpoint without the coordinator (checkpoint/rescue.h). */
#include "core/checkpoint/rescue.h"
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* The statistics in a worker's record may be so old. */
#define STALE_NS (2 * NS_PER_S)

/* A joiner does not trust the coordinator, so it takes no files from it. */
static bool
may_rescue(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return co->c.rescue && w->conn && !w->seat &&
           !co->c.starter->is_here(co->c.starter_ctx, w->rank) &&
           !coordinator_is_past_first_training(co);
}

/* Returns a hash that changes with what the verdict says.  These two counts may
 * grow in each step, and then matter only if they were zero. */
static uint64_t
hash_verdict(const struct coordinator *co)
{
    struct verdict v = coordinator_get_verdict(co);
    uint64_t hash;

    v.steps.cut = v.steps.cut > 0;
    v.steps.watched = v.steps.watched > 0;
    hash = wire_hash(&v.steps, sizeof v.steps) + 2 * (uint64_t)v.kind +
           v.is_beyond_check;
    for (unsigned i = 0; i < v.n_reasons; i++)
        hash ^= wire_hash(v.reason[i], strlen(v.reason[i]));
    return hash;
}

static int
send_record(const struct worker_slot *w, bool has_files, struct err *err)
{
    const struct coordinator *co = w->coordinator;
    const struct trained_model *m = co->model;
    struct buf body = BUF_INIT(frame_get_max_body(MSG_RESCUE));
    struct checkpoint_state st;
    struct snapshot *s;
    int r = -1;

    trained_model_get_sums(m, &st);
    s = snapshot_new(m->c.job, m->ledger.store, m->ledger.assign, &st, err);
    if (s)
        r = rescue_put_record(&body, has_files ? co->c.run : NULL, co->c.rescue,
                              s, err);
    if (r == 0)
        conn_send_or_close(w->conn, MSG_RESCUE, &body);
    snapshot_free(s);
    buf_release(&body);
    return r;
}

static void
tell_of_folder(struct coordinator *co)
{
    if (co->lockstep->state.has_told_rescue)
        return;
    co->lockstep->state.has_told_rescue = true;
    log_line(co->c.log, LOG_NOTE, "checkpoint",
             "if this machine is lost, each host leaves a checkpoint for "
             "--resume in " RESCUE_HOME "/%s",
             co->c.rescue);
}

void
rescue_inform(struct worker_slot *w)
{
    struct slot_rescue *told = &w->lockstep->blobs.rescue;
    int64_t now_ns = w->coordinator->clock.now_ns;
    struct err err = ERR_INIT;
    uint64_t verdict;

    if (!may_rescue(w) || told->has_failed ||
        (!told->has_files && w->lockstep->call.kind != EBSP_COLLECT_STEP))
        return;
    verdict = hash_verdict(w->coordinator);
    if (told->has_files && told->verdict == verdict &&
        now_ns - told->sent_ns < STALE_NS)
        return;
    if (send_record(w, !told->has_files, &err) == 0) {
        *told = (struct slot_rescue){
            .has_files = true, .verdict = verdict, .sent_ns = now_ns};
        tell_of_folder(w->coordinator);
    } else if (!told->has_files) {
        told->has_failed = true;
        log_warn(w->coordinator->c.log, "checkpoint",
                 "worker %u (%s) cannot leave a checkpoint if this machine is "
                 "lost: %s",
                 w->rank, w->host, err.text);
    }
}
