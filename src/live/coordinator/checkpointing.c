/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints of a live run: taking one, and handling the result. */
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

/* ---- the sums that a checkpoint holds ------------------------------------ */

static uint64_t
larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

double
coordinator_get_earlier_seconds(const struct coordinator *co)
{
    double most = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        most = fmax(most, co->model[m].before.wall_seconds);
    return most;
}

/* The newest checkpoint of any model has the sums of earlier sessions. */
static const struct checkpoint_state *
get_earlier_sums(const struct coordinator *co)
{
    const struct checkpoint_state *newest = &co->model->before;

    for (uint32_t m = 1; m < co->n_models; m++)
        if (co->model[m].before.pushes >= newest->pushes)
            newest = &co->model[m].before;
    return newest;
}

void
coordinator_get_sums(const struct coordinator *co, struct checkpoint_state *st)
{
    const uint64_t *bins = policy_host_get_histogram(co->host);
    struct policy_host_stats hs;
    struct err last;

    *st = *get_earlier_sums(co);
    policy_host_get_stats(co->host, &hs);
    st->wall_seconds = coordinator_get_earlier_seconds(co) +
                       training_state_get_seconds(&co->state);
    st->pushes += hs.pushes;
    st->dropped += hs.dropped;
    st->applied += hs.applied;
    st->sum_staleness += hs.sum_staleness;
    st->max_staleness = larger(st->max_staleness, hs.max_staleness);
    st->max_gap = larger(st->max_gap, hs.max_gap);
    st->failed_checkpoints = coordinator_get_failed_checkpoints(co, &last);
    for (int i = 0; i < POLICY_HOST_HISTOGRAM; i++)
        st->histogram[i] += bins[i];
    CALL_OPTIONAL(co->placement->add_sums, co, st);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        st->bytes_pushed +=
            w->sums.bytes_pushed + (w->conn ? conn_get_received(w->conn) : 0);
        st->bytes_pulled += w->sums.bytes_pulled +
                            (w->conn ? conn_get_sent(w->conn) : 0) -
                            w->sums.bytes_probed;
    }
}

void
trained_model_get_sums(const struct trained_model *m,
                       struct checkpoint_state *st)
{
    coordinator_get_sums(m->coordinator, st);
    st->data_hash = m->before.data_hash;
    st->wall_seconds =
        m->before.wall_seconds + training_state_get_seconds(m->state);
    st->failed_checkpoints = m->before.failed_checkpoints + m->saved.n_failed;
    st->best_accuracy = m->eval.best_accuracy;
    st->patience = m->kept.patience;
    st->samples = m->ledger.samples;
    st->steps = m->ledger.steps;
}

/* ---- one model ----------------------------------------------------------- */

void
trained_model_save_checkpoint(struct trained_model *m, bool final)
{
    struct err err = ERR_INIT;
    struct checkpoint_state st;
    struct snapshot *snap;

    if (ASK_OPTIONAL(m->coordinator->placement->defer, m->coordinator,
                     REQUEST_CHECKPOINT, NULL))
        return;
    events_begin(m->c.events, clock_now_ns(), "snapshot");
    events_str(m->c.events, "of", "checkpoint");
    events_uint(m->c.events, "version", store_get_version(m->ledger.store));
    events_end(m->c.events);
    events_flush(m->c.events); /* stored before the checkpoint */
    trained_model_get_sums(m, &st);
    st.is_revised = m->is_recalibrated;
    snap = snapshot_new(m->c.job, m->ledger.store, m->ledger.assign, &st, &err);
    if (snap && m->coordinator->placement->save(m, snap, final, &err) == 0)
        return;
    snapshot_free(snap);
    err_wrap(&err, "checkpoint");
    if (final)
        m->c.handlers->fail(m, &err);
    else
        log_warn(m->c.log, "checkpoint", "%s; training continues", err.text);
}

static void
saved(struct trained_model *m, const struct checkpoint_writer_result *r)
{
    char *path = mem_strdup(r->path);

    if (path) {
        mem_free(m->saved.path);
        m->saved.path = path;
        m->saved.version = r->version;
    }
    log_info(m->c.log, "checkpoint", "%s took=%.3fs", r->path,
             (double)r->cost_ns / (double)NS_PER_S);
    events_begin(m->c.events, clock_now_ns(), "checkpoint");
    events_uint(m->c.events, "version", r->version);
    events_str(m->c.events, "path", r->path);
    events_seconds(m->c.events, "took", r->cost_ns);
    events_end(m->c.events);
}

/* Earlier checkpoints are still whole.  Warns once for consecutive failures;
 * fails the run when it is the last checkpoint, which is not tried again. */
static void
not_saved(struct trained_model *m, const struct checkpoint_writer_result *r)
{
    uint64_t n_free = 0;
    char room[32], wait[32];

    m->saved.n_failed++;
    m->coordinator->checkpoint_error = r->err;
    (void)fs_space(m->c.dir, &n_free, NULL);
    str_bytes(room, (double)n_free);
    str_duration(wait, (double)r->retry_ns / (double)NS_PER_S);
    events_begin(m->c.events, clock_now_ns(), "checkpoint_failed");
    events_uint(m->c.events, "version", r->version);
    events_str(m->c.events, "text", r->err.text);
    events_uint(m->c.events, "free", n_free);
    events_seconds(m->c.events, "retry", r->retry_ns);
    events_end(m->c.events);
    if (!r->final)
        log_line(m->c.log, r->failures == 1 ? LOG_WARN : LOG_INFO, "checkpoint",
                 "%s; %s free; training continues, next try in %s", r->err.text,
                 room, wait);
    else if (r->last_path)
        trained_model_failf(m, r->err.code,
                            "%s; %s free; the newest whole checkpoint is %s",
                            r->err.text, room, r->last_path);
    else
        trained_model_failf(m, r->err.code,
                            "%s; %s free; there is no whole checkpoint",
                            r->err.text, room);
}

static void
on_result(void *ctx, const struct checkpoint_writer_result *r)
{
    struct trained_model *m = ctx;

    if (r->err.code == ERR_OK)
        saved(m, r);
    else
        not_saved(m, r);
    m->c.handlers->on_news(m);
    m->c.handlers->check_over(m);
    /* The loop may run only for this result. */
    if (coordinator_is_over(m->coordinator))
        uv_stop(m->coordinator->loop);
}

static void
on_due(void *ctx)
{
    struct trained_model *m = ctx;

    if (m->state->phase == COORDINATOR_TRAINING)
        trained_model_save_checkpoint(m, false);
}

const struct checkpoint_writer_handlers trained_model_writer_handlers = {
    .on_result = on_result, .on_due = on_due};

/* ---- all models ---------------------------------------------------------- */

/* A model that has ended has its last checkpoint already. */
void
coordinator_save_checkpoints(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        if (co->model[m].state->phase == COORDINATOR_TRAINING)
            trained_model_save_checkpoint(&co->model[m], false);
}

const char *
coordinator_get_checkpoint(const struct coordinator *co)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        if (!co->model[m].saved.path)
            return NULL;
    return co->models_dir ? co->models_dir : co->model->saved.path;
}

bool
coordinator_has_saved(const struct coordinator *co, uint64_t version)
{
    uint64_t n_saved = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        n_saved += co->model[m].saved.version;
    return coordinator_get_checkpoint(co) && n_saved >= version;
}
