/* SPDX-License-Identifier: Apache-2.0 */
/* What the policy sees of a run in lockstep: a STEP is a push, and a release
 * says which share it wants.  The programs cut their mini-batches by these
 * shares. */
#include "base/clock.h"
#include "core/rundir/event.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"

#include <ebsp/policy.h>

#include <math.h>

/* Work is a multiple of this, so that it has few digits in an event. */
#define WORK_UNIT (1.0 / 256)

/* ---- pushes -------------------------------------------------------------- */

static bool
is_whole(const struct worker_slot *w)
{
    return w->lockstep->call.flags & EBSP_COLLECT_WHOLE;
}

static bool
is_planned(const struct worker_slot *w)
{
    return is_whole(w) && w->lockstep->window.is_planned;
}

/* The times that a test states are the same for all samples. */
double
lockstep_count_work(const struct worker_slot *w)
{
    const struct msg_collect *m = &w->lockstep->call;
    double work = w->lockstep->window.work;

    if (!is_planned(w) || m->samples == 0)
        return 0;
    if (!(work > 0) || scripted_get_share_seconds(w) > 0)
        work = (double)m->samples / (double)m->total;
    return fmin(fmax(round(work / WORK_UNIT), 1) * WORK_UNIT, INT32_MAX);
}

static uint32_t
get_flags(const struct worker_slot *w)
{
    const struct run_lockstep *l = w->coordinator->lockstep;

    return (w->lockstep->call.flags & EBSP_COLLECT_UNTIMED ? EBSP_SHARE_UNTIMED
                                                           : 0) |
           (w->rank == w->coordinator->lead ? EBSP_SHARE_LEADS : 0) |
           (is_whole(w) ? EBSP_SHARE_WHOLE : 0) |
           (is_planned(w) ? EBSP_SHARE_PLANNED : 0) |
           (lockstep_may_take_lead(w) ? EBSP_SHARE_MAY_LEAD : 0) |
           (lockstep_wants_solos(w->coordinator) ? EBSP_SHARE_WANTS_SOLOS : 0) |
           (l->keeps_members ? EBSP_SHARE_STAYS : 0) |
           (trials_is_claimed(&l->trials, TRIAL_OF_LINKS) ? EBSP_SHARE_UNSETTLED
                                                          : 0) |
           (trials_allow(&l->trials, TRIAL_OF_POLICY) ? 0 : EBSP_SHARE_TRIAL);
}

void
lockstep_count_times(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;
    struct work_times t = s->call.times;
    int64_t ns;

    work_times_clamp(&t, s->called_ns - w->coordinator->clock.made_ns);
    ns = t.push_ns + t.push_hidden_ns + t.pull_ns + t.pull_hidden_ns;
    if (s->has_only_notes && ns > s->link_ns)
        s->notes_ns += ns - s->link_ns;
    s->link_ns = ns;
    s->has_only_notes =
        s->call.kind == EBSP_COLLECT_PLAIN && !msg_has_tensors(&s->call);
}

/* Calls that have only notes are no part of the transfer: a script that makes
 * one at every step pays for it however seldom it exchanges. */
int64_t
lockstep_get_transfer(const struct worker_slot *w)
{
    int64_t ns = w->lockstep->link_ns - w->lockstep->notes_ns;

    return ns > 0 ? ns : 0;
}

/* The smallest share that the program computes, if only as a dummy batch.
 * After a failed cut it splits calls, and so takes any share. */
static uint32_t
get_least(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    uint32_t least = co->c.job->program.model.least, safe = 0;

    if (co->lockstep->avoided & EBSP_RESULT_NO_CUTS &&
        !co->lockstep->has_failed_cut)
        safe = (uint32_t)fmin((double)w->lockstep->call.total, INT32_MAX);
    else if (co->lockstep->avoided & EBSP_RESULT_NO_SINGLES)
        safe = 2;
    if (w->lockstep->rank.most > 0 && safe > w->lockstep->rank.most)
        safe = w->lockstep->rank.most;
    return safe > least ? safe : least;
}

void
lockstep_amend_push(const struct worker_slot *w, struct policy_host_push *push)
{
    push->gradient_norm = 0;
    push->bytes = w->lockstep->n_moved;
    push->transfer_ns = push->bytes > 0 ? lockstep_get_transfer(w) : 0;
    push->share =
        (struct policy_host_share){.total = w->lockstep->call.total,
                                   .least = get_least(w),
                                   .most = w->lockstep->rank.most,
                                   .flags = get_flags(w),
                                   .work = lockstep_count_work(w),
                                   .data_ns = w->push_msg.times.data_ns};
    push->share.route = routes_get_forecast(w);
}

void
lockstep_describe_push(const struct worker_slot *w, struct events *e)
{
    struct policy_host_push push;

    lockstep_amend_push(w, &push);
    events_uint(e, "steps", w->push_msg.n_steps);
    events_seconds(e, "away", w->away_ns);
    if (w->lockstep->waited_ns > 0)
        events_seconds(e, "waited", w->lockstep->waited_ns);
    events_uint(e, "total", push.share.total);
    events_uint(e, "least", push.share.least);
    if (push.share.most)
        events_uint(e, "most", push.share.most);
    if (push.share.work > 0)
        events_num(e, "work", push.share.work);
    for (const struct event_flag *f = event_share_flags; f->key; f++)
        if (push.share.flags & f->bit)
            events_int(e, f->key, 1);
    routes_describe_forecast(&push.share.route, e);
}

double
lockstep_get_last_share(const struct worker_slot *w)
{
    return lockstep_is_member(w) && w->push_msg.n_steps > 0
               ? w->lockstep->last_share
               : NAN;
}

/* A STEP brings the times of the one before, so it is given the bytes of that
 * one, too.  States do not count; their bytes are known a little earlier or
 * later than those of the connection. */
static void
count_bytes(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;
    uint64_t n_received = w->sums.bytes_pushed + conn_get_received(w->conn) -
                          w->lockstep->blobs.n_received;
    uint64_t n_sent = w->sums.bytes_pulled + conn_get_sent(w->conn) -
                      w->lockstep->blobs.n_sent;
    /* The coordinator does not see what goes to parameter servers. */
    bool is_known =
        (!w->shared.base || w->has_link) && w->coordinator->c.servers == 0;

    if ((int64_t)(n_received - s->n_received) < 0)
        n_received = s->n_received;
    if ((int64_t)(n_sent - s->n_sent) < 0)
        n_sent = s->n_sent;
    s->n_moved =
        is_known && s->n_sent > 0 ? s->n_pushed + (n_sent - s->n_sent) : 0;
    s->n_pushed =
        s->n_sent > 0 ? n_received - s->n_received : conn_get_received(w->conn);
    s->n_received = n_received;
    s->n_sent = n_sent;
}

/* Notes how much the worker has computed, and so how much its memory holds. */
static void
count_share(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;
    const struct msg_collect *m = &s->call;
    uint64_t at_once = m->samples / m->batches;

    if (is_whole(w))
        at_once = m->samples < m->total ? m->samples : m->total;
    if (at_once > s->rank.proven)
        s->rank.proven = (uint32_t)at_once;
    s->last_share = (double)m->samples / (is_whole(w) ? 1 : m->batches);
    if (is_planned(w))
        s->last_share = lockstep_count_work(w) * (double)m->total;
}

/* Ranks that start again together reach the policy one after the other, and it
 * may begin a round with the first alone.  The push of that rank ends the
 * round, so the others' pushes of the same step belong to none. */
static bool
has_missed_round(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (!co->lockstep->keeps_members)
        return false;
    for (const struct worker_slot *v = co->slot; v < co->slot + co->n_slots;
         v++)
        if (v != w && lockstep_is_member(v) && v->lockstep->has_called &&
            v->lockstep->call.kind == EBSP_COLLECT_STEP &&
            policy_host_get_state(co->host, v->rank) == POLICY_HOST_RUNNING)
            return true;
    return false;
}

/* Members that meet within a pass wait for each other in turns.  What even the
 * slowest has waited is a cost of working together, which the policy must see.
 */
static int64_t
find_common_wait(const struct worker_slot *w)
{
    int64_t ns = clamp_ns(w->lockstep->in_pass_ns, w->lockstep->waited_ns);

    if (ns > 0)
        EACH_MEMBER (v, w->coordinator)
            ns = clamp_ns(v->lockstep->in_pass_ns, ns);
    return ns;
}

void
lockstep_push(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct slot_lockstep *s = w->lockstep;
    struct msg_collect *m = &s->call;

    /* This STEP repeats one that was refused. */
    if (policy_host_get_state(co->host, w->rank) != POLICY_HOST_RUNNING)
        return;
    if (has_missed_round(w))
        return;
    co->clock.now_ns = co->clock.last_event_ns = clock_now_ns();
    work_times_clamp(&m->times, co->clock.now_ns - co->clock.made_ns);
    slot_limit_time(&m->away_ns, co->clock.made_ns);
    adaptive_timeout_add(&w->steps, co->clock.now_ns - w->ordered_ns);
    w->push_msg = (struct msg_push){.iteration = w->order.iteration,
                                    .version = w->order.version,
                                    .n_steps = m->batches,
                                    .samples = m->samples,
                                    .loss = isnan(m->loss) ? 0 : m->loss,
                                    .norm = NAN,
                                    .times = m->times,
                                    .factor = m->slowness};
    w->lacks_loss = !isfinite(m->loss);
    s->waited_ns -= find_common_wait(w);
    w->away_ns = m->away_ns + s->waited_ns;
    w->sums.iterations++;
    w->cuts = 0;
    w->sums.held_ns += s->waited_ns;
    count_bytes(w);
    count_share(w);
    co->lockstep->is_whole = is_whole(w);
    if (m->total > co->lockstep->total)
        co->lockstep->total = m->total;
    if (m->flags & EBSP_COLLECT_TRIAL)
        trials_claim(&co->lockstep->trials, TRIAL_OF_PROGRAM, 0);
    push_accept(w);
    s->waited_ns = 0;
}

void
lockstep_check_step(struct coordinator *co)
{
    struct err err = ERR_INIT;

    EACH_MEMBER (w, co)
        if (policy_host_get_state(co->host, w->rank) != POLICY_HOST_RUNNING)
            err_set(
                &err, ERR_POLICY,
                "policy \"%s\" holds worker %u although all have pushed: in "
                "lockstep it has to work in rounds",
                policy_host_get_policy(co->host), w->rank);
    if (err.code != ERR_OK)
        coordinator_give_up(co, &err);
    else
        lockstep_require_room(co, co->slot[co->lead].lockstep->call.total);
}

/* ---- shares -------------------------------------------------------------- */

/* The planner's share also outlasts a window that was too short for a plan. */
static uint32_t
choose_share(const struct worker_slot *w, const struct policy_host_release *how)
{
    return how->plans && w->coordinator->lockstep->is_whole &&
                   (how->batch == 0 || w->lockstep->window.is_planned)
               ? w->lockstep->window.share
               : how->batch;
}

int
lockstep_take(struct worker_slot *w, const struct policy_host_release *how,
              bool *none, struct err *err)
{
    (void)err;
    *none = false;
    order_begin(&w->order, how);
    w->order.iteration++;
    w->order.version = store_get_version(w->model->ledger.store);
    w->program->samples = ledger_get_samples(&w->model->ledger);
    w->lockstep->share = choose_share(w, how);
    w->lockstep->rests = how->rest;
    w->lockstep->window.is_allowed = how->plans;
    w->lockstep->least_pause_ns = how->pause_ns;
    if (how->recalls)
        lockstep_recall(w->coordinator);
    /* The mini-batches that a loader has read ahead keep their shares. */
    if (how->is_trial)
        trials_claim(&w->coordinator->lockstep->trials, TRIAL_OF_POLICY,
                     w->program->ahead);
    w->lockstep->sync = (struct msg_sync){how->steps, how->bits, how->overlap};
    return 0;
}

struct msg_sync
lockstep_get_sync(const struct coordinator *co)
{
    struct msg_sync sync = {.steps = 1};

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct msg_sync *own = &w->lockstep->sync;

        if (!lockstep_is_member(w))
            continue;
        if (own->steps > sync.steps)
            sync.steps = own->steps;
        if (own->overlap > sync.overlap)
            sync.overlap = own->overlap;
        if (own->bits > 0 && (sync.bits == 0 || own->bits < sync.bits))
            sync.bits = own->bits;
    }
    return sync;
}

/* What the shares add up to.  Only policy and planner know how many whole
 * mini-batches they divide. */
static uint64_t
count_shared(const struct coordinator *co)
{
    uint64_t n = 0;

    if (!co->lockstep->is_whole)
        return co->lockstep->total;
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++)
        n += lockstep_is_member(w) ? w->lockstep->share : 0;
    return n;
}

uint32_t
lockstep_get_share(const struct worker_slot *w, uint32_t n_members)
{
    const struct coordinator *co = w->coordinator;
    uint64_t equal;

    if (w->lockstep->rests && w->rank != co->lead)
        return 0;
    if (w->lockstep->share > 0)
        return (uint32_t)w->lockstep->share;
    if (w->lockstep->lateness.n_in_row > 0 && w->lockstep->lateness.share > 0)
        return (uint32_t)w->lockstep->lateness.share;
    equal = count_shared(co) / n_members;
    return equal > 0 ? (uint32_t)equal : 1;
}

int
lockstep_check_room(const struct coordinator *co, uint64_t total,
                    struct err *err)
{
    uint64_t room = 0, largest = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        uint64_t most = w->lockstep->rank.most ? w->lockstep->rank.most : total;

        if (!slot_is(w, SLOT_IN_RUN))
            continue;
        room += most;
        largest = most > largest ? most : largest;
    }
    if (co->lockstep->is_whole && largest < total)
        return err_set(err, ERR_CONFIG,
                       "a mini-batch has %llu samples and is computed whole, "
                       "but the largest limit of a worker (max_batch) is %llu: "
                       "accumulate more and smaller mini-batches in the script",
                       (unsigned long long)total, (unsigned long long)largest);
    if (room >= total)
        return 0;
    return err_set(
        err, ERR_CONFIG,
        "a mini-batch has %llu samples, but the limits of all workers "
        "(max_batch) add up to %llu: add a worker, or accumulate "
        "smaller mini-batches in the script",
        (unsigned long long)total, (unsigned long long)room);
}

void
lockstep_require_room(struct coordinator *co, uint64_t total)
{
    struct err err = ERR_INIT;

    if (lockstep_check_room(co, total, &err) != 0)
        coordinator_give_up(co, &err);
}

/* Its last good share becomes its limit, or half of the bad one if that has
 * once been good, too.  But the only member keeps a share that was good,
 * because no other would take the rest. */
void
lockstep_limit_share(struct worker_slot *w, uint64_t samples)
{
    struct coordinator *co = w->coordinator;
    uint32_t proven = w->lockstep->rank.proven;
    uint64_t most = proven > 0 && proven < samples ? proven : samples / 2;

    if (samples == 0) {
        log_warn(co->c.log, "run",
                 "worker %u (%s) has run out of memory outside of its share, "
                 "so a limit would not help: if it evaluates there, use "
                 "smaller mini-batches for that%s",
                 w->rank, w->host,
                 co->c.job->program.is_ddp
                     ? ""
                     : "; with ebsp.join, `if ebsp.evaluates():` leaves it to "
                       "one worker");
        return;
    }
    if (most < co->c.job->program.model.least || most > INT32_MAX ||
        (samples <= proven && lockstep_count_members(co) == 1))
        return;
    w->lockstep->rank.most = w->lockstep->rank.proven = (uint32_t)most;
    co->lockstep->has_lacked_memory = true;
    log_warn(co->c.log, "run",
             "worker %u (%s) has no memory for %llu samples, and gets at most "
             "%llu from now on; next time say --max-batch %u:%llu",
             w->rank, w->host, (unsigned long long)samples,
             (unsigned long long)most, w->rank, (unsigned long long)most);
}
