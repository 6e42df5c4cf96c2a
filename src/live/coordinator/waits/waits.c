/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/waits/waits.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/waits/list.h"
#include "live/coordinator/waits/table.h"
#include "net/io/conn_wait.h"

#include <string.h>

#define TOLD_NS       (5 * NS_PER_S / 2) /* two heartbeats lack the wait */
#define TOGETHER_NS   NS_PER_S           /* between the orders of one round */
#define TRICKLE_BYTES 1024  /* in a tick; a hostile worker may send less */
#define SAVING_PER_S  256e3 /* bytes */
#define SAVING_NS     clock_limit(30 * NS_PER_S) /* a pause between two files */

struct waits *
waits_new(uint32_t n_slots)
{
    return mem_alloc(1, sizeof(struct waits) +
                            n_slots * sizeof(struct rank_waits));
}

static struct rank_waits *
get(const struct worker_slot *w)
{
    return &w->coordinator->waits->rank[w->rank];
}

void
waits_forget(const struct worker_slot *w)
{
    *get(w) = (struct rank_waits){0};
}

/* ---- signs of work ------------------------------------------------------- */

/* By its mere word a joiner could hold up the steps or a stop for ever. */
static bool
is_believed(const struct worker_slot *w)
{
    return !w->seat || (w->state != SLOT_READY && w->state != SLOT_STOPPING) ||
           w->rank == w->coordinator->lead;
}

static void
note_work(const struct worker_slot *w)
{
    if (is_believed(w))
        get(w)->worked_ns = clock_now_ns();
}

/* Programs at the same place of their script wait for each other unseen, as at
 * the lock of a download.  One that has made steps since holds no such lock. */
static bool
may_wait_for(const struct worker_slot *w, const struct worker_slot *busy)
{
    if (slot_is_preparing(w) || slot_is_preparing(busy))
        return slot_is_preparing(w) && slot_is_preparing(busy);
    return w->state == busy->state &&
           busy->ordered_ns < w->ordered_ns + TOGETHER_NS;
}

/* A user's own limit also ends a program that prints in an endless loop. */
static bool
has_firm_limit(const struct worker_slot *w)
{
    const json_t *job = w->coordinator->c.job->doc.root;

    return json_object_get(json_object_get(job, "faults"), "max_iteration") &&
           slot_owes_answer(w);
}

static void
note_activity(const struct worker_slot *busy, const struct msg_wait *m)
{
    const struct coordinator *co = busy->coordinator;
    struct rank_waits *r = get(busy);
    int64_t now_ns = clock_now_ns();
    double seconds = (double)(now_ns - r->active_ns) / NS_PER_S;

    if ((double)m->total - (double)r->n_written > SAVING_PER_S * seconds)
        r->saved_ns = now_ns;
    r->active_ns = now_ns;
    r->n_bytes = m->done;
    r->n_written = m->total;
    for (uint32_t i = 0; is_believed(busy) && i < co->n_slots; i++)
        if (may_wait_for(&co->slot[i], busy) && !has_firm_limit(&co->slot[i]))
            co->waits->rank[i].worked_ns = now_ns;
}

bool
waits_is_saving(const struct worker_slot *w, int64_t now_ns)
{
    return is_believed(w) && get(w)->saved_ns &&
           now_ns - get(w)->saved_ns < SAVING_NS;
}

void
waits_note_supply(const struct coordinator *co)
{
    co->waits->supplied_ns = clock_now_ns();
}

int64_t
waits_get_supplied(const struct coordinator *co)
{
    return co->waits->supplied_ns;
}

int64_t
waits_get_idle(const struct worker_slot *w, int64_t since_ns, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;
    int64_t worked_ns =
        w->state == SLOT_EXPECTED ? co->waits->supplied_ns : get(w)->worked_ns;

    return deadline_get_elapsed(co, worked_ns > since_ns ? worked_ns : since_ns,
                                now_ns);
}

void
waits_warn_of_excess(const struct worker_slot *w, int64_t since_ns,
                     int64_t limit_ns, const char *limit)
{
    struct rank_waits *r = get(w);
    char time[32];

    if (r->active_ns - since_ns <= limit_ns || r->excused_ns == since_ns ||
        r->worked_ns < r->active_ns)
        return;
    r->excused_ns = since_ns;
    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) takes longer than the %s of %s, but its program "
             "is at work, so the run goes on waiting",
             w->rank, w->host, str_duration(time, (double)limit_ns / NS_PER_S),
             limit);
}

/* ---- noted waits --------------------------------------------------------- */

/* Returns by how much the wait has advanced.  A count that falls belongs to a
 * new one. */
static uint64_t
advance(struct wait *x, uint64_t done)
{
    uint64_t before = x->amount.done;

    if (!x->since_ns || done < before) {
        x->since_ns = x->moved_ns = clock_now_ns();
        x->recent = (struct rate_window){0};
        before = done;
    } else if (done > before) {
        x->moved_ns = clock_now_ns();
    }
    rate_window_take(&x->recent, x->moved_ns, done);
    x->amount.done = done;
    if (x->amount.total > 0 && done >= x->amount.total)
        x->since_ns = 0;
    return done - before;
}

static void
describe(struct wait *x, const char *what, uint64_t total, bool is_bytes)
{
    str_escape(x->what, sizeof x->what, what, strlen(what));
    x->amount.total = total;
    x->amount.is_bytes = is_bytes;
}

void
waits_note(const struct worker_slot *w, enum wait_kind kind, const char *what,
           uint64_t done, uint64_t total)
{
    describe(&get(w)->of[kind], what, total, kind != WAIT_IN_PROGRAM);
    waits_advance(w, kind, done);
}

void
waits_name_task(const struct worker_slot *w, const char *what, uint64_t total)
{
    describe(&get(w)->of[WAIT_IN_PROGRAM], what, total, false);
    if (!*what)
        waits_end(w, WAIT_IN_PROGRAM);
}

const char *
waits_get_task(const struct worker_slot *w)
{
    const char *what = get(w)->of[WAIT_IN_PROGRAM].what;

    return *what ? what : NULL;
}

bool
waits_has_counted(const struct worker_slot *w, int64_t since_ns)
{
    int64_t counted_ns = get(w)->counted_ns;

    return is_believed(w) && counted_ns && counted_ns > since_ns;
}

void
waits_advance(const struct worker_slot *w, enum wait_kind kind, uint64_t done)
{
    struct wait *x = &get(w)->of[kind];

    if (!*x->what)
        return;
    if (done != x->amount.done)
        note_work(w);
    if (advance(x, done) > 0 && kind == WAIT_IN_PROGRAM)
        get(w)->counted_ns = x->moved_ns;
}

void
waits_end(const struct worker_slot *w, enum wait_kind kind)
{
    get(w)->of[kind] = (struct wait){0};
}

void
waits_note_own(const struct coordinator *co, const char *what, uint64_t done,
               uint64_t total)
{
    describe(&co->waits->own, what, total, true);
    (void)advance(&co->waits->own, done);
}

void
waits_end_own(const struct coordinator *co)
{
    co->waits->own.since_ns = 0;
}

void
waits_note_blocked(const struct coordinator *co)
{
    co->waits->blocked_ns = clock_now_ns();
}

/* ---- waits without an owner ---------------------------------------------- */

int
waits_take_beat(struct worker_slot *w, const void *body, size_t n,
                struct err *err)
{
    static const char *const names[] = {[MSG_WAIT_PARAMS] = "the parameters",
                                        [MSG_WAIT_FRAME] = "a message",
                                        [MSG_WAIT_SUM] = "the sum's numbers"};
    struct wait *x = &get(w)->of[WAIT_TOLD];
    struct msg_wait m;

    if (msg_get_wait(&m, body, n, err) != 0)
        return -1;
    if (m.kind == MSG_WAIT_TURN) {
        stalls_note_doing(w, m.text, false);
        return 0;
    }
    if (m.kind >= ARRAY_LEN(names))
        return err_set(err, ERR_PROTO, "a BEAT has the kind %u", m.kind);
    if (m.kind == MSG_WAIT_WORK) {
        note_activity(w, &m);
        return 0;
    }
    if (*m.text)
        x = &get(w)->of[WAIT_SERVED];
    else
        get(w)->is_told_of_sum = m.kind == MSG_WAIT_SUM;
    x->told_ns = clock_now_ns();
    describe(x, *m.text ? m.text : names[m.kind], m.total,
             m.kind != MSG_WAIT_SUM);
    if (advance(x, m.done) > 0)
        note_work(w);
    return 0;
}

bool
waits_is_sum_moving(const struct worker_slot *w)
{
    const struct wait *x = &get(w)->of[WAIT_TOLD];

    return get(w)->is_told_of_sum && x->since_ns && x->moved_ns > x->since_ns;
}

static const char *
name_frame(uint16_t type)
{
    return type == MSG_PUSH      ? "a push"
           : type == MSG_INITIAL ? "the first values"
                                 : "a message";
}

static void
watch_arrival(const struct worker_slot *w, int64_t now_ns)
{
    struct wait *x = &get(w)->of[WAIT_SEEN];
    uint64_t done = 0;
    const struct frame_head *h = conn_get_slow_frame(w->conn, &done);

    if (w->coming.done > 0 && w->coming.done < w->coming.n) {
        describe(x, name_frame(MSG_PUSH), w->coming.n * sizeof(float), true);
        done += w->coming.done * sizeof(float);
    } else if (h) {
        describe(x, name_frame(h->type), h->bulk_len, true);
    } else {
        x->since_ns = 0;
        return;
    }
    if (x->since_ns < w->ordered_ns && !h) /* that was an earlier push */
        x->since_ns = 0;
    if (advance(x, done) > TRICKLE_BYTES)
        get(w)->worked_ns = now_ns;
}

bool
waits_is_remote(const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    return w->seat || !c->starter->is_here(c->starter_ctx, w->rank);
}

/* A connection may take another path than ssh, and that of a joiner is untried.
 * Its first large frames come with the first step. */
static void
watch_first_step(const struct worker_slot *w, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;

    if (w->steps.n > 0 || get(w)->is_path_blamed || !waits_is_remote(w) ||
        (deadline_get_elapsed(co, conn_get_last_heard(w->conn), now_ns) <
             TICKER_HOST_S * NS_PER_S &&
         !conn_resends_in_vain(w->conn)))
        return;
    get(w)->is_path_blamed = true;
    log_warn(co->c.log, "run",
             "worker %u (%s): its connection stands still before the first "
             "step: is the host down, or does the path drop large packets "
             "(MTU)",
             w->rank, w->host);
}

void
waits_tick(const struct worker_slot *w, int64_t now_ns)
{
    if (!w->conn)
        return;
    watch_first_step(w, now_ns);
    for (int kind = WAIT_TOLD; kind <= WAIT_SERVED; kind++)
        if (now_ns - get(w)->of[kind].told_ns > TOLD_NS)
            get(w)->of[kind].since_ns = 0;
    watch_arrival(w, now_ns);
    /* A worker gets a state only once, so that says nothing about later steps.
     */
    if (get(w)->of[WAIT_TO_WORKER].since_ns &&
        waits_hold_up_run(w->coordinator))
        rate_meter_pause(&w->coordinator->rate);
}
