/* SPDX-License-Identifier: Apache-2.0 */
/* Deals the whole steps of programs that count them (EBSP_START_WHOLE_STEPS).
 *
 * Every program passes through all steps, and skips those that it is not dealt.
 * It cannot go back.  So a step that a lost worker has left goes to a program
 * that has not passed it, which is a replacement as a rule.  If there is none,
 * another program starts again, or else the step is left out.
 *
 * At the end of an epoch a program waits for the steps of the others.  Its
 * worker stays in the policy, because many policies let one that joins wait for
 * their next barrier.  If the policy holds those steps until this worker has
 * pushed, its program pushes no movement. */
#include "base/clock.h"
#include "live/coordinator/program/program.h"

#include <ebsp/policy.h>

#include <math.h>

/* Up to so many workers' movements are added in full; see ebsp-limits(7). */
#define MOST_ADDED 4.0

static uint64_t
count_done(const struct coordinator *co)
{
    return assign_get_done(co->model->ledger.assign);
}

/* Returns the lowest step from `first` on that waits for a worker. */
static uint64_t
find_next(const struct coordinator *co, uint64_t first)
{
    return assign_peek_from(co->model->ledger.assign, first);
}

static uint64_t
get_larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---- the lead ------------------------------------------------------------ */

static bool
has_lead(const struct coordinator *co)
{
    return co->slot[co->lead].program->place.leads;
}

/* Returns who should lead now that w gets an order, or NULL if that has to
 * wait.  The files of a joiner never reach the user, and a new program has not
 * seen the evaluations so far.  A program with an order may be behind its last
 * step already, and would then never learn that it leads. */
static struct worker_slot *
find_lead(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct worker_slot *best = w;

    EACH_SLOT (v, co) {
        if (!slot_is(v, SLOT_TAKING_PART) || v->seat || v->program->has_ended)
            continue;
        if (w->seat)
            return NULL;
        if (!best->program->has_trained && !v->program->is_working &&
            (v->program->has_trained || v->rank < best->rank))
            best = v;
    }
    return best;
}

/* The lead stays until it is lost, because its program has the results. */
static void
choose_lead(struct worker_slot *ordered)
{
    struct coordinator *co = ordered->coordinator;
    struct worker_slot *w;

    if (has_lead(co) || co->program->lead_has_ended)
        return;
    w = find_lead(ordered);
    if (!w)
        return;
    co->lead = w->rank;
    co->first_output = FIRST_SHOWN_UNTIL_REPLACED;
    w->program->place.leads = true;
    w->program->place.rests = false;
}

/* ---- steps that all programs have passed --------------------------------- */

/* Returns the worker whose program has to start again, or NULL.  A step behind
 * the last one of the script is dealt and left, too, but is never reached. */
static struct worker_slot *
find_restart(const struct coordinator *co)
{
    uint64_t left = find_next(co, 0);
    struct worker_slot *chosen = NULL;

    if (left >= co->program->n_reached)
        return NULL;
    EACH_SLOT (w, co) {
        if (slot_is(w, SLOT_REMAINING) && !w->is_vacant &&
            w->program->place.first <= left)
            return NULL;
        if (slot_is(w, SLOT_TAKING_PART) && !w->seat &&
            (!chosen || !w->program->place.leads))
            chosen = w;
    }
    return chosen;
}

static void
leave_out(struct worker_slot *w, struct prefetch_queue *q, uint32_t n,
          const char *why)
{
    struct coordinator *co = w->coordinator;

    log_warn(co->c.log, "run", "step %llu is left out, because %s",
             (unsigned long long)q->v->at.first + 1, why);
    verdict_add(&co->verdict, VERDICT_DIFFERENT, "steps were left out");
    program_skip(w, q, n, why);
}

/* An idle program waits in a call, so it leaves no file half written.  Returns
 * whether a step was left out instead. */
static bool
go_back_if_due(struct coordinator *co)
{
    struct worker_slot *w = find_restart(co);
    struct dealt left = {0};

    if (!w || w->state != SLOT_IDLE)
        return false;
    if (!co->program->may_not_return) {
        log_warn(co->c.log, "run",
                 "worker %u (%s) starts again, because all programs have "
                 "skipped step %llu, which another worker has left undone",
                 w->rank, w->host, (unsigned long long)find_next(co, 0) + 1);
        coordinator_worker_restart(co, w, "it goes back to a step");
    } else if (assign_take_from(co->model->ledger.assign, 0, &left.at)) {
        leave_out(w, &(struct prefetch_queue){.v = &left, .n = 1}, 1,
                  "no program can go back to it");
        return true;
    }
    return false;
}

/* ---- the end of an epoch ------------------------------------------------- */

/* All would wait for a step that ends later than the rest of its epoch.  Rounds
 * do not depend on any time, so that their runs can be repeated. */
static bool
would_delay_epoch(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct step_place *own = &w->program->place;
    uint64_t next = find_next(co, own->first), n_meanwhile = 0;
    int64_t now = clock_now_ns();

    if (program_has_rounds(co) || next < co->program->n_reached ||
        next >= own->epoch_end || own->epoch_end - next > WIRE_MAX_DEALT / 2)
        return false;
    EACH_SLOT (v, co) {
        const struct step_place *other = &v->program->place;
        int64_t free_ns =
            v->program->is_working ? v->ordered_ns + other->step_ns - now : 0;
        int64_t spare_ns = own->step_ns - (free_ns > 0 ? free_ns : 0);

        if (v != w && v->state == SLOT_READY && other->first <= next &&
            other->step_ns > 0 && spare_ns > 0)
            n_meanwhile += (uint64_t)(spare_ns / other->step_ns);
    }
    return n_meanwhile >= own->epoch_end - next;
}

/* Deals the worker the first step of the next epoch.  Its agent never hears of
 * the steps before that, so they get no serial numbers. */
static int
leave_epoch_to_others(struct worker_slot *w, struct err *err)
{
    struct dealer *d = &w->coordinator->program->dealer;
    struct prefetch_queue *q = program_get_queue(w);
    const struct step_place *own = &w->program->place;
    uint32_t n = 0;

    for (;; n++) {
        if (dealer_fill_from(d, w->rank, n + 1, own->first, err) != 0)
            return -1;
        if (q->n == n || q->v[n].at.first >= own->epoch_end)
            break;
    }
    if (dealer_give_back(d, w->rank, n, err) != 0)
        return -1;
    q->serial -= n;
    return 0;
}

static bool
is_anyone_before(const struct coordinator *co, uint64_t step)
{
    EACH_SLOT (w, co) {
        const struct prefetch_queue *q = program_get_queue(w);

        if (w->program->is_working && q->n > 0 && q->v->at.first < step)
            return true;
    }
    return false;
}

/* Can the workers in the policy take all steps before this one? */
static bool
can_reach(const struct coordinator *co, uint64_t step)
{
    uint64_t left = find_next(co, 0);
    bool has_taker = left >= step;

    EACH_SLOT (w, co) {
        const struct prefetch_queue *q = program_get_queue(w);

        if (w->state != SLOT_READY && q->n > 0 && q->v->at.first < step)
            return false;
        has_taker |= w->state == SLOT_READY && w->program->place.first <= left;
    }
    return has_taker;
}

/* A push without a movement would dilute a mean of local steps. */
static bool
park(struct worker_slot *w)
{
    struct step_place *own = &w->program->place;
    struct run_program *all = w->coordinator->program;

    own->awaited = w->program->used.epoch_end;
    own->first = get_larger(own->first, own->awaited);
    all->n_reached = get_larger(all->n_reached, own->awaited);
    w->program->is_working = own->has_begun = false;
    if (own->is_absent) { /* it is invited like any idle worker */
        own->is_absent = false;
        return true;
    }
    own->is_parked =
        w->order.contribution == EBSP_PUSH_GRADIENT && !w->program->has_model;
    if (own->is_parked)
        w->waited_until_ns = INT64_MAX;
    return own->is_parked;
}

/* Returns whether a worker has left the policy. */
static bool
end_parking(struct coordinator *co)
{
    EACH_SLOT (w, co) {
        struct step_place *own = &w->program->place;

        if (!own->is_parked || is_anyone_before(co, own->awaited))
            continue;
        own->is_parked = false;
        w->waited_until_ns = clock_now_ns();
        if (!can_reach(co, own->awaited)) {
            program_withdraw(w, "it waits for the end of an epoch");
            return true;
        }
        own->awaited = 0;
        own->seen = count_done(co);
        choose_lead(w);
        program_repeat_order(w);
    }
    return false;
}

/* ---- the table ----------------------------------------------------------- */

/* A program that enters beside a lead first skips what is done, and nobody
 * waits for that.  Without a lead it may have to save, so it gets the model at
 * once: its averages and evaluations then see trained weights. */
static uint64_t
admit(struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    uint64_t next = find_next(co, 0), done = count_done(co);

    w->program->place.first = !has_lead(co) ? 0 : next < done ? next : done;
    return w->program->place.first;
}

static bool
has_work(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct step_place *own = &w->program->place;

    if (own->is_absent ||
        (own->rests && has_lead(co) && program_get_queue(w)->n == 0 &&
         find_next(co, 0) >= co->slot[co->lead].program->place.first))
        return false;
    return count_done(co) >= own->awaited && find_restart(co) != w;
}

/* A program still has the movement of its last step, unless its agent has added
 * that to a model.  So it can be dealt that step once more. */
static int
add_to_queue(struct worker_slot *w, uint32_t wanted, uint32_t epoch,
             struct err *err)
{
    const struct prefetch_queue *q = program_get_queue(w);
    struct slot_program *p = w->program;

    (void)epoch;
    if (dealer_fill_from(&w->coordinator->program->dealer, w->rank, wanted,
                         p->place.first, err) != 0)
        return -1;
    if (q->n > 0)
        p->place.first =
            get_larger(p->place.first,
                       q->v[q->n - 1].at.first + (q->n > 1 || p->has_model));
    return 0;
}

static int
fill_queue(struct worker_slot *w, uint32_t wanted, bool *has_any,
           struct err *err)
{
    *has_any = has_work(w);
    if (!*has_any)
        return 0;
    if (wanted == 1 && program_get_queue(w)->n == 0 && would_delay_epoch(w) &&
        leave_epoch_to_others(w, err) != 0)
        return -1;
    return add_to_queue(w, wanted, 0, err);
}

static void
begin_order(struct worker_slot *w, const struct policy_host_release *how)
{
    choose_lead(w);
    w->program->has_trained = true;
    w->program->place.has_begun = false;
    if (!how->keep)
        w->program->place.seen = count_done(w->coordinator);
}

static double
weigh_movement(const struct coordinator *co)
{
    double n = fmax(coordinator_count(co, SLOT_TAKING_PART), 1);
    const double weight[] = {
        [PROGRAM_MOVEMENTS_AUTO] = fmin(MOST_ADDED / n, 1),
        [PROGRAM_MOVEMENTS_ADD] = 1,
        [PROGRAM_MOVEMENTS_AVERAGE] = 1 / n,
    };

    return weight[co->c.job->program.movements];
}

/* A step is stale by those of other workers that are pushed before it, and that
 * its parameters have lacked. */
static void
count_staleness(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct verdict_staleness *s = &co->verdict.staleness;
    struct step_place *own = &w->program->place;
    uint64_t before =
        count_done(co) + co->model->ledger.added.n + co->model->ledger.carried;
    uint64_t stale;

    EACH_SLOT (v, co)
        before += v == w ? 0 : v->order.n;
    stale = before > own->seen ? before - own->seen : 0;
    own->seen += w->order.n;
    s->steps += w->order.n;
    s->sum += stale * w->order.n;
    s->max = get_larger(s->max, stale);
    if (stale > 0)
        verdict_add(&co->verdict, VERDICT_DIFFERENT,
                    "the workers have stepped side by side, which acts like "
                    "stale gradients");
}

/* An evaluation makes one step look long, so the shorter of two counts. */
static void
note_push(struct worker_slot *w)
{
    struct step_place *own = &w->program->place;
    struct run_program *all = w->coordinator->program;
    const struct order *s = &w->order;
    int64_t ns;

    if (s->n == 0)
        return;
    ns = (clock_now_ns() - w->ordered_ns) / s->n;
    own->step_ns = ns < own->last_ns ? ns : own->last_ns;
    own->last_ns = ns;
    own->n_since_delay++;
    own->epoch_end = w->program->used.epoch_end;
    all->n_reached = get_larger(all->n_reached, s->cursor[s->n - 1].first + 1);
    count_staleness(w);
}

/* No other program can go back to the steps of a bad push. */
static void
leave_out_bad(struct worker_slot *w)
{
    leave_out(w, program_get_queue(w), program_count_used(w),
              "its push was bad");
}

static void
settle(struct coordinator *co)
{
    if (end_parking(co) || absence_check(co) || go_back_if_due(co))
        coordinator_settle(co);
}

const struct dealing dealing_of_steps = {
    .depends_on_lead = true,
    .admit = admit,
    .has_work = has_work,
    .fill_queue = fill_queue,
    .add_to_queue = add_to_queue,
    .begin_order = begin_order,
    .count_done = count_done,
    .weigh_movement = weigh_movement,
    .on_skipped = park,
    .on_accepted = note_push,
    .pass_on = leave_out_bad,
    .on_settled = settle,
};
