/* SPDX-License-Identifier: Apache-2.0 */
/* Judges a worker by its link before any state is made for it.  The worker is
 * taken to compute in no time, and to exchange as cheaply as the policy ever
 * would.  If it cannot shorten the run even so, it stays out.  All other cases
 * are left to the policy, which tries the worker. */
#include "base/clock.h"
#include "base/str.h"
#include "core/job/emulation.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

/* A try takes a state and about so many exchanges.  If that is short, it is
 * better than a forecast. */
#define TRY_EXCHANGES 7
#define SHORT_TRY_S   2.0

/* A policy times so many exchanges before it makes them cheaper. */
#define TIMED_EXCHANGES 2

/* If a state takes longer than the first time, a worker waits for the others of
 * its machine, for the second time and that of the state. */
#define SHARED_STATE_S 0.5
#define STARTING_S     10.0

#define KNOWN_STEPS 3    /* their median is not that of a first step */
#define FAR_LONGER  2    /* than a step: one such exchange is evidence enough */
#define HYSTERESIS  1.25 /* a refused worker's times count so much longer */

#define MEASURING_NS      (10 * NS_PER_S) /* a worker waits for that at most */
#define FIRST_INTERVAL_NS clock_limit(30 * NS_PER_S)
#define MOST_INTERVAL_NS  clock_limit(480 * NS_PER_S)
#define MOST_DOUBLINGS    7

/* Before any step is timed, an exchange seems hopeless if it takes longer than
 * both of these, and the lead's link is so many times as fast. */
#define FIRST_EXCHANGE_S 5.0
#define FIRST_VALUE_S    1e-6
#define MUCH_FASTER      4

/* What a worker's link costs. */
struct price {
    double rate;       /* bytes per second, of the exchange */
    double exchange_s; /* for each step of the optimizer, at best */
    double state_s;
    double timing_s; /* that the first exchanges take beyond exchange_s */
};

/* ---- links --------------------------------------------------------------- */

/* A run with scripted times must not depend on measured links. */
static bool
is_judged(const struct worker_slot *w)
{
    return w->has_link || !scripted_has_lockstep_times(w);
}

static double
get_rate(const struct worker_slot *w, uint32_t to)
{
    return survey_get_path_rate(w->coordinator, w->rank, to);
}

static double
time_download(const struct worker_slot *w)
{
    double bytes = (double)lockstep_get_state_bytes(w->coordinator);

    return fmax(w->lockstep->newcomer.seen_state_s,
                is_judged(w) ? bytes / get_rate(w, SURVEY_COORDINATOR) : 0);
}

double
admission_time_state(const struct worker_slot *w)
{
    return isinf(get_rate(w, w->coordinator->lead))
               ? w->lockstep->newcomer.seen_state_s
               : time_download(w);
}

double
admission_time_checkpoint(const struct worker_slot *w)
{
    bool is_known = blobs_is_at_home(w) || w->has_link || !is_judged(w) ||
                    isfinite(survey_get_cable_rate(w->coordinator, w->rank));

    return is_known ? time_download(w) : HUGE_VAL;
}

/* Only a gradient is sure to travel, and other tensors may be constant.  With 0
 * bits the numbers are exact. */
static double
count_exchanged_bytes(const struct worker_slot *w, uint32_t bits)
{
    const struct coordinator *co = w->coordinator;
    double bytes = co->lockstep->routes.costs.exact_bytes;

    if (w->program->needs.push > 0)
        bytes = fmin(bytes, (double)w->program->needs.push);
    if (bits > 0)
        bytes = fmin(bytes, (double)co->model->t->n_floats * bits / 8);
    if (w->program->needs.gradient > 0 &&
        w->program->needs.gradient < w->program->needs.push)
        bytes *=
            (double)w->program->needs.gradient / (double)w->program->needs.push;
    return bytes;
}

static double
time_exchange(const struct worker_slot *w, double rate)
{
    const struct ebsp_bounds *b = policy_host_get_bounds(w->coordinator->host);

    return count_exchanged_bytes(w, b->fewest_bits) / rate /
           fmax(b->most_steps, 1);
}

/* The sums can take the best path to any member.  The state passes through the
 * coordinator. */
static struct price
get_price(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct price p = {.state_s = admission_time_state(w)};
    struct msg_sync sync = lockstep_get_sync(co);

    EACH_MEMBER (member, co)
        p.rate = fmax(p.rate, get_rate(w, member->rank));
    p.exchange_s = time_exchange(w, p.rate);
    p.timing_s =
        TIMED_EXCHANGES * fmax(0, count_exchanged_bytes(w, sync.bits) / p.rate -
                                      sync.steps * p.exchange_s);
    p.state_s = fmax(p.state_s, (double)lockstep_get_state_bytes(co) /
                                    get_rate(w, co->lead));
    return p;
}

/* Returns true while the result is worth waiting for. */
static bool
measure_if_due(struct worker_slot *w)
{
    struct slot_newcomer *n = &w->lockstep->newcomer;
    int64_t now_ns = clock_now_ns();
    bool is_stale = w->lockstep->membership == MEMBER_REFUSED &&
                    now_ns - n->measured_ns > n->interval_ns;

    if (is_stale)
        n->interval_ns = clamp_ns(2 * n->interval_ns, MOST_INTERVAL_NS);
    if (is_stale || n->measured_ns == 0)
        n->measured_ns = now_ns;
    if (is_stale) {
        n->seen_state_s = 0;
        survey_renew_host(w);
    }
    return survey_lacks_rate(w) && now_ns - n->measured_ns < MEASURING_NS;
}

/* ---- the members --------------------------------------------------------- */

void
admission_count_step(struct coordinator *co)
{
    struct run_newcomers *r = &co->lockstep->newcomers;
    const struct gain_step *step = &co->lockstep->gain.meter.step;
    double n_steps = lockstep_get_sync(co).steps;
    uint32_t n_members = lockstep_count_members(co);

    EACH_MEMBER (w, co)
        if (w->lockstep->membership == MEMBER_ON_PROBATION)
            return; /* it is about to leave */
    if (n_members != r->n_members)
        r->steps.n = 0;
    r->n_members = n_members;
    r->step_samples = fmax(r->steps.n > 0 ? r->step_samples : 1,
                           (double)step->samples / n_steps);
    adaptive_timeout_add(&r->steps,
                         llround(step->seconds / n_steps * NS_PER_S));
}

/* Negative if the program has not told its length. */
static double
count_steps_left(const struct coordinator *co)
{
    const struct ledger *l = &co->model->ledger;
    const struct run_newcomers *r = &co->lockstep->newcomers;
    uint64_t last_step = co->slot[co->lead].program->needs.last_step;
    double done = (double)(l->samples - co->lockstep->began.samples);

    if (last_step > 0)
        return (double)last_step - (double)l->steps;
    if (ledger_get_total(l) == 0)
        return -1;
    return ((double)ledger_get_total(l) - done) /
           (r->steps.n > 0 ? r->step_samples
                           : fmax(done / fmax((double)l->steps, 1), 1));
}

/* A training of unknown length is expected to be half done. */
static double
expect_steps_left(const struct coordinator *co)
{
    double n = count_steps_left(co);

    return n < 0 ? (double)co->model->ledger.steps : n;
}

/* Until a resumed run has timed a step, one worker is taken to do the work that
 * all have done before. */
double
admission_time_step(const struct coordinator *co)
{
    const struct adaptive_timeout *steps = &co->lockstep->newcomers.steps;
    const struct checkpoint_state *before = &co->model->before;

    if (steps->n > 0)
        return (double)adaptive_timeout_median_ns(steps) / NS_PER_S;
    return before->wall_seconds / fmax((double)before->steps, 1) *
           co->c.job->workers;
}

double
admission_time_rest(const struct coordinator *co)
{
    return expect_steps_left(co) * admission_time_step(co);
}

/* Members that are about to be dismissed give no room. */
static bool
lacks_room(const struct coordinator *co, const struct worker_slot *without)
{
    const struct run_lockstep *l = co->lockstep;
    uint64_t total = l->total ? l->total : co->c.job->program.model.batch;
    uint64_t room = 0;

    EACH_MEMBER (w, co) {
        uint32_t most = w->lockstep->rank.most;

        if (w == without || w->lockstep->newcomer.is_doubted ||
            w->lockstep->rank.failed_size > 0)
            continue;
        room = (l->is_whole ? 0 : room) + most;
        if (most == 0 || (total > 0 && room >= total))
            return false;
    }
    return true;
}

bool
admission_is_urgent(const struct coordinator *co)
{
    return lacks_room(co, NULL);
}

/* A joiner that leads has to hand over, because its files stay on its machine.
 */
static bool
may_be_refused(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return (policy_host_get_bounds(co->host)->flags & EBSP_BOUND_RESTS) &&
           is_judged(w) && ASK_OPTIONAL(co->placement->has_routes, co) &&
           (w->seat || !co->slot[co->lead].seat);
}

/* A worker that takes over the lead and trains alone needs no exchange.  Only a
 * try can tell whether it is faster, unless its device is plainly no better. */
static bool
may_replace_lead(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct worker_slot *lead = &co->slot[co->lead];

    return !w->seat && (w->program->n_cards > 0 || co->c.emulation->slow ||
                        (lead->program->n_cards == 0 &&
                         strcmp(w->hostname, lead->hostname) != 0));
}

/* A first member that is let go could never take the lead, so a guess at the
 * length of the run is not enough for that. */
bool
admission_may_let_go(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (lacks_room(co, w))
        return false;
    return co->lockstep->stop.asked_ns ||
           (may_be_refused(w) &&
            (w->lockstep->is_newcomer || !may_replace_lead(w) ||
             count_steps_left(co) >= 0));
}

bool
admission_may_leave_behind(const struct worker_slot *w)
{
    return may_be_refused(w) && !lacks_room(w->coordinator, w) &&
           lockstep_find_successor(w->coordinator) != w;
}

/* The others may be needed for their memory. */
bool
admission_may_begin_with(const struct worker_slot *w)
{
    return may_be_refused(w) && w->lockstep->rank.most == 0;
}

void
admission_put_off(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;

    s->newcomer.measured_ns = clock_now_ns();
    s->newcomer.interval_ns = FIRST_INTERVAL_NS;
    s->rank.rest_end_ns =
        s->newcomer.measured_ns + (FIRST_INTERVAL_NS << s->rank.n_let_go);
    s->rank.n_let_go += s->rank.n_let_go < MOST_DOUBLINGS;
}

/* ---- a worker that waits to enter ---------------------------------------- */

static enum membership
refuse(struct worker_slot *w, double rate, const char *why)
{
    struct slot_newcomer *n = &w->lockstep->newcomer;
    bool has_rested = w->lockstep->rank.pause_ns > 0;
    char shown[32];

    lockstep_note_rest(w, REST_FOR_LINK, REST_LINK_REMEDY);
    if (n->interval_ns > 0)
        return MEMBER_REFUSED;
    /* After a rest the last measurement is old already. */
    n->interval_ns = FIRST_INTERVAL_NS;
    n->measured_ns -= has_rested ? n->interval_ns : 0;
    log_line(w->coordinator->c.log, has_rested ? LOG_INFO : LOG_WARN, "run",
             "worker %u (%s) cannot make the run faster over its link (%s), "
             "because %s: it rests",
             w->rank, w->host, routes_show_rate(shown, rate), why);
    return MEMBER_REFUSED;
}

/* Only a lead that has come late hands over to a newcomer (lead.c).  A worker
 * with a pause has had its try. */
static bool
may_train_alone(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return co->slot[co->lead].lockstep->is_newcomer &&
           co->lockstep->may_hand_over && w->lockstep->rank.pause_ns == 0 &&
           may_replace_lead(w);
}

double
admission_judge_exchange(const struct worker_slot *w, double seconds)
{
    const struct coordinator *co = w->coordinator;
    double rate;

    if (seconds <= SHORT_TRY_S || co->lockstep->newcomers.steps.n == 0 ||
        !may_be_refused(w) || may_train_alone(w))
        return 0;
    rate = count_exchanged_bytes(w, lockstep_get_sync(co).bits) / seconds;
    return time_exchange(w, rate) > FAR_LONGER * admission_time_step(co) ? rate
                                                                         : 0;
}

bool
admission_blame_link(const struct worker_slot *w, char to[32])
{
    const struct coordinator *co = w->coordinator;
    int64_t compute_ns = co->slot[co->lead].push_msg.times.compute_ns;
    double rate = get_rate(w, co->lead);

    return is_judged(w) &&
           time_exchange(w, rate) >
               fmax(SHORT_TRY_S, clock_seconds(compute_ns)) &&
           routes_show_rate(to, rate);
}

static bool
is_pausing(const struct worker_slot *w)
{
    return clock_now_ns() < w->lockstep->rank.rest_end_ns;
}

/* A worker has the name of its host only when it has connected. */
static bool
is_starting_beside(const struct worker_slot *other, const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;
    const struct slot_lockstep *s = other->lockstep;

    if (other->state == SLOT_EXPECTED)
        return !w->has_link &&
               !strcmp(w->host, other->seat ? other->host
                                            : c->starter->get_host(
                                                  c->starter_ctx, other->rank));
    return other->state == SLOT_JOINED && !s->has_called &&
           !is_pausing(other) && blobs_are_neighbours(other, w);
}

/* Workers of one machine that enter together need only one transfer. */
static bool
awaits_neighbours(const struct worker_slot *w)
{
    double state_s = admission_time_state(w);
    double waited_s =
        (double)(clock_now_ns() - w->lockstep->called_ns) / NS_PER_S;

    if (state_s < SHARED_STATE_S || waited_s > STARTING_S + state_s)
        return false;
    EACH_SLOT (other, w->coordinator)
        if (is_starting_beside(other, w))
            return true;
    return false;
}

static enum membership
grant(const struct worker_slot *w)
{
    bool rests = lockstep_is_resting(w);

    if (!lockstep_is_granted(w) && awaits_neighbours(w))
        return rests ? MEMBER_RESTING : w->lockstep->membership;
    return rests ? MEMBER_GRANTED_AGAIN : MEMBER_GRANTED;
}

static enum membership
compare(struct worker_slot *w, const struct price *p)
{
    const struct coordinator *co = w->coordinator;
    double step_s = admission_time_step(co);
    double entry_s = p->state_s + p->timing_s;
    double caution = w->lockstep->newcomer.interval_ns > 0 ? HYSTERESIS : 1;
    double saved_s = expect_steps_left(co) * (step_s - p->exchange_s);
    char why[256], cost[32], use[32];

    if (caution * p->exchange_s >= step_s)
        str_printf(why, sizeof why,
                   "the all-reduce would take %.3g s in each step, and the "
                   "others need %.3g s for a whole step",
                   p->exchange_s, step_s);
    else if (entry_s > SHORT_TRY_S && caution * entry_s >= saved_s)
        str_printf(
            why, sizeof why,
            "the state would take %s%s, and at most %s are left to save%s",
            str_duration(cost, entry_s),
            p->timing_s > SHORT_TRY_S ? " with the first all-reduces" : "",
            str_duration(use, saved_s),
            count_steps_left(co) < 0
                ? " (a guess; with ebsp.join, give epochs=)"
                : "");
    else
        return grant(w);
    return refuse(w, p->rate, why);
}

/* The worker keeps its state while its link or the members' step is unknown. */
static enum membership
decide(struct worker_slot *w)
{
    struct price p;

    if (!may_be_refused(w))
        return grant(w);
    if (measure_if_due(w))
        return w->lockstep->membership;
    p = get_price(w);
    if (may_train_alone(w))
        p.exchange_s = p.timing_s = 0;
    if (p.state_s + p.timing_s + TRY_EXCHANGES * p.exchange_s < SHORT_TRY_S)
        return grant(w);
    if (w->coordinator->lockstep->newcomers.steps.n < KNOWN_STEPS)
        return w->lockstep->membership;
    return compare(w, &p);
}

void
admission_judge(struct worker_slot *w)
{
    struct slot_newcomer *n = &w->lockstep->newcomer;
    uint64_t now = 1 + w->coordinator->lockstep->n_calls;
    bool has_verdict =
        lockstep_is_granted(w) || w->lockstep->membership == MEMBER_REFUSED;

    if (is_pausing(w) || (n->judged_at == now && has_verdict))
        return;
    n->judged_at = now;
    member_set_state(w, decide(w));
}

/* The policy learns from a push that it has to release newcomers at once. */
bool
admission_allows(const struct worker_slot *w)
{
    return program_is_proven(w->coordinator) && w->state != SLOT_STOPPING &&
           !is_pausing(w) &&
           (lockstep_is_granted(w) || admission_is_urgent(w->coordinator));
}

/* ---- the first members --------------------------------------------------- */

/* Only the worker's own cable counts: hosts that are far from the lead may be
 * close to each other, and take over together. */
static bool
seems_hopeless(const struct worker_slot *w, bool has_state)
{
    const struct coordinator *co = w->coordinator;
    const struct checkpoint_state *before = &co->model->before;
    double rate = survey_get_cable_rate(co, w->rank);
    double exchange_s = time_exchange(w, rate);

    if (!may_be_refused(w) || may_replace_lead(w) ||
        !(MUCH_FASTER * rate < survey_get_cable_rate(co, co->lead)))
        return false;
    if (has_state && before->steps > 0 &&
        admission_time_state(w) > FIRST_EXCHANGE_S &&
        (exchange_s > before->wall_seconds / (double)before->steps ||
         admission_time_state(w) > admission_time_rest(co)))
        return true;
    return exchange_s > fmax(FIRST_EXCHANGE_S,
                             FIRST_VALUE_S * (double)co->model->t->n_floats);
}

/* These are judged like newcomers, as soon as the others' step is known. */
void
admission_judge_first(struct coordinator *co, bool has_state)
{
    uint32_t n = 0;
    bool all_stay;

    if (!ASK_OPTIONAL(co->placement->has_routes, co) ||
        (!(co->lockstep->routes.costs.exact_bytes > 0) &&
         routes_count_bytes(co, 0, NULL) != 0))
        return;
    EACH_MEMBER (w, co)
        if (seems_hopeless(w, has_state)) {
            w->lockstep->newcomer.is_doubted = true;
            n++;
        }
    all_stay = 2 * n > lockstep_count_members(co) || admission_is_urgent(co);
    EACH_MEMBER (w, co) {
        if (w->lockstep->newcomer.is_doubted && !all_stay) {
            log_warn(co->c.log, "run",
                     "the run begins without worker %u (%s), because its link "
                     "is slow; to train on that machine, make it worker 0",
                     w->rank, w->host);
            lockstep_note_rest(w, REST_FOR_LINK, REST_LINK_REMEDY);
            lockstep_dismiss(w, MEMBER_RESTING, "it rests");
        }
        w->lockstep->newcomer.is_doubted = false;
    }
}
