/* SPDX-License-Identifier: Apache-2.0 */
#include "base/buf.h"
#include "base/clock.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/waits/list.h"
#include "live/coordinator/waits/waits.h"

#include <string.h>

#define STALL_NS clock_limit(30 * NS_PER_S) /* until a worker is named */
/* How long the end waits for a worker: after a signal, and otherwise. */
#define HASTY_NS     clock_limit(5 * NS_PER_S)
#define PATIENT_NS   clock_limit(90 * NS_PER_S)
#define REPORT_NS    (3 * NS_PER_S) /* a program renews its report sooner */
#define USUAL_STEPS  3    /* so many of its usual steps are no delay */
#define MOVING_BYTES 1024 /* between two checks: more than heartbeats */

static int64_t
later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static const char *
show_time(char *to, int64_t ns)
{
    return str_duration(to, (double)ns / (double)NS_PER_S);
}

/* ---- what a worker does -------------------------------------------------- */

void
stalls_note_doing(struct worker_slot *w, const char *text, bool is_away)
{
    str_escape(w->stall.doing, sizeof w->stall.doing, text, strlen(text));
    w->stall.reported_ns = clock_now_ns();
    w->stall.is_away = is_away;
}

static bool
has_reported(const struct worker_slot *w)
{
    return w->stall.reported_ns > w->ordered_ns;
}

static bool
is_report_fresh(const struct worker_slot *w)
{
    return has_reported(w) && clock_now_ns() - w->stall.reported_ns < REPORT_NS;
}

const char *
stalls_get_present(const struct worker_slot *w, const char *otherwise)
{
    return is_report_fresh(w) ? w->stall.doing : otherwise;
}

bool
stalls_is_away(const struct worker_slot *w)
{
    return w->stall.is_away && has_reported(w);
}

const char *
stalls_describe(const struct worker_slot *w, char *to, size_t cap)
{
    if (waits_get_task(w))
        return waits_get_task(w);
    if (has_reported(w))
        return w->stall.doing;
    if (w->state == SLOT_STOPPING)
        return "its program has not ended";
    if (w->owes_model)
        return "it has not sent its model";
    str_printf(to, cap, "it computes its step %llu",
               (unsigned long long)w->sums.iterations + 1);
    return to;
}

static bool
takes_part(const struct worker_slot *w)
{
    return w->conn && slot_is(w, SLOT_TAKING_PART);
}

/* A worker whose vectors are on their way is not late, however slow its link
 * is. */
static void
note_transfer(struct worker_slot *w, int64_t now)
{
    uint64_t n_bytes = conn_get_received(w->conn) + conn_get_sent(w->conn);

    if (n_bytes - w->stall.n_bytes > MOVING_BYTES)
        w->stall.moved_ns = now;
    w->stall.n_bytes = n_bytes;
}

/* Finds for how long the worker's answer has been due. */
static void
measure_delay(struct worker_slot *w, int64_t now)
{
    int64_t since_ns, delay_ns = 0;

    note_transfer(w, now);
    since_ns =
        later(later(w->ordered_ns, w->waited_until_ns), w->stall.moved_ns);
    if (slot_owes_answer(w) && since_ns < now)
        delay_ns = deadline_get_elapsed(w->coordinator, since_ns, now);
    if (delay_ns < w->stall.delay_ns && w->stall.named_ns > 0) {
        if (w->stall.is_away)
            w->stall.usual_away_ns =
                later(w->stall.usual_away_ns, w->stall.delay_ns);
        w->stall.named_ns = 0;
    }
    w->stall.delay_ns = delay_ns;
}

bool
stalls_is_unusual(const struct worker_slot *w, int64_t delay_ns)
{
    return delay_ns > USUAL_STEPS * adaptive_timeout_median_ns(&w->steps);
}

static bool
is_later_than(const struct worker_slot *w, int64_t limit_ns)
{
    return takes_part(w) && w->stall.delay_ns > limit_ns &&
           stalls_is_unusual(w, w->stall.delay_ns);
}

bool
stalls_is_late(const struct worker_slot *w, int64_t *since_ns)
{
    int64_t now = clock_now_ns();

    if (w->conn && w->state == SLOT_STOPPING && w->may_finish)
        *since_ns = w->coordinator->clock.ending_since_ns;
    else if (is_later_than(w, 0))
        *since_ns = now - w->stall.delay_ns;
    else if (w->conn && waits_hold_up_run(w->coordinator) && w->stall.is_away &&
             is_report_fresh(w))
        *since_ns = w->ordered_ns;
    else
        return false;
    return true;
}

/* ---- naming -------------------------------------------------------------- */

static void
add_ctl(const struct coordinator *co, const char *before, struct buf *to)
{
    buf_addf(to, "%sebsp ctl ", before);
    shell_add_word(to, co->c.run);
}

/* Does another worker wait, or has it just begun a step? */
static bool
has_prompt_other(const struct worker_slot *late)
{
    const struct coordinator *co = late->coordinator;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++)
        if (w != late && w->state == SLOT_READY && w->stall.delay_ns < NS_PER_S)
            return true;
    return false;
}

/* A script may work outside of its loop for as long as it likes.  And if all
 * workers are late, none of them holds up the others. */
static bool
may_be_healthy(const struct worker_slot *w)
{
    return stalls_is_away(w) ||
           (coordinator_count(w->coordinator, SLOT_TAKING_PART) > 1 &&
            !has_prompt_other(w));
}

/* A run that takes no checkpoints (--ddp) cannot add a worker either. */
static void
add_remedy(const struct worker_slot *w, struct buf *to)
{
    const struct coordinator *co = w->coordinator;

    if (may_be_healthy(w)) {
        buf_adds(to, "that is as it should be in a long test or export; if the "
                     "script hangs, see ebsp-troubleshooting(7)");
    } else if (coordinator_count(co, SLOT_REMAINING) >
               coordinator_faults(co)->min_workers) {
        add_ctl(co, "to go on without it: ", to);
        buf_addf(to, " remove-worker %u", w->rank);
    } else if (co->placement->save) {
        add_ctl(co, "to replace it: ", to);
        buf_adds(to, " add-worker ");
        shell_add_word(
            to, w->seat ? "local"
                        : co->c.starter->get_host(co->c.starter_ctx, w->rank));
        add_ctl(co, " && ", to);
        buf_addf(to, " remove-worker %u", w->rank);
    } else {
        add_ctl(co, "to end the run: ", to);
        buf_adds(to, " stop");
    }
}

/* A worker is named again when its delay has doubled.  An evaluation is named
 * only if it takes clearly longer than those before, and a task only if it
 * stands still. */
static void
name_if_stalled(struct worker_slot *w, int64_t now)
{
    int64_t limit_ns = later(STALL_NS, 2 * w->stall.named_ns);
    struct buf remedy = BUF_INIT(1 << 16);
    char time[32], doing[64];

    if (stalls_is_away(w))
        limit_ns = later(limit_ns, w->stall.usual_away_ns / 2 * 3);
    if (!is_later_than(w, limit_ns) || waits_has_counted(w, now - STALL_NS))
        return;
    w->stall.named_ns = w->stall.delay_ns;
    add_remedy(w, &remedy);
    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) has made no step for %s: %s\n%s", w->rank, w->host,
             show_time(time, w->stall.delay_ns),
             stalls_describe(w, doing, sizeof doing),
             remedy.bad ? "" : remedy.data);
    buf_release(&remedy);
}

void
stalls_check_finishing(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;
    struct buf remedy = BUF_INIT(1 << 16);
    int64_t delay_ns;
    char time[32], doing[64];

    if (!w->stall.is_finishing) {
        w->stall.is_finishing = true;
        w->stall.moved_ns = now;
        w->stall.named_ns = 0;
    }
    note_transfer(w, now);
    delay_ns = deadline_get_elapsed(co, w->stall.moved_ns, now);
    if (delay_ns <= later(STALL_NS, 2 * w->stall.named_ns))
        return;
    w->stall.named_ns = delay_ns;
    add_ctl(co, "to end the run without it: ", &remedy);
    log_warn(co->c.log, "run",
             "worker %u (%s) still runs %s after the training: %s\n%s stop",
             w->rank, w->host, show_time(time, delay_ns),
             stalls_describe(w, doing, sizeof doing),
             remedy.bad ? "" : remedy.data);
    buf_release(&remedy);
}

/* ---- an end that waits for its checkpoint -------------------------------- */

static void
name_for_stop(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    char doing[64], unsaved[WIRE_TEXT_CAP];

    co->has_named_stop = true;
    log_warn(
        co->c.log, "checkpoint",
        "the last checkpoint waits for worker %u (%s): %s\n%s are not "
        "saved yet",
        w->rank, w->host, stalls_describe(w, doing, sizeof doing),
        trained_model_describe_unsaved(co->model, unsaved, sizeof unsaved));
}

/* The others have all that a checkpoint needs, as after any loss. */
static void
hurry_stop(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;
    int64_t waited_ns = deadline_get_elapsed(co, co->clock.stop_waits_ns, now);
    int64_t limit_ns = co->state.hasty ? HASTY_NS : PATIENT_NS;
    char why[WIRE_TEXT_CAP], doing[64];

    if (waited_ns > limit_ns && is_later_than(w, limit_ns) &&
        has_prompt_other(w) && (co->state.hasty || !waits_is_saving(w, now))) {
        str_printf(why, sizeof why,
                   "the last checkpoint cannot wait for it: %s",
                   stalls_describe(w, doing, sizeof doing));
        coordinator_worker_dismiss(co, w, why);
    } else if (!co->has_named_stop && waited_ns > HASTY_NS &&
               is_later_than(w, HASTY_NS)) {
        name_for_stop(w);
    }
}

void
stalls_check(struct coordinator *co, int64_t now)
{
    struct worker_slot *end = co->slot + co->n_slots;

    for (struct worker_slot *w = co->slot; w < end; w++)
        if (takes_part(w))
            measure_delay(w, now);
    for (struct worker_slot *w = co->slot;
         w < end && co->state.phase == COORDINATOR_TRAINING; w++)
        if (co->clock.stop_waits_ns)
            hurry_stop(w, now);
        else
            name_if_stalled(w, now);
}
