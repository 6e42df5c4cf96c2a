/* SPDX-License-Identifier: Apache-2.0 */
/* A member that enters with a state is on probation until its first exchange.
 * It has nothing that the others lack, so they go on without it as soon as
 * waiting for it no longer pays. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

#include <math.h>

#define SHORT_S 2.0 /* so much of a transfer is always waited for */
/* A transfer may be too slow for this time, and for a part of the time that it
 * has gone well.  A stop only takes the time to measure it. */
#define HICCUP_S      5.0
#define HICCUP_PART   0.1
#define STOP_HICCUP_S 1.0
/* A program may keep the others waiting for this time and so many steps. */
#define SILENT_S     10.0
#define SILENT_STEPS 10
#define UNSEEN_S     2.0 /* a sum travels for two heartbeats before that shows */

static void
let_go(struct worker_slot *w, const char *why, const char *remedy)
{
    log_line(w->coordinator->c.log,
             w->lockstep->rank.n_let_go == 0 ? LOG_WARN : LOG_INFO, "run",
             "the others go on without worker %u (%s), because %s%s", w->rank,
             w->host, why,
             w->coordinator->lockstep->stop.asked_ns
                 ? ""
                 : ": it rests, and is tried again later");
    lockstep_note_rest(w, why, remedy);
    admission_put_off(w);
    windows_lose(w);
    lockstep_dismiss(w, MEMBER_REFUSED, "it rests");
}

/* ---- while its state travels --------------------------------------------- */

static bool
awaits_state(const struct worker_slot *w)
{
    return w->lockstep->blobs.offer.holds_result &&
           w->lockstep->call.kind == EBSP_COLLECT_ENTER;
}

/* The workers of a machine wait for the same transfer. */
static void
end_transfer(const struct worker_slot *receiver, double state_s)
{
    const struct coordinator *co = receiver->coordinator;

    EACH_MEMBER (w, co) {
        if (!awaits_state(w) || !blobs_are_neighbours(w, receiver) ||
            !admission_may_let_go(w))
            continue;
        lockstep_reopen_call(w);
        w->lockstep->newcomer.seen_state_s = state_s;
        let_go(w,
               co->lockstep->stop.asked_ns
                   ? "the run stops before its state has arrived"
                   : "its state would take longer than the run is expected "
                     "to last",
               "only a longer training or a faster link can use it");
    }
}

/* The rate is that since the last moment at which the transfer has paid. */
static void
check_transfer(struct worker_slot *w, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;
    const struct offer *o = &w->lockstep->blobs.offer;
    struct slot_newcomer *n = &w->lockstep->newcomer;
    bool stops = co->lockstep->stop.asked_ns != 0;
    double all = (double)o->blob->shm.n_bytes, sent = (double)o->n_sent;
    double since_s = clock_seconds(now_ns - n->paid_ns);
    double moved = sent - n->paid_bytes;
    double worth_s = fmax(SHORT_S, stops ? 0 : admission_time_rest(co));
    double hiccup_s =
        HICCUP_S + HICCUP_PART * clock_seconds(n->paid_ns - w->ordered_ns);

    if (n->paid_ns == 0 || (all - sent) * since_s <= worth_s * moved) {
        n->paid_ns = now_ns;
        n->paid_bytes = sent;
    } else if (clock_seconds(deadline_get_elapsed(co, n->paid_ns, now_ns)) >
               (stops ? STOP_HICCUP_S : hiccup_s)) {
        end_transfer(w, all * since_s / fmax(moved, 1));
    }
}

/* ---- when it has the state ----------------------------------------------- */

/* The agent gives up its part in the present sum with its connection. */
static void
cut_loose(struct worker_slot *w, const char *why, const char *remedy)
{
    let_go(w, why, remedy);
    if (w->conn)
        conn_close(w->conn, false);
}

/* The patience doubles with each try, so a slow start succeeds in the end. */
static void
check_program(struct worker_slot *w, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;
    double idle_s =
        fmin(clock_seconds(waits_get_idle(w, lead->called_ns, now_ns)),
             clock_seconds(w->stall.delay_ns));
    double limit_s = fmax(admission_time_state(w),
                          SILENT_S + SILENT_STEPS * admission_time_step(co) *
                                         lockstep_get_sync(co).steps);

    if (!lead->has_called || co->lockstep->stop.asked_ns ||
        idle_s <= ldexp(limit_s, w->lockstep->rank.n_let_go) ||
        !admission_may_let_go(w))
        return;
    cut_loose(w, "its program does not come to its first step",
              "look at its output in the run directory");
}

/* ---- its first exchange -------------------------------------------------- */

static void
watch_sum(struct worker_slot *w, int64_t now_ns)
{
    EACH_MEMBER (member, w->coordinator)
        if (w->lockstep->newcomer.flow_ns == 0 && waits_is_sum_moving(member))
            w->lockstep->newcomer.flow_ns = now_ns;
}

static bool
brings_slowest_link(const struct worker_slot *w)
{
    EACH_MEMBER (other, w->coordinator)
        if (other->lockstep->membership == MEMBER_ACTIVE &&
            blobs_are_neighbours(w, other))
            return false;
    return routes_find_bottleneck(w) == w;
}

/* A wait may include the time in which the newcomer loads its state, and a sum
 * also trickles during a slow backward pass.  So the shorter counts. */
static void
judge_exchange(struct worker_slot *w, int64_t waited_ns)
{
    const struct coordinator *co = w->coordinator;
    struct slot_newcomer *n = &w->lockstep->newcomer;
    int64_t seen_ns = deadline_get_elapsed(co, n->flow_ns, clock_now_ns());

    n->hopeless_rate = 0;
    if (n->flow_ns && w->rank != co->lead && brings_slowest_link(w))
        n->hopeless_rate = admission_judge_exchange(
            w,
            fmin(clock_seconds(waited_ns), UNSEEN_S + clock_seconds(seen_ns)));
}

/* Nobody waits for the sum of a member without samples, so that travels while
 * the others make their next step. */
static bool
only_receives(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;

    return s->membership == MEMBER_ON_PROBATION && s->is_newcomer &&
           w->rank != w->coordinator->lead && s->call.samples == 0 &&
           !s->newcomer.has_only_received;
}

/* The policy would hear of this exchange only at the end of the next. */
void
probation_count_step(struct coordinator *co)
{
    EACH_MEMBER (w, co) {
        judge_exchange(w, co->slot[co->lead].lockstep->routes.moving_ns);
        w->lockstep->newcomer.flow_ns = 0;
    }
    EACH_MEMBER (w, co) {
        if (w->lockstep->newcomer.hopeless_rate > 0 &&
            admission_may_let_go(w)) {
            co->lockstep->has_changed = true;
        } else if (only_receives(w)) {
            w->lockstep->newcomer.has_only_received = true;
        } else {
            member_set_state(w, MEMBER_ACTIVE);
            w->lockstep->rank.n_let_go = 0;
        }
    }
}

static void
blame_link(struct worker_slot *w)
{
    char why[160], rate[32];

    str_printf(
        why, sizeof why,
        "an all-reduce over its link (about %s) takes far longer than their "
        "whole step",
        routes_show_rate(rate, w->lockstep->newcomer.hopeless_rate));
    survey_renew_host(w);
    cut_loose(w, why, REST_LINK_REMEDY);
}

/* ---- all of these -------------------------------------------------------- */

void
probation_check(struct coordinator *co)
{
    if (co->slot[co->lead].lockstep->blobs.offer.holds_result)
        return;
    EACH_MEMBER (w, co) {
        const struct slot_lockstep *s = w->lockstep;

        if (s->membership != MEMBER_ON_PROBATION || w->rank == co->lead)
            continue;
        if (s->is_newcomer && !awaits_state(w))
            watch_sum(w, clock_now_ns());
        if (s->has_called && s->newcomer.has_only_received)
            judge_exchange(w, lockstep_get_transfer(w));
        if (s->newcomer.hopeless_rate > 0 && admission_may_let_go(w) &&
            (!s->has_called || s->newcomer.has_only_received))
            blame_link(w);
        else if (s->has_called)
            continue;
        else if (awaits_state(w) &&
                 w->lockstep->blobs.offer.stage == OFFER_SENDING)
            check_transfer(w, clock_now_ns());
        else if (!awaits_state(w) && s->is_newcomer)
            check_program(w, clock_now_ns());
    }
}
