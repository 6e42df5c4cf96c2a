/* SPDX-License-Identifier: Apache-2.0 */
/* Every wait has a deadline and a printed reason. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/os/test_hooks.h"
#include "base/os/ticker.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/scripted.h"
#include "live/coordinator/waits/waits.h"

#define STOP_LIMIT_NS (10 * NS_PER_S) /* for BYE, then for the exit */
#define EXIT_GRACE_NS (3 * NS_PER_S)  /* until a loss is explained */
#define BEAT_NS       NS_PER_S        /* between heartbeats to the workers */
#define LATE_NS       NS_PER_S /* between ticks: this process did not run */
/* After this time without an event, the log names the slow workers. */
#define QUIET_NS  clock_limit(10 * NS_PER_S)
#define MAX_NAMED 8 /* workers in one line of the log */
/* The start names a worker after so long: on its way from another machine, and
 * else. */
#define HOST_NS    clock_limit(TICKER_HOST_S *NS_PER_S)
#define LOADING_NS clock_limit(9 * NS_PER_S)

/* Logs the workers that the policy waits for.  Once stalls.c has named one,
 * that file repeats the warning, less and less often. */
static void
log_running(struct coordinator *co, int64_t now)
{
    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        if (!w->conn ||
            (policy_host_get_state(co->host, i) != POLICY_HOST_RUNNING &&
             !ASK_OPTIONAL(co->placement->is_mixing, w)))
            continue;
        log_line(co->c.log,
                 w->stall.named_ns > 0 ? LOG_INFO : co->engine->long_step_level,
                 "run",
                 "update %llu: waiting %.1f s for worker %u (%s), last push "
                 "%llu, heartbeat %.1f s ago",
                 (unsigned long long)coordinator_count_updates(co),
                 clock_seconds(now - co->clock.last_event_ns), i, w->host,
                 (unsigned long long)w->sums.iterations,
                 clock_seconds(now - conn_get_last_heard(w->conn)));
    }
}

static bool
is_late(const struct worker_slot *w, enum slot_state state, int64_t now)
{
    bool is_on_way = w->state == SLOT_EXPECTED && waits_is_remote(w);

    return w->state == state && !w->start_at_ns &&
           now - w->since_ns > (is_on_way ? HOST_NS : LOADING_NS);
}

/* Logs the workers that have connected but are not ready, all in one line.
 * Imports and data take their time, so the terminal shows it only once. */
static void
log_joined(struct coordinator *co, int64_t now)
{
    struct buf names = BUF_INIT(1 << 16);
    int64_t since_ns = now;
    uint32_t n = 0;
    char how[512];

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        if (!is_late(w, SLOT_JOINED, now))
            continue;
        if (++n <= MAX_NAMED)
            buf_addf(&names, "%s%u (%s)", n > 1 ? ", " : "", i, w->host);
        since_ns = w->since_ns < since_ns ? w->since_ns : since_ns;
    }
    if (n > MAX_NAMED)
        buf_addf(&names, " and %u more", n - MAX_NAMED);
    if (n > 0 && !names.bad) {
        bool is_known = co->clock.has_noted_start || co->c.is_second_start;

        co->clock.has_noted_start = true;
        co->engine->describe_joined(co, how, sizeof how);
        log_line(co->c.log, is_known ? LOG_INFO : LOG_NOTE, "run",
                 "waiting %.0f s for worker%s %s: %s",
                 clock_seconds(now - since_ns), n > 1 ? "s" : "", names.data,
                 how);
        co->clock.logged_ns = now;
    }
    buf_release(&names);
}

/* Logs the workers that the start of the run waits for. */
static void
log_starting(struct coordinator *co, int64_t now)
{
    char how[512];

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        if (!is_late(w, SLOT_EXPECTED, now) ||
            now - waits_get_supplied(co) < QUIET_NS)
            continue;
        if (w->seat)
            str_printf(how, sizeof how,
                       "(%s): it has not connected: does the path drop large "
                       "packets (MTU)",
                       w->host);
        else
            co->c.starter->describe(co->c.starter_ctx, i, how, sizeof how);
        log_warn(co->c.log, "run", "waiting %.0f s for worker %u %s",
                 clock_seconds(now - w->since_ns), i, how);
        co->clock.logged_ns = now;
    }
    log_joined(co, now);
}

/* ---- one worker ---------------------------------------------------------- */

int64_t
deadline_get_elapsed(const struct coordinator *co, int64_t since_ns,
                     int64_t now)
{
    return now -
           (since_ns > co->clock.excused_ns ? since_ns : co->clock.excused_ns);
}

bool
deadline_is_silent(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    const struct adaptive_timeout_bounds *b = &coordinator_faults(co)->silence;
    int64_t silence = test_lapse_scale(
        TEST_SILENT, w->pid,
        deadline_get_elapsed(co, conn_get_last_heard(w->conn), now));
    char limit[160], why[320];

    if (silence <= adaptive_timeout_limit_ns(&w->beats, b))
        return false;
    str_printf(why, sizeof why, "no sign of life for %.1f s (limit %s)",
               clock_seconds(silence),
               adaptive_timeout_text(&w->beats, b, limit, sizeof limit));
    coordinator_worker_cut(co, w, why);
    return true;
}

/* The worker sends heartbeats but reads nothing. */
static bool
is_not_reading(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    size_t queued = conn_get_queued(w->conn);
    uint64_t sent = conn_get_sent(w->conn);
    int64_t limit = coordinator_faults(co)->silence.most_ns, unread_ns;
    char why[160];

    if (queued == 0 || queued != w->queue.bytes || sent != w->queue.sent ||
        w->queue.moved_ns < co->clock.excused_ns)
        w->queue.moved_ns = now;
    w->queue.bytes = queued;
    w->queue.sent = sent;
    unread_ns = test_lapse_scale(TEST_STUCK, w->pid, now - w->queue.moved_ns);
    if (unread_ns <= limit)
        return false;
    str_printf(why, sizeof why,
               "it has read nothing for %.1f s, %zu bytes wait",
               clock_seconds(unread_ns), queued);
    coordinator_worker_cut(co, w, why);
    return true;
}

bool
deadline_is_stuck(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    const struct adaptive_timeout_bounds *b =
        &coordinator_faults(co)->iteration;
    int64_t since_ns =
        w->ordered_ns > w->waited_until_ns ? w->ordered_ns : w->waited_until_ns;
    int64_t limit_ns;
    char limit[160], why[320];

    if (since_ns < co->clock.steps_excused_ns)
        since_ns = co->clock.steps_excused_ns;
    if (!slot_owes_answer(w) || w->waited_until_ns > now ||
        co->clock.steps_excused_ns > now)
        return false;
    limit_ns = adaptive_timeout_limit_ns(&w->steps, b);
    waits_warn_of_excess(w, since_ns, limit_ns, "a step");
    if (test_lapse_scale(TEST_STUCK, w->pid,
                         waits_get_idle(w, since_ns, now)) <= limit_ns)
        return false;
    str_printf(why, sizeof why,
               "iteration %llu has taken %.1f s so far (limit %s)",
               (unsigned long long)w->order.iteration,
               clock_seconds(now - w->ordered_ns),
               adaptive_timeout_text(&w->steps, b, limit, sizeof limit));
    coordinator_worker_lost(co, w, ERR_WORKERS, why);
    return true;
}

void
deadline_check_ready(struct worker_slot *w, bool may_compute, int64_t now)
{
    struct coordinator *co = w->coordinator;
    int64_t limit = co->c.start_timeout_ms * (NS_PER_S / 1000), iteration;
    char why[120];

    if (may_compute) {
        iteration = adaptive_timeout_limit_ns(
            &w->steps, &coordinator_faults(co)->iteration);
        limit = iteration > limit ? iteration : limit;
    }
    if (waits_get_idle(w, w->since_ns, now) <= limit)
        return;
    str_printf(why, sizeof why, "it is not ready after %.0f s: %s",
               clock_seconds(now - w->since_ns),
               w->state != SLOT_JOINED ? "it has not connected"
               : w->steps.n > 0        ? "it still computes"
                                       : "it still reads job and data");
    coordinator_worker_lost(co, w, ERR_WORKERS, why);
}

/* A replacement waits until the policy has heard of the loss, because the
 * policy may use the push of the old process until then. */
static void
check_expected(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    if (!w->start_at_ns)
        deadline_check_ready(w, false, now);
    else if (now >= w->start_at_ns && !w->deferred.what && !w->is_vacant &&
             !ASK_OPTIONAL(co->engine->delays_replacement, w))
        coordinator_worker_start(co, w);
}

static void
check_cut(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    const struct faults *f = coordinator_faults(co);
    int64_t limit = f->rejoin_ns;

    if (f->on_loss == ON_LOSS_ABORT) /* its end may give a better reason */
        limit = clamp_ns(limit, EXIT_GRACE_NS);
    else if (co->engine->get_rejoin_limit)
        limit = co->engine->get_rejoin_limit(w, limit);
    if (deadline_get_elapsed(co, w->since_ns, now) > limit &&
        !silence_keep(w, now))
        coordinator_worker_lost(co, w, ERR_WORKERS, w->why);
}

/* Such a worker has nothing to finish, so an end gives it no further time. */
static bool
rests_in_silence(const struct worker_slot *w, int64_t now)
{
    const struct coordinator *co = w->coordinator;

    return ASK_OPTIONAL(co->engine->is_resting, w) && w->conn &&
           deadline_get_elapsed(co, conn_get_last_heard(w->conn), now) >
               adaptive_timeout_limit_ns(&w->beats,
                                         &coordinator_faults(co)->silence);
}

static void
check_stopping(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    if (deadline_get_elapsed(co, w->since_ns, now) <= STOP_LIMIT_NS &&
        !rests_in_silence(w, now))
        return;
    log_warn(co->c.log, "run", "worker %u did not say goodbye", w->rank);
    slot_kill(w);
    coordinator_worker_left(co, w);
}

/* Kills a process that does not end after BYE. */
static void
check_gone(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    if (!w->has_process ||
        deadline_get_elapsed(co, w->since_ns, now) <= STOP_LIMIT_NS)
        return;
    w->since_ns = now;
    slot_kill(w);
}

static void
check_worker(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    switch (w->state) {
    case SLOT_ABSENT:
        check_gone(co, w, now);
        break;
    case SLOT_EXPECTED:
        check_expected(co, w, now);
        break;
    case SLOT_JOINED:
        if (!w->conn ||
            (!deadline_is_silent(co, w, now) && !is_not_reading(co, w, now)))
            co->engine->check_joined(w, now);
        break;
    case SLOT_READY:
    case SLOT_IDLE:
        if (w->conn && !deadline_is_silent(co, w, now) &&
            !is_not_reading(co, w, now) &&
            !ASK_OPTIONAL(co->placement->is_overdue, w, now))
            (void)deadline_is_stuck(co, w, now);
        break;
    case SLOT_CUT:
    case SLOT_AWAY:
        if (w->silence.is_kept)
            silence_check(w, now);
        else
            check_cut(co, w, now);
        break;
    case SLOT_STOPPING:
        if (w->may_finish)
            co->engine->check_finishing(w, now);
        else
            check_stopping(co, w, now);
        break;
    }
}

/* In lockstep the loss of a worker may complete a step for the policy.  That
 * step is summed before the next worker is lost, or the samples of that one
 * would count without being in the sum. */
static void
check_and_settle(struct coordinator *co, struct worker_slot *w, int64_t now)
{
    bool was_ready = w->state == SLOT_READY;

    scripted_check_hold(w, now);
    waits_tick(w, now);
    check_worker(co, w, now);
    if (was_ready && w->state != SLOT_READY)
        coordinator_settle(co);
}

/* ---- all ----------------------------------------------------------------- */

/* Sends heartbeats, so that workers notice when the coordinator is gone. */
static void
send_heartbeats(struct coordinator *co, int64_t now)
{
    if (now - co->clock.beat_ns < BEAT_NS)
        return;
    co->clock.beat_ns = now;
    for (uint32_t i = 0; i < co->n_slots; i++) {
        /* This adds nothing to a stuck queue, which would look like progress
         * (is_not_reading). */
        if (co->slot[i].conn)
            conn_beat(co->slot[i].conn);
    }
}

static void
tick_training(struct coordinator *co, int64_t now)
{
    rate_meter_take(&co->rate, now, coordinator_count_samples(co));
    if (co->c.job->max_seconds > 0 &&
        coordinator_get_earlier_seconds(co) +
                clock_seconds(now - co->state.start_ns) >=
            co->c.job->max_seconds) {
        coordinator_begin_ending(co, "time is up");
        return;
    }
    coordinator_save_timed(co);
    if (now - co->clock.last_event_ns > QUIET_NS &&
        now - co->clock.logged_ns > QUIET_NS) {
        log_running(co, now);
        co->clock.logged_ns = now;
    }
}

void
coordinator_notice_sleep(struct coordinator *co, int64_t now)
{
    int64_t boot = clock_boot_ns();
    int64_t slept = boot - co->clock.tick_ns;

    if (slept <= LATE_NS)
        return;
    co->clock.excused_ns = now; /* unread frames may have arrived */
    co->clock.logged_ns = now;  /* no worker was slow */
    co->clock.tick_ns = boot;
    if (slept <= coordinator_faults(co)->silence.least_ns)
        return;
    co->clock.woke_ns = now;
    log_info(co->c.log, "run", "was stopped for %.1f s", clock_seconds(slept));
}

void
coordinator_on_tick(uv_timer_t *t)
{
    struct coordinator *co = t->data;
    int64_t now = clock_now_ns();

    coordinator_notice_sleep(co, now);
    co->clock.tick_ns = clock_boot_ns();
    if (co->clock.now_ns < now)
        co->clock.now_ns = now; /* time of the events of this tick */
    events_flush(co->c.events);
    coordinator_log_refused(co, now);
    send_heartbeats(co, now);
    coordinator_show_writing(co);
    CALL_OPTIONAL(co->placement->on_tick, co, now);
    link_meter_advance(co);
    if (link_meter_is_wanted(co) || co->engine->allows_start)
        coordinator_begin_if_complete(co);
    if (co->placement->servers)
        co->placement->servers->check(co, now);
    outage_check(co, now);
    for (uint32_t i = 0; i < co->n_slots && co->state.phase != COORDINATOR_OVER;
         i++)
        check_and_settle(co, &co->slot[i], now);
    if (co->state.phase == COORDINATOR_TRAINING)
        stalls_check(co, now);
    coordinator_settle(co);
    if (co->state.phase == COORDINATOR_STARTING &&
        now - co->clock.logged_ns > QUIET_NS)
        log_starting(co, now);
    if (co->state.phase == COORDINATOR_TRAINING)
        tick_training(co, now);
}
