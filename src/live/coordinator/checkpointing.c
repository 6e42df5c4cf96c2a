/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints of a live run: when one is due by the clock, taking one, and
 * handling the result. */
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/checkpoint/trainings.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/waits/waits.h"

#include <math.h>

/* The log names a checkpoint that is so long overdue. */
#define LATE_NS clock_limit(300 * NS_PER_S)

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

        st->bytes_pushed += w->sums.bytes_pushed - w->sums.bytes_echoed +
                            (w->conn ? conn_get_received(w->conn) : 0);
        st->bytes_pulled += w->sums.bytes_pulled +
                            (w->conn ? conn_get_sent(w->conn) : 0) -
                            w->sums.bytes_probed;
    }
}

void
coordinator_doubt(struct coordinator *co, const char *reason)
{
    verdict_add(&co->verdict, VERDICT_UNCHECKED, reason);
    co->verdict.is_beyond_check = true;
}

struct verdict
coordinator_get_verdict(const struct coordinator *co)
{
    const struct verdict *before = &co->model->before.verdict;
    struct verdict v = co->verdict;

    v.is_ddp = co->c.job->program.is_ddp;
    verdict_merge(&v, before);
    if (co->c.resume && v.kind != VERDICT_NONE && before->kind == VERDICT_NONE)
        verdict_add(&v, VERDICT_UNCHECKED,
                    "the run was resumed, and knows only its steps since then");
    return v;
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
    st->peak = m->eval.peak;
    st->patience = m->kept.patience;
    st->verdict = coordinator_get_verdict(m->coordinator);
    *st->notice = '\0';
    CALL_OPTIONAL(m->coordinator->engine->save_notice, m->coordinator,
                  st->notice, sizeof st->notice);
    st->samples = m->ledger.samples;
    st->steps = m->ledger.steps;
    st->earlier_trainings = m->earlier_trainings;
    st->cancels_weights = m->ledger.scaling.cancels;
}

/* ---- one model ----------------------------------------------------------- */

uint64_t
trained_model_count_unsaved(const struct trained_model *m)
{
    uint64_t now = ledger_get_samples(&m->ledger);
    uint64_t saved = larger(m->saved.whole.samples, m->samples_before);

    return now > saved ? now - saved : 0;
}

double
trained_model_get_unsaved_seconds(const struct trained_model *m)
{
    return training_state_get_seconds(m->state) - m->saved.whole.seconds;
}

const char *
trained_model_describe_unsaved(const struct trained_model *m, char *to,
                               size_t cap)
{
    const char *path = m->saved.path ? m->saved.path : m->c.resume;
    char time[32];

    str_printf(to, cap, "%llu samples (%s of training) since %s",
               (unsigned long long)trained_model_count_unsaved(m),
               str_duration(time, trained_model_get_unsaved_seconds(m)),
               path ? path : "the start of the run");
    return to;
}

/* The cost is the time for which the training has stood still.  A thread writes
 * the files meanwhile, so that does not count. */
static void
note_snapshot(struct trained_model *m, bool is_timed, int64_t began_ns)
{
    double now = training_state_get_seconds(m->state);
    int64_t cost_ns = m->saved.prepared_ns + clock_now_ns() - began_ns;

    m->saved.pending = SAVE_NOT_ASKED;
    m->saved.prepared_ns = 0;
    m->saved.is_late = false;
    m->saved.taken.version = store_get_version(m->ledger.store);
    m->saved.taken.samples = ledger_get_samples(&m->ledger);
    m->saved.taken.seconds = now;
    m->saved.taken.is_timed = is_timed;
    checkpoint_timer_note(&m->saved.clock, now,
                          (double)cost_ns / (double)NS_PER_S);
}

static void
take_snapshot(struct trained_model *m, bool final, bool is_timed)
{
    int64_t began_ns = clock_now_ns();
    struct err err = ERR_INIT;
    struct checkpoint_state st;
    struct snapshot *snap;
    bool is_taken;

    events_begin(m->c.events, clock_now_ns(), "snapshot");
    events_str(m->c.events, "of", "checkpoint");
    events_uint(m->c.events, "version", store_get_version(m->ledger.store));
    events_end(m->c.events);
    events_flush(m->c.events); /* stored before the checkpoint */
    trained_model_get_sums(m, &st);
    st.is_revised = m->is_recalibrated;
    st.is_ended = m->has_ended_training;
    st.is_timed = is_timed && !st.is_ended;
    snap = snapshot_new(m->c.job, m->ledger.store, m->ledger.assign, &st, &err);
    is_taken =
        snap && m->coordinator->placement->save(m, snap, final, &err) == 0;
    note_snapshot(m, is_timed, began_ns);
    if (is_taken)
        return;
    snapshot_free(snap);
    err_wrap(&err, "checkpoint");
    if (final)
        m->c.handlers->fail(m, &err);
    else
        log_warn(m->c.log, "checkpoint", "%s; training continues", err.text);
}

static bool
is_put_off(const struct trained_model *m)
{
    return ASK_OPTIONAL(m->coordinator->placement->defer, m->coordinator,
                        REQUEST_CHECKPOINT, NULL);
}

/* A placement that has put off a checkpoint calls this again, also for a timed
 * one. */
void
trained_model_save_checkpoint(struct trained_model *m, bool final)
{
    if (is_put_off(m))
        m->saved.pending = SAVE_ASKED;
    else
        take_snapshot(m, final, !final && m->saved.pending == SAVE_TIMED);
}

void
trained_model_skip_checkpoint(struct trained_model *m, const char *why)
{
    struct err *last = &m->coordinator->checkpoint_error;

    m->saved.pending = SAVE_NOT_ASKED;
    m->saved.n_failed++;
    m->saved.clock.last = training_state_get_seconds(m->state);
    err_clear(last);
    err_set(last, ERR_FAIL, "%s", why);
}

void
trained_model_note_travel(struct trained_model *m)
{
    m->saved.earlier = m->saved.taken;
    m->saved.is_travelling = true;
}

void
trained_model_end_travel(struct trained_model *m, bool has_arrived)
{
    m->saved.is_travelling = false;
    if (!has_arrived)
        m->saved.taken = m->saved.earlier;
}

void
trained_model_note_rollback(struct trained_model *m)
{
    m->saved.whole.seconds = training_state_get_seconds(m->state);
    m->saved.clock.last = m->saved.whole.seconds;
}

void
trained_model_save_timed(struct trained_model *m)
{
    if (m->saved.pending != SAVE_NOT_ASKED)
        return;
    if (is_put_off(m))
        m->saved.pending = SAVE_TIMED;
    else
        take_snapshot(m, false, true);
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
    if (m->earlier_trainings > 0 && !checkpoint_trainings_are_kept(m->c.dir))
        m->lacks_ended_training = true;
    if (r->version == m->saved.taken.version)
        m->saved.whole = m->saved.taken;
    else if (r->version == m->saved.earlier.version)
        m->saved.whole = m->saved.earlier;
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

    waits_end_own(m->coordinator);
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

    if (m->state->phase != COORDINATOR_TRAINING)
        return;
    if (m->saved.taken.is_timed)
        trained_model_save_timed(m);
    else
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

static void
tell_of_cost(struct trained_model *m)
{
    struct checkpoint_timer *t = &m->saved.clock;
    char cost[32], interval[32], wanted[32];

    if (checkpoint_timer_take_news(t))
        log_warn(m->c.log, "checkpoint",
                 "a checkpoint holds up the training for %s, so one is taken "
                 "every %s and not every %s, which keeps their cost at 2%%",
                 str_duration(cost, checkpoint_timer_get_cost(t)),
                 str_duration(interval, checkpoint_timer_get_interval(t)),
                 str_duration(wanted, t->wanted));
}

/* A worker keeps its local steps to itself until its round ends. */
static bool
has_long_round(const struct trained_model *m)
{
    const struct coordinator *co = m->coordinator;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++)
        if (w->conn && w->model == m && slot_owes_answer(w) &&
            w->order.contribution != EBSP_PUSH_GRADIENT && w->order.n > 1 &&
            clock_now_ns() - w->ordered_ns > LATE_NS)
            return true;
    return false;
}

static void
tell_if_late(struct trained_model *m, double now)
{
    double late = (double)LATE_NS / (double)NS_PER_S;
    bool is_asked = m->saved.pending != SAVE_NOT_ASKED;
    char unsaved[WIRE_TEXT_CAP];

    if (m->saved.is_late || m->saved.is_travelling ||
        !checkpoint_timer_is_due(&m->saved.clock, now - late))
        return;
    m->saved.is_late = is_asked || has_long_round(m);
    if (is_asked)
        log_warn(m->c.log, "checkpoint",
                 "a checkpoint is overdue, because the workers have not come "
                 "to the end of a step: %s are not saved",
                 trained_model_describe_unsaved(m, unsaved, sizeof unsaved));
    else if (m->saved.is_late)
        log_warn(m->c.log, "checkpoint",
                 "a checkpoint is overdue, because a round of local steps has "
                 "not ended: with fewer steps in a round a failure loses less");
}

/* After a failure the writer asks for the next checkpoint itself. */
static bool
may_save_timed(const struct trained_model *m)
{
    return trained_model_count_unsaved(m) > 0 && !m->saved.is_travelling &&
           !checkpoint_writer_is_busy(m->writer) &&
           !checkpoint_writer_is_holding_off(m->writer);
}

void
trained_model_save_early(struct trained_model *m)
{
    double now = training_state_get_seconds(m->state);

    if (checkpoint_timer_allows_early(&m->saved.clock, now) &&
        may_save_timed(m))
        trained_model_save_timed(m);
}

void
coordinator_save_timed(struct coordinator *co)
{
    if (!co->placement->save)
        return;
    for (struct trained_model *m = co->model; m < co->model + co->n_models;
         m++) {
        double now = training_state_get_seconds(m->state);

        if (m->state->phase != COORDINATOR_TRAINING)
            continue;
        tell_of_cost(m);
        tell_if_late(m, now);
        if (checkpoint_timer_is_due(&m->saved.clock, now) && may_save_timed(m))
            trained_model_save_timed(m);
    }
}

/* Nothing tells how long the disk will take to confirm what was written. */
void
coordinator_show_writing(const struct coordinator *co)
{
    for (uint32_t m = 0; m < co->n_models; m++) {
        const struct checkpoint_writer *k = co->model[m].writer;
        const struct checkpoint_progress *p =
            checkpoint_writer_get_place(k)->progress;
        uint64_t done = p->done, total = p->total;

        if (!checkpoint_writer_is_busy(k) || total == 0)
            continue;
        if (done < total)
            waits_note_own(co, "the checkpoint is being written", done, total);
        else
            waits_note_own(co, "the checkpoint waits for the disk", done, 0);
    }
}

void
coordinator_tell_of_unsaved(const struct coordinator *co)
{
    char unsaved[WIRE_TEXT_CAP];

    if (!co->placement->save)
        return;
    for (const struct trained_model *m = co->model;
         m < co->model + co->n_models; m++)
        if (trained_model_count_unsaved(m) > 0)
            log_warn(
                m->c.log, "checkpoint", "the run ends at once: %s are lost",
                trained_model_describe_unsaved(m, unsaved, sizeof unsaved));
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
