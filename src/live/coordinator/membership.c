/* SPDX-License-Identifier: Apache-2.0 */
/* Workers that join, are cut off or are lost.  The job decides what follows a
 * loss, and slot_state.h has the states of a rank. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/wire/msg_servers.h"

#include <string.h>

/* Delay before a failed process is started again; it doubles each time. */
#define BACKOFF_NS     (NS_PER_S / 10)
#define MAX_BACKOFF_NS (10 * NS_PER_S)
/* Failure counts reset after this much time in the run. */
#define GOOD_NS  (3600 * NS_PER_S)
#define MAX_CUTS 8 /* lost connections in a row without a push */
/* After this process was stopped, losses are excused for the time to reconnect
 * and this long: until ssh has noticed its lost connection. */
#define WAKE_NS       (60 * NS_PER_S)
#define FETCH_WAIT_NS clock_limit(2 * NS_PER_S) /* see count_left_behind */

/* ---- joining ------------------------------------------------------------- */

/* A policy that adapts to links does not wait long for workers that still get
 * the data set.  This returns how many it begins without. */
static uint32_t
count_left_behind(const struct coordinator *co)
{
    int64_t now = clock_now_ns();
    bool has_waited = false, is_fetching = false;
    uint32_t n = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        has_waited |=
            w->state == SLOT_READY && now - w->held_since_ns > FETCH_WAIT_NS;
        is_fetching |= slot_is_preparing(w) && w->n_fetches > 0;
        n += slot_is_preparing(w); /* one worker fetches for its whole host */
    }
    return has_waited && is_fetching && link_meter_is_wanted(co) ? n : 0;
}

/* The start does not wait for hosts that are tried again.  With several of them
 * one try or another may always be under way.  The engine may spare more. */
static uint32_t
count_spared(const struct coordinator *co)
{
    uint32_t n = 0;

    if (coordinator_count_in(co, SLOT_READY) <
        coordinator_faults(co)->min_workers)
        return 0;
    for (uint32_t i = 0; i < co->n_slots; i++)
        n += co->slot[i].state == SLOT_EXPECTED &&
             outage_is_away(&co->slot[i].outage);
    if (ASK_OPTIONAL(co->engine->allows_start, co))
        n += coordinator_count_in(co, SLOT_JOINED);
    return n;
}

void
coordinator_begin_if_complete(struct coordinator *co)
{
    if (co->state.phase != COORDINATOR_STARTING ||
        coordinator_count_in(co, SLOT_READY) == 0 ||
        coordinator_count(co, SLOT_ARRIVING) >
            count_left_behind(co) + count_spared(co) ||
        coordinator_count_in(co, SLOT_CUT) > 0)
        return;
    if (!ASK_OPTIONAL(co->engine->delays_start, co) &&
        !ASK_OPTIONAL(co->placement->delays_start, co))
        coordinator_begin_training(co);
}

void
coordinator_worker_ready(struct coordinator *co, struct worker_slot *w)
{
    if (mixing_defer(w, DEFERRED_READY))
        return;
    co->clock.now_ns = clock_now_ns();
    w->trust.bad = w->trust.parked = false;
    order_drop_copy(&w->order);
    events_begin(co->c.events, co->clock.now_ns, "ready");
    slot_describe_process(w);
    events_seconds(co->c.events, "setup", w->sums.setup_ns);
    if (w->has_other_build)
        events_json(co->c.events, "other_build", "true");
    events_end(co->c.events);
    log_info(co->c.log, "run",
             "ready rank=%u life=%u host=%s pid=%llu setup=%.3fs", w->rank,
             w->life, w->host, (unsigned long long)w->pid,
             (double)w->sums.setup_ns / (double)NS_PER_S);
    if (co->state.phase == COORDINATOR_STARTING)
        coordinator_begin_if_complete(co);
    else if (co->state.phase == COORDINATOR_TRAINING &&
             coordinator_join_policy(co, w) == 0)
        coordinator_settle(co);
}

/* ---- leaving ------------------------------------------------------------- */

/* Takes the worker out of the policy.  Its mini-batch returns to the queue
 * first, so that a worker released by the policy may take it. */
void
coordinator_leave_policy(struct coordinator *co, struct worker_slot *w,
                         const char *why)
{
    struct err err = ERR_INIT;
    int64_t now = clock_now_ns();

    if (w->sums.present_since_ns && now - w->sums.present_since_ns > GOOD_NS)
        w->tries = w->trust.bad_pushes = 0;
    if (w->sums.present_since_ns)
        w->sums.present_ns += now - w->sums.present_since_ns;
    recurrence_note_leave(w);
    w->sums.present_since_ns = 0;
    w->trust.bad = w->trust.parked = false;
    liars_forget(w);
    CALL_OPTIONAL(co->placement->on_leave, w);
    if (mixing_defer(w, DEFERRED_LEAVE)) {
        str_printf(w->deferred.why, sizeof w->deferred.why, "%s", why);
        return;
    }
    if (co->state.phase != COORDINATOR_TRAINING ||
        !policy_host_knows(co->host, w->rank))
        return;
    co->clock.now_ns = now;
    events_begin(co->c.events, now, "leave");
    events_uint(co->c.events, "rank", w->rank);
    events_str(co->c.events, "why", why);
    CALL_OPTIONAL(co->placement->describe_loss, co, w);
    events_end(co->c.events);
    if (policy_host_get_state(co->host, w->rank) == POLICY_HOST_RUNNING) {
        co->n_given_back += w->order.n;
        if (ledger_give_back(&w->model->ledger, &w->order, &err) != 0) {
            coordinator_fail(co, &err);
            return;
        }
    } else if (policy_host_get_state(co->host, w->rank) == POLICY_HOST_HELD) {
        w->sums.held_ns += now - w->held_since_ns;
    }
    co->n_given_back += w->order.carried.n + w->order.ahead.n;
    if (ledger_lose(&w->model->ledger, &w->order, &err) != 0 ||
        policy_host_leave(co->host, now, w->rank, &err) != 0)
        coordinator_fail(co, &err);
}

void
coordinator_worker_pause(struct coordinator *co, struct worker_slot *w,
                         const char *why)
{
    slot_set_state(w, SLOT_IDLE);
    coordinator_leave_policy(co, w, why);
}

/* Takes the worker out of connections and policy.  False: the run is ending,
 * and nothing else is to be done. */
static bool
take_out(struct coordinator *co, struct worker_slot *w, const char *why)
{
    slot_detach(w);
    if (co->placement->servers)
        co->placement->servers->forget(w);
    CALL_OPTIONAL(co->engine->on_cut, w);
    coordinator_leave_policy(co, w, why);
    if (co->state.phase < COORDINATOR_ENDING)
        return true;
    slot_set_state(w, SLOT_ABSENT);
    coordinator_check_over(co);
    return false;
}

void
coordinator_worker_cut(struct coordinator *co, struct worker_slot *w,
                       const char *why)
{
    char text[WIRE_TEXT_CAP];

    if (co->state.phase < COORDINATOR_ENDING && ++w->cuts > MAX_CUTS) {
        str_printf(text, sizeof text,
                   "its connection was lost %u times without a push: %s",
                   w->cuts, why);
        coordinator_worker_lost(co, w, ERR_WORKERS, text);
        return;
    }
    w->silence.was_closed = !w->conn;
    if (!take_out(co, w, why))
        return;
    slot_set_state(w, SLOT_CUT);
    w->since_ns = clock_now_ns();
    str_printf(w->why, sizeof w->why, "%s", why);
    log_info(co->c.log, "run", "cut rank=%u host=%s: %s", w->rank, w->host,
             why);
}

/* Would the error occur in another process, too?  After a restart of the
 * coordinator, which has trained with this job, the fault is that of a host. */
static bool
is_hopeless(const struct coordinator *co, const struct worker_slot *w,
            enum err_code code)
{
    if (co->c.is_restarted &&
        !co->c.starter->is_here(co->c.starter_ctx, w->rank))
        return false;
    return !co->engine->is_proven(co) && w->life == 0 && code != ERR_WORKERS &&
           code != ERR_SYS;
}

void
slot_describe(const struct worker_slot *w, const char *why, char *to,
              size_t cap)
{
    size_t n = strlen(w->host);

    /* A reason that comes from the launcher may begin with the host. */
    if (strncmp(why, w->host, n) == 0 && strncmp(why + n, ": ", 2) == 0)
        why += n + 2;
    if (n == 0)
        str_printf(to, cap, "worker %u: %s", w->rank, why);
    else
        str_printf(to, cap, "worker %u (%s): %s", w->rank, w->host, why);
}

void
slot_leave_out(struct worker_slot *w, const char *why, const char *remedy)
{
    str_printf(w->left_out, sizeof w->left_out, "%s", why);
    w->remedy = remedy;
}

/* The reason of a removal has its own remedy. */
static void
note_loss(struct coordinator *co, struct worker_slot *w, const char *why,
          const char *then)
{
    bool is_removed = strcmp(then, "remove") == 0;
    char text[sizeof w->left_out];

    str_printf(text, sizeof text, "it was %s: %.*s",
               is_removed ? "removed" : "lost", (int)strcspn(why, "\n"), why);
    slot_leave_out(w, text, is_removed ? NULL : "see the log of the run");
    w->is_dropped = strcmp(then, "replace") != 0;
    events_begin(co->c.events, clock_now_ns(), "lost");
    events_uint(co->c.events, "rank", w->rank);
    events_uint(co->c.events, "life", w->life);
    events_str(co->c.events, "host", w->hostname);
    events_str(co->c.events, "why", why);
    events_str(co->c.events, "then", then);
    events_end(co->c.events);
}

bool
coordinator_has_leavers(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->is_too_far)
            return true;
    return false;
}

/* A script that has failed by itself would fail in the next session, too. */
void
coordinator_give_up_workers(struct coordinator *co, const struct err *why)
{
    enum err_code code = co->first_loss.code;
    struct coordinator_setback s = {.kind = SETBACK_NONE};

    if (coordinator_has_leavers(co))
        s.kind = SETBACK_STEPS;
    else if (code == ERR_WORKERS || code == ERR_SYS)
        s.kind = SETBACK_WORKERS;
    if (coordinator_is_past_first_training(co))
        coordinator_note_setback(co, s);
    coordinator_give_up(co, why);
}

void
coordinator_check_enough(struct coordinator *co)
{
    uint32_t left, min = coordinator_faults(co)->min_workers;
    struct err err = ERR_INIT;

    if (co->state.phase >= COORDINATOR_ENDING)
        return;
    outage_expect_needed(co);
    left = coordinator_count(co, SLOT_REMAINING);
    if (left >= min)
        return;
    err_set(&err, ERR_WORKERS,
            "%u worker%s left, at least %u wanted; the first one was lost "
            "because: %s",
            left, left == 1 ? "" : "s", min,
            co->first_loss.code ? co->first_loss.text : "it was removed");
    coordinator_give_up_workers(co, &err);
}

/* A worker that gave up the coordinator while that was stopped has not failed:
 * it is started again whatever the job's rule for losses, once for each
 * stop. */
static bool
is_excused(const struct coordinator *co, const struct worker_slot *w,
           enum err_code code)
{
    return co->clock.woke_ns && w->excused_ns != co->clock.woke_ns &&
           (code == ERR_SYS || code == ERR_WORKERS) &&
           clock_now_ns() - co->clock.woke_ns <
               coordinator_faults(co)->rejoin_ns + WAKE_NS;
}

static void
replace(struct worker_slot *w)
{
    int64_t wait = BACKOFF_NS;

    for (uint32_t i = 0; i < w->tries && wait < MAX_BACKOFF_NS; i++)
        wait *= 2;
    w->restarts++;
    w->life++;
    w->has_process = false; /* its end will carry the old life */
    w->trust.bad_pushes = 0;
    slot_set_state(w, SLOT_EXPECTED);
    w->since_ns = clock_now_ns();
    w->start_at_ns =
        w->since_ns + (wait > w->outage.pause_ns ? wait : w->outage.pause_ns);
    w->sent_error = w->is_too_far = w->has_new_limit = false;
    w->cuts = 0;
    w->beats = w->steps = (struct adaptive_timeout){0};
}

static void
drop(struct coordinator *co, struct worker_slot *w, const char *text)
{
    uint32_t left;

    slot_set_state(w, SLOT_ABSENT);
    w->outage = (struct slot_outage){0};
    coordinator_check_enough(co);
    if (co->state.phase >= COORDINATOR_ENDING ||
        co->state.failure.code) { /* the failure names the loss */
        log_info(co->c.log, "run", "%s", text);
        return;
    }
    left = coordinator_count(co, SLOT_REMAINING);
    log_warn(co->c.log, "run", "%s\ngoing on with %u worker%s", text, left,
             left == 1 ? "" : "s");
    coordinator_begin_if_complete(co);
}

/* Joiners come and go, so the job's rule for losses does not apply to their
 * workers.  If the run cannot do without this one, it waits for the next. */
static void
part_with_joined(struct coordinator *co, struct worker_slot *w, const char *why,
                 const char *text)
{
    if (coordinator_is_past_first_training(co) ||
        (co->state.phase == COORDINATOR_TRAINING &&
         coordinator_count(co, SLOT_REMAINING) > 1)) {
        note_loss(co, w, why, "drop");
        drop(co, w, text);
        return;
    }
    note_loss(co, w, why, "replace");
    log_warn(co->c.log, "run", "%s\nwaiting for a joiner", text);
    replace(w);
    w->is_vacant = true;
    coordinator_check_enough(co);
}

/* The worker is started again when its host answers (outage.h). */
static void
await_host(struct coordinator *co, struct worker_slot *w, const char *why,
           const char *text)
{
    note_loss(co, w, why, "replace");
    outage_note_loss(w, text);
    replace(w);
    CALL_OPTIONAL(co->engine->on_replace, w);
    if (outage_can_spare(w))
        slot_set_state(w, SLOT_ABSENT);
    coordinator_begin_if_complete(co);
}

void
coordinator_worker_lost(struct coordinator *co, struct worker_slot *w,
                        enum err_code code, const char *why)
{
    const struct faults *f = coordinator_faults(co);
    struct err err = ERR_INIT;
    char text[sizeof err.text];
    bool may_replace = !coordinator_is_past_first_training(co);
    bool is_outage, again;

    silence_end(w);
    is_outage = may_replace && outage_explains(w, code);
    if (w->is_too_far && !w->seat) {
        coordinator_worker_restart(co, w, "the run has gone back");
        return;
    }
    slot_describe(w, why, text, sizeof text);
    coordinator_notice_sleep(co, clock_now_ns());
    CALL_OPTIONAL(co->engine->forget, w);
    if (!take_out(co, w, why))
        return;
    co->n_lost += !outage_is_away(&w->outage);
    err_set(&co->first_loss, code, "%s", text); /* keeps the first one */
    slot_kill(w);
    if (recurrence_judge(w, code, why, &err)) {
        note_loss(co, w, why, "abort");
        slot_set_state(w, SLOT_ABSENT);
        coordinator_give_up(co, &err);
        return;
    }
    if (w->seat) {
        seat_on_lost(w->seat, code, why);
        part_with_joined(co, w, why, text);
        return;
    }
    if (may_replace && is_excused(co, w, code)) {
        note_loss(co, w, why, "replace");
        log_warn(co->c.log, "run",
                 "%s\nstarting it again: it was the coordinator that was "
                 "stopped, so this counts as no restart",
                 text);
        w->excused_ns = co->clock.woke_ns;
        replace(w);
        CALL_OPTIONAL(co->engine->on_replace, w);
        return;
    }
    if (f->on_loss == ON_LOSS_ABORT || w->is_hopeless ||
        (f->on_loss == ON_LOSS_REPLACE && !is_outage &&
         is_hopeless(co, w, code))) {
        note_loss(co, w, why, "abort");
        slot_set_state(w, SLOT_ABSENT);
        err_set(&err, code, "%s", text);
        coordinator_give_up(co, &err);
        return;
    }
    if (is_outage) {
        await_host(co, w, why, text);
        return;
    }
    again = may_replace && f->on_loss == ON_LOSS_REPLACE &&
            (w->tries < f->max_restarts || w->has_new_limit);
    note_loss(co, w, why, again ? "replace" : "drop");
    if (again && w->has_new_limit) {
        log_warn(co->c.log, "run",
                 "%s\nstarting it again with smaller mini-batches, which "
                 "counts as no restart",
                 text);
        replace(w);
        CALL_OPTIONAL(co->engine->on_replace, w);
    } else if (again) {
        log_warn(co->c.log, "run", "%s\nstarting it again (%u of %u)", text,
                 w->tries + 1, f->max_restarts);
        replace(w);
        w->tries++;
        CALL_OPTIONAL(co->engine->on_replace, w);
    } else {
        drop(co, w, text);
    }
}

void
coordinator_worker_restart(struct coordinator *co, struct worker_slot *w,
                           const char *why)
{
    silence_end(w);
    CALL_OPTIONAL(co->engine->forget, w);
    if (!take_out(co, w, why))
        return;
    slot_kill(w);
    if (!coordinator_is_past_first_training(co)) {
        replace(w);
        return;
    }
    slot_set_state(w, SLOT_ABSENT);
    slot_leave_out(w, why, NULL);
}

void
coordinator_worker_missed(struct coordinator *co, struct worker_slot *w)
{
    char text[sizeof co->first_loss.text];

    slot_describe(w, w->why, text, sizeof text);
    co->n_lost++;
    err_set(&co->first_loss, ERR_WORKERS, "%s", text);
    if (w->is_hopeless && !w->seat) { /* the others were faster than its exit */
        struct err err = ERR_INIT;

        err_set(&err, ERR_FAIL, "%s", text);
        coordinator_remember_failure(co, &err);
    }
    note_loss(co, w, w->why, "end");
    log_line(co->c.log, co->state.failure.code ? LOG_INFO : LOG_WARN, "run",
             "%s\nit has not come back by the end", text);
    slot_kill(w);
}

void
coordinator_worker_dismiss(struct coordinator *co, struct worker_slot *w,
                           const char *why)
{
    log_warn(co->c.log, "run", "worker %u (%s) is removed: %s", w->rank,
             w->host, why);
    note_loss(co, w, why, "remove");
    silence_end(w);
    w->outage = (struct slot_outage){0};
    CALL_OPTIONAL(co->engine->forget, w);
    coordinator_leave_policy(co, w, why);
    if (co->state.phase >= COORDINATOR_ENDING)
        return;
    if (!w->conn)
        slot_kill(w);
    slot_stop(w);
    if (co->clock.stop_waits_ns == 0) /* an end needs only one worker */
        coordinator_check_enough(co);
    coordinator_begin_if_complete(co);
}

void
coordinator_worker_left(struct coordinator *co, struct worker_slot *w)
{
    if (w->state == SLOT_ABSENT)
        return;
    slot_detach(w);
    if (co->placement->servers)
        co->placement->servers->forget(w);
    slot_set_state(w, SLOT_ABSENT);
    w->since_ns = clock_now_ns();
    coordinator_check_over(co);
}

/* ---- processes ----------------------------------------------------------- */

/* A new rank is best.  That of a worker which is away comes last, because its
 * host would be tried no more. */
static int
rate_free_rank(const struct worker_slot *w)
{
    return !w->used ? 2 : !outage_is_away(&w->outage);
}

struct worker_slot *
coordinator_find_free_rank(struct coordinator *co)
{
    struct worker_slot *w = NULL;

    for (struct worker_slot *v = co->slot; v < co->slot + co->n_slots; v++) {
        bool is_free = !v->has_process && !v->seat && !v->deferred.what;

        if (v->state == SLOT_EXPECTED && v->is_vacant)
            return is_free ? v : NULL;
        if (is_free && v->state == SLOT_ABSENT &&
            (!w || rate_free_rank(v) > rate_free_rank(w)))
            w = v;
    }
    return w;
}

void
coordinator_expect(struct worker_slot *w)
{
    if (w->used && !w->is_vacant) /* a vacant rank has its next life already */
        w->life++;
    w->restarts = w->tries = w->trust.bad_pushes = w->cuts = 0;
    w->sent_error = w->is_hopeless = w->is_too_far = w->is_vacant = false;
    w->has_new_limit = w->is_dropped = false;
    w->beats = w->steps = (struct adaptive_timeout){0};
    w->outage = (struct slot_outage){0};
    *w->hostname = '\0';
    *w->host = '\0';
    slot_set_state(w, SLOT_EXPECTED);
}

void
slot_kill(struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    if (w->has_process && w->seat)
        seat_kill(w->seat);
    else if (w->has_process)
        c->starter->kill(c->starter_ctx, w->rank);
}

static bool
shares(const struct coordinator *co, const struct worker_slot *w)
{
    return co->c.share && !w->has_link && !w->seat &&
           co->c.starter->is_here(co->c.starter_ctx, w->rank);
}

void
coordinator_worker_start(struct coordinator *co, struct worker_slot *w)
{
    struct err err = ERR_INIT;

    w->start_at_ns = 0;
    w->since_ns = clock_now_ns();
    w->used = w->has_process = true;
    w->outage.iterations = w->sums.iterations;
    w->has_link = coordinator_get_link(co, w->rank, &(struct link_spec){0});
    w->n_emulations = co->n_emulations;
    events_begin(co->c.events, w->since_ns, "spawn");
    events_uint(co->c.events, "rank", w->rank);
    events_uint(co->c.events, "life", w->life);
    events_end(co->c.events);
    if (ASK_OPTIONAL(co->placement->prepare, w, shares(co, w), &err) == 0) {
        int shared[JOIN_FDS];

        CALL_OPTIONAL(co->engine->get_shared, w, shared);
        if (w->seat ? seat_start(w->seat, &err) == 0
                    : co->c.starter->start(co->c.starter_ctx, w->rank, w->life,
                                           w->shared.fd >= 0 ? shared : NULL,
                                           &err) == 0)
            return;
    }
    w->has_process = false;
    coordinator_worker_lost(co, w, err.code, err.text);
}

void
coordinator_start_workers(struct coordinator *co)
{
    struct err err = ERR_INIT;

    if (co->placement->servers &&
        co->placement->servers->start(co, &err) != 0) {
        coordinator_fail(co, &err);
        return;
    }
    for (uint32_t i = 0; i < co->c.job->workers; i++) {
        slot_set_state(&co->slot[i], SLOT_EXPECTED);
        co->slot[i].start_at_ns = co->clock.made_ns;
        co->slot[i].is_vacant = co->c.joiners && i >= co->c.joiners->n_own;
    }
    for (uint32_t i = 0; i < co->c.job->workers; i++)
        if (co->state.phase == COORDINATOR_STARTING && !co->slot[i].is_vacant)
            coordinator_worker_start(co, &co->slot[i]);
}

void
coordinator_worker_exited(struct coordinator *co, uint32_t rank, uint32_t life,
                          enum err_code code, const char *how)
{
    struct worker_slot *w;

    if (rank >= WIRE_SERVER_RANK) {
        if (co->placement->servers)
            co->placement->servers->on_exit(co, rank - WIRE_SERVER_RANK, code,
                                            how);
        return;
    }
    w = &co->slot[rank];
    if (life != w->life) /* another process has the rank */
        return;
    w->has_process = false;
    CALL_OPTIONAL(co->engine->on_exit, w, code, how);
    if (co->state.phase == COORDINATOR_OVER || w->state == SLOT_ABSENT)
        return;
    if (co->state.phase == COORDINATOR_ENDING || w->state == SLOT_STOPPING)
        coordinator_worker_left(co, w);
    else {
        coordinator_worker_lost(co, w, code, how);
        coordinator_settle(co);
    }
}
