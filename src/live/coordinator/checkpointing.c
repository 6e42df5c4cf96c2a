/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints of a live run: taking one, and handling the result. */
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <string.h>

static uint64_t
larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void
coordinator_get_sums(const struct coordinator *co, struct checkpoint_state *st)
{
    const uint64_t *bins = policy_host_get_histogram(co->host);
    int64_t end_ns = co->clock.end_ns ? co->clock.end_ns : clock_now_ns();
    struct policy_host_stats hs;

    *st = co->before;
    policy_host_get_stats(co->host, &hs);
    if (co->clock.start_ns)
        st->wall_seconds +=
            (double)(end_ns - co->clock.start_ns) / (double)NS_PER_S;
    st->pushes += hs.pushes;
    st->dropped += hs.dropped;
    st->applied += hs.applied;
    st->sum_staleness += hs.sum_staleness;
    st->max_staleness = larger(st->max_staleness, hs.max_staleness);
    st->max_gap = larger(st->max_gap, hs.max_gap);
    st->failed_checkpoints += co->saved.n_failed;
    st->best_accuracy = co->eval.best_accuracy;
    st->patience = co->kept.patience;
    st->samples = co->ledger.samples;
    st->steps = co->ledger.steps;
    for (int i = 0; i < POLICY_HOST_HISTOGRAM; i++)
        st->histogram[i] += bins[i];
    CALL_OPTIONAL(co->placement->add_sums, co, st);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        st->bytes_pushed +=
            w->sums.bytes_pushed + (w->conn ? conn_get_received(w->conn) : 0);
        st->bytes_pulled +=
            w->sums.bytes_pulled + (w->conn ? conn_get_sent(w->conn) : 0);
    }
}

void
coordinator_save_checkpoint(struct coordinator *co, bool final)
{
    struct err err = ERR_INIT;
    struct checkpoint_state st;
    struct snapshot *snap;

    if (ASK_OPTIONAL(co->placement->defer, co, REQUEST_CHECKPOINT, NULL))
        return;
    events_begin(co->c.events, clock_now_ns(), "snapshot");
    events_str(co->c.events, "of", "checkpoint");
    events_uint(co->c.events, "version", store_get_version(co->ledger.store));
    events_end(co->c.events);
    events_flush(co->c.events); /* stored before the checkpoint */
    coordinator_get_sums(co, &st);
    st.is_revised = co->is_recalibrated;
    snap =
        snapshot_new(co->c.job, co->ledger.store, co->ledger.assign, &st, &err);
    if (snap && co->placement->save(co, snap, final, &err) == 0)
        return;
    snapshot_free(snap);
    err_wrap(&err, "checkpoint");
    if (final)
        coordinator_fail(co, &err);
    else
        log_warn(co->c.log, "checkpoint", "%s; training continues", err.text);
}

static void
saved(struct coordinator *co, const struct checkpoint_writer_result *r)
{
    char *path = mem_strdup(r->path);

    if (path) {
        mem_free(co->saved.path);
        co->saved.path = path;
        co->saved.version = r->version;
    }
    log_info(co->c.log, "checkpoint", "%s took=%.3fs", r->path,
             (double)r->cost_ns / (double)NS_PER_S);
    events_begin(co->c.events, clock_now_ns(), "checkpoint");
    events_uint(co->c.events, "version", r->version);
    events_str(co->c.events, "path", r->path);
    events_seconds(co->c.events, "took", r->cost_ns);
    events_end(co->c.events);
}

/* Earlier checkpoints are still whole.  Warns once for consecutive failures;
 * fails the run when it is the last checkpoint, which is not tried again. */
static void
not_saved(struct coordinator *co, const struct checkpoint_writer_result *r)
{
    uint64_t n_free = 0;
    char room[32], wait[32];

    co->saved.n_failed++;
    co->saved.error = r->err;
    (void)fs_space(co->c.run, &n_free, NULL);
    str_bytes(room, (double)n_free);
    str_duration(wait, (double)r->retry_ns / (double)NS_PER_S);
    events_begin(co->c.events, clock_now_ns(), "checkpoint_failed");
    events_uint(co->c.events, "version", r->version);
    events_str(co->c.events, "text", r->err.text);
    events_uint(co->c.events, "free", n_free);
    events_seconds(co->c.events, "retry", r->retry_ns);
    events_end(co->c.events);
    if (!r->final)
        log_line(co->c.log, r->failures == 1 ? LOG_WARN : LOG_INFO,
                 "checkpoint",
                 "%s; %s free; training continues, next try in %s", r->err.text,
                 room, wait);
    else if (r->last_path)
        coordinator_failf(co, r->err.code,
                          "%s; %s free; the newest whole checkpoint is %s",
                          r->err.text, room, r->last_path);
    else
        coordinator_failf(co, r->err.code,
                          "%s; %s free; there is no whole checkpoint",
                          r->err.text, room);
}

static void
on_result(void *ctx, const struct checkpoint_writer_result *r)
{
    struct coordinator *co = ctx;

    if (r->err.code == ERR_OK)
        saved(co, r);
    else
        not_saved(co, r);
    coordinator_notify(co);
    coordinator_check_over(co);
    if (coordinator_is_over(co)) /* the loop may run only for this result */
        uv_stop(co->loop);
}

static void
on_due(void *ctx)
{
    struct coordinator *co = ctx;

    if (co->phase == COORDINATOR_TRAINING)
        coordinator_save_checkpoint(co, false);
}

const struct checkpoint_writer_handlers coordinator_writer_handlers = {
    .on_result = on_result, .on_due = on_due};
