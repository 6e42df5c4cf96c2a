/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "base/os/test_hooks.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "net/io/alarm.h"

#include <string.h>

static int64_t
round_time(int64_t ns)
{
    return clamp_ns(ns, WIRE_MAX_PASS_NS) / PLAN_TICK_NS * PLAN_TICK_NS;
}

static bool
is_open(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->window.part.is_in)
            return true;
    return false;
}

bool
windows_are_planned(const struct coordinator *co)
{
    struct msg_sync sync = lockstep_get_sync(co);

    return co->slot[co->lead].lockstep->window.is_allowed &&
           !co->lockstep->keeps_members && sync.steps == 1 &&
           sync.overlap == 0 && lockstep_count_members(co) > 1;
}

bool
windows_is_waiting(const struct worker_slot *w)
{
    const struct window_part *p = &w->lockstep->window.part;

    return p->serial != 0 && !p->is_paused && !p->is_closed &&
           (p->n_in_hand == 0 || w->lockstep->window.scripted.first);
}

/* ---- decisions ----------------------------------------------------------- */

/* The message has the advice of the planner's last decision. */
static void
send_grant(struct worker_slot *w, uint64_t serial, uint32_t batch)
{
    struct msg_grant *m = &w->lockstep->window.sent;
    struct buf body = BUF_INIT(64);

    if (m->serial == 0)
        m->most_size = UINT64_MAX;
    m->serial = serial;
    m->batch = batch;
    m->sent_ns = clock_now_ns() - w->coordinator->clock.made_ns;
    msg_put_grant(&body, m);
    if (w->conn)
        conn_send_or_close(w->conn, MSG_GRANT, &body);
    buf_release(&body);
}

static void
close_part(struct worker_slot *w)
{
    struct window_part *p = &w->lockstep->window.part;

    if (p->serial != 0 && !p->is_closed)
        send_grant(w, p->serial, MSG_GRANT_CLOSED);
    p->is_closed = true;
}

static void
set_in_hand(struct worker_slot *w, uint32_t batch, bool has_it)
{
    uint32_t *of = &w->coordinator->lockstep->windows.batch[batch].in_hand_of;
    uint32_t *n = &w->lockstep->window.part.n_in_hand;

    if (has_it == (*of == w->rank + 1))
        return;
    *of = has_it ? w->rank + 1 : 0;
    *n = has_it ? *n + 1 : *n - 1;
}

static void
carry_out(struct worker_slot *w, const struct window_decision *d)
{
    struct slot_window *s = &w->lockstep->window;

    if (s->part.serial == 0)
        return;
    s->sent = (struct msg_grant){.serial = s->part.serial,
                                 .flags = d->flags,
                                 .kept = d->kept,
                                 .kept_size = d->kept_size,
                                 .most_size = d->most_size};
    if (d->batch != WINDOW_NO_BATCH) {
        set_in_hand(w, d->batch, true);
        w->coordinator->lockstep->windows.batch[d->batch].is_told = false;
        send_grant(w, s->part.serial, d->batch);
    } else if (d->is_closed == s->part.is_closed) {
        send_grant(w, s->part.serial, MSG_GRANT_ADVICE);
    }
    if (d->is_closed)
        close_part(w);
}

static void
note_told(struct worker_slot *w, const struct plan_input *in)
{
    struct run_windows *r = &w->coordinator->lockstep->windows;

    w->lockstep->window.part.is_paused = false;
    for (const struct ebsp_pass *p = in->pass; p < in->pass + in->n; p++) {
        r->batch[p->batch].is_told = true;
        set_in_hand(w, p->batch,
                    p->state == EBSP_PASS_KEPT || p->state == EBSP_PASS_BEGUN);
    }
    for (uint32_t i = 0; (in->flags & EBSP_PASSES_DONE) && i < r->batches; i++)
        if (!r->batch[i].is_told)
            set_in_hand(w, i, false);
}

/* The planner's clock is rounded down, so the alarm comes a tick later. */
static void
set_alarm(const struct coordinator *co)
{
    const struct run_windows *r = &co->lockstep->windows;
    int64_t wake_ns = window_get_wake(r->plan.planner);

    alarm_set(r->alarm,
              wake_ns < INT64_MAX / 2 && !r->is_scripted && is_open(co)
                  ? co->clock.made_ns + wake_ns + PLAN_TICK_NS
                  : INT64_MAX);
}

static int
take_input(struct coordinator *co, struct plan_input *in, struct err *err)
{
    struct run_windows *r = &co->lockstep->windows;
    int64_t now_ns = clock_now_ns();

    if (!r->is_scripted)
        r->now_ns = (now_ns - co->clock.made_ns) / PLAN_TICK_NS * PLAN_TICK_NS;
    in->now_ns = r->now_ns;
    if (plan_take(&r->plan, in, err) != 0)
        return -1;
    for (uint32_t i = 0; i < r->plan.n_decisions; i++)
        carry_out(&co->slot[r->plan.decision[i].rank], &r->plan.decision[i]);
    event_plan_write(&r->plan, in, co->c.events, now_ns);
    return 0;
}

void
windows_plan(struct coordinator *co, struct plan_input in)
{
    if (!co->lockstep->windows.plan.planner ||
        co->state.phase != COORDINATOR_TRAINING)
        return;
    if (in.kind == PLAN_TELL)
        note_told(&co->slot[in.rank], &in);
    (void)take_input(co, &in, NULL); /* only PLAN_NEW can fail */
    set_alarm(co);
}

static void
on_alarm(void *ctx)
{
    if (is_open(ctx))
        windows_plan(ctx, (struct plan_input){.kind = PLAN_WAKE});
}

/* ---- members that take no more ------------------------------------------- */

static void
pause_part(struct worker_slot *w)
{
    struct window_part *p = &w->lockstep->window.part;
    bool is_news;

    windows_script_flush(w);
    is_news = p->is_in && !p->is_paused && !p->is_closed;
    p->is_paused = true;
    if (is_news)
        windows_plan(w->coordinator,
                     (struct plan_input){.kind = PLAN_PAUSE, .rank = w->rank});
    windows_script_advance(w->coordinator);
}

void
windows_note_call(struct worker_slot *w)
{
    const struct window_planner *p =
        w->coordinator->lockstep->windows.plan.planner;
    struct slot_lockstep *l = w->lockstep;
    struct slot_window *s = &l->window;

    pause_part(w);
    if (l->call.kind != EBSP_COLLECT_STEP)
        return;
    slot_limit_time(&l->call.idle_ns, w->coordinator->clock.made_ns);
    l->waited_ns += l->call.idle_ns;
    l->behind_ns += l->call.idle_ns;
    s->is_planned = s->part.serial != 0;
    s->work = s->is_planned ? window_get_work(p, w->rank) : 0;
    /* Shares are relative, so all have to be of the same moment. */
    EACH_MEMBER (v, w->coordinator)
        if (v->lockstep->window.part.is_in)
            v->lockstep->window.share = window_get_share(p, v->rank);
}

void
windows_leave(struct worker_slot *w)
{
    windows_script_flush(w);
    close_part(w);
    w->lockstep->window.part = (struct window_part){0};
}

void
windows_lose(struct worker_slot *w)
{
    windows_leave(w);
    if (!w->lockstep->window.is_known)
        return;
    windows_plan(w->coordinator,
                 (struct plan_input){.kind = PLAN_LOSE, .rank = w->rank});
    windows_script_advance(w->coordinator);
}

void
windows_end(struct coordinator *co)
{
    EACH_SLOT (w, co)
        windows_leave(w);
}

void
windows_reset(struct coordinator *co)
{
    struct run_windows *r = &co->lockstep->windows;

    windows_end(co);
    plan_state_release(&r->plan);
    alarm_close(r->alarm);
    r->alarm = NULL;
    EACH_SLOT (w, co)
        w->lockstep->rank.failed_size = 0;
}

/* ---- opening ------------------------------------------------------------- */

static int64_t
get_round_trip(const struct worker_slot *w)
{
    int64_t ns = adaptive_timeout_median_ns(&w->lockstep->window.round_trips);

    if (ns >= 0)
        return ns;
    if (w->meter.path.latency == 0 && routes_have_members(w->coordinator))
        return routes_get_round_trip(w);
    return (int64_t)(2 * w->meter.path.latency * NS_PER_S);
}

/* The part of a sum that a backward pass could hide.  Where no cable is
 * measured, it is what the shorter of two sums has taken beyond the round trip.
 */
static int64_t
get_exchange_time(struct coordinator *co)
{
    int64_t ns = routes_have_members(co) ? routes_get_cable_time(co) : 0;
    int64_t before_ns = co->lockstep->windows.transfer_ns;

    if (co->lockstep->hiding.wants_few_parts)
        return 0;
    if (ns > 0)
        return ns;
    EACH_MEMBER (w, co) {
        const struct work_times *t = &w->push_msg.times;
        int64_t own_ns = t->push_ns + t->pull_ns - get_round_trip(w);

        if (own_ns > ns && !lockstep_shares_sum(w))
            ns = own_ns;
    }
    co->lockstep->windows.transfer_ns = ns;
    return clamp_ns(ns, before_ns);
}

static int
make_planner(struct coordinator *co, struct err *err)
{
    struct run_windows *r = &co->lockstep->windows;

    r->is_scripted = test_times_get_us(true, 0, 1, 1) > 0;
    if (!r->alarm && !(r->alarm = alarm_new(co->loop, on_alarm, co, err)))
        return -1;
    return take_input(
        co, &(struct plan_input){.kind = PLAN_NEW, .n = co->n_slots}, err);
}

static int
open_window(struct coordinator *co, const struct msg_passes *m, struct err *err)
{
    struct run_windows *r = &co->lockstep->windows;
    struct window_member member[WIRE_MAX_MEMBERS];
    struct plan_input in = {
        .kind = PLAN_OPEN, .member = member, .batches = m->batches};

    if (!r->plan.planner && make_planner(co, err) != 0)
        return -1;
    r->window = m->window;
    r->batches = m->batches;
    memset(r->batch, 0, m->batches * sizeof *r->batch);
    EACH_MEMBER (w, co) {
        w->lockstep->window.part = (struct window_part){.is_in = true};
        w->lockstep->window.is_known = true;
        member[in.n++] = (struct window_member){
            w->rank, r->is_scripted ? 0 : round_time(get_round_trip(w))};
    }
    in.exchange_ns = r->is_scripted ? 0 : round_time(get_exchange_time(co));
    windows_plan(co, in);
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called)
            pause_part(w);
    return 0;
}

/* ---- news of a member ---------------------------------------------------- */

/* The news of a last pass may have queued behind its gradients. */
static void
count_round_trip(struct worker_slot *w, const struct msg_passes *m)
{
    struct slot_window *s = &w->lockstep->window;
    int64_t now_ns = clock_now_ns() - w->coordinator->clock.made_ns;

    if (m->echo_ns > 0 && !s->part.is_closed)
        adaptive_timeout_add(&s->round_trips, round_time(now_ns - m->echo_ns));
}

static void
watch_memory(struct worker_slot *w, const struct ebsp_pass *p)
{
    struct slot_window *s = &w->lockstep->window;
    uint64_t *failed = &w->lockstep->rank.failed_size,
             size = window_get_size(p);

    if (p->state == EBSP_PASS_BEGUN)
        s->lacks_memory = s->has_new_limit = false;
    if (p->state != EBSP_PASS_NO_MEMORY || size == 0)
        return;
    s->lacks_memory = w->coordinator->lockstep->has_lacked_memory = true;
    s->has_new_limit = *failed == 0 || size < *failed;
    if (!s->has_new_limit)
        return;
    *failed = size;
    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) has no memory for a mini-batch whose tensors have "
             "%llu elements, and gets only smaller ones from now on",
             w->rank, w->host, (unsigned long long)size);
}

static int
tell_planner(struct worker_slot *w, struct msg_passes *m, struct err *err)
{
    struct ebsp_pass *pass = mem_alloc(m->n_passes, sizeof *pass);
    const struct plan_input in = {.kind = PLAN_TELL,
                                  .rank = w->rank,
                                  .n = m->n_passes,
                                  .pass = pass,
                                  .flags = m->flags,
                                  .load_ns = round_time(m->load_ns)};
    int r = 0;

    if (!pass)
        return err_nomem(err);
    for (struct ebsp_pass *p = pass; p < pass + m->n_passes; p++) {
        *p = msg_get_pass(&m->passes);
        p->ns = round_time(p->ns + PLAN_TICK_NS - 1);
        watch_memory(w, p);
    }
    if (w->coordinator->lockstep->windows.is_scripted)
        r = windows_script_tell(w, &in, m->slowness, err);
    else
        windows_plan(w->coordinator, in);
    mem_free(pass);
    return r;
}

static bool
is_of_open_window(const struct worker_slot *w, const struct msg_passes *m)
{
    const struct run_windows *r = &w->coordinator->lockstep->windows;
    const struct window_part *p = &w->lockstep->window.part;

    return p->is_in && m->window == r->window && m->batches == r->batches &&
           (p->serial == 0 || p->serial == m->serial);
}

int
windows_on_passes(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;
    struct msg_passes m;

    if (msg_get_passes(&m, body, h->body_len, err) != 0)
        return -1;
    count_round_trip(w, &m);
    if (lockstep_is_member(w) && co->state.phase == COORDINATOR_TRAINING &&
        !is_open(co) && open_window(co, &m, err) != 0)
        return -1;
    if (is_of_open_window(w, &m)) {
        w->lockstep->window.part.serial = m.serial;
        return tell_planner(w, &m, err);
    }
    pause_part(w);
    if (w->lockstep->window.sent.serial != m.serial)
        send_grant(w, m.serial, MSG_GRANT_CLOSED);
    return 0;
}
