/* SPDX-License-Identifier: Apache-2.0 */
/* Judges a worker by its link before any state is made for it.  The worker is
 * taken to compute in no time, and to exchange as cheaply as the policy ever
 * would.  If it cannot shorten the run even so, it stays out.  All other cases
 * are left to the policy, which tries the worker. */
#include "base/clock.h"
#include "base/str.h"
#include "core/job/emulation.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/scripted.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

/* A try takes a state and about so many exchanges.  If that is short, it is
 * better than a forecast. */
#define TRY_EXCHANGES 7
#define SHORT_TRY_S   2.0

#define KNOWN_STEPS 3    /* their median is not that of a first step */
#define HYSTERESIS  1.25 /* a refused worker's times count so much longer */

#define MEASURING_NS      (10 * NS_PER_S) /* a worker waits for that at most */
#define FIRST_INTERVAL_NS clock_limit(30 * NS_PER_S)
#define MOST_INTERVAL_NS  clock_limit(480 * NS_PER_S)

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

double
admission_time_state(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (!is_judged(w) || isinf(get_rate(w, co->lead)))
        return 0;
    return (double)lockstep_get_state_bytes(co) /
           get_rate(w, SURVEY_COORDINATOR);
}

static double
time_exchange(const struct worker_slot *w, double rate)
{
    const struct coordinator *co = w->coordinator;
    const struct ebsp_bounds *b = policy_host_get_bounds(co->host);
    double bytes = co->lockstep.routes.costs.exact_bytes;

    if (w->needs.push > 0)
        bytes = fmin(bytes, (double)w->needs.push);
    if (b->fewest_bits > 0)
        bytes =
            fmin(bytes, (double)co->model->t->n_floats * b->fewest_bits / 8);
    return bytes / rate / fmax(b->most_steps, 1);
}

/* The sums can take the best path to any member.  The state passes through the
 * coordinator. */
static struct price
get_price(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    struct price p = {.state_s = admission_time_state(w)};

    EACH_MEMBER (member, co)
        p.rate = fmax(p.rate, get_rate(w, member->rank));
    p.exchange_s = time_exchange(w, p.rate);
    p.state_s = fmax(p.state_s, (double)lockstep_get_state_bytes(co) /
                                    get_rate(w, co->lead));
    return p;
}

/* Returns true while the result is worth waiting for. */
static bool
measure_if_due(struct worker_slot *w)
{
    struct slot_newcomer *n = &w->lockstep.newcomer;
    int64_t now_ns = clock_now_ns();
    bool is_stale = n->admission == ADMISSION_REFUSED &&
                    now_ns - n->measured_ns > n->interval_ns;

    if (is_stale)
        n->interval_ns = clamp_ns(2 * n->interval_ns, MOST_INTERVAL_NS);
    if (is_stale || n->measured_ns == 0)
        n->measured_ns = now_ns;
    if (is_stale)
        survey_renew_host(w);
    return survey_lacks_rate(w) && now_ns - n->measured_ns < MEASURING_NS;
}

/* ---- the members --------------------------------------------------------- */

void
admission_count_step(struct coordinator *co)
{
    struct run_newcomers *r = &co->lockstep.newcomers;
    const struct gain_step *step = &co->lockstep.gain.meter.step;
    double n_steps = lockstep_get_way(co).steps;
    uint32_t n_members = lockstep_count_members(co);

    if (n_members != r->n_members)
        r->steps.n = 0;
    r->n_members = n_members;
    r->step_samples = fmax(r->steps.n > 0 ? r->step_samples : 1,
                           (double)step->samples / n_steps);
    adaptive_timeout_add(&r->steps,
                         llround(step->seconds / n_steps * NS_PER_S));
}

/* Infinite if the program has not told its length. */
static double
count_steps_left(const struct coordinator *co)
{
    const struct ledger *l = &co->model->ledger;
    uint64_t done = l->samples - co->lockstep.began.samples;

    if (ledger_get_total(l) == 0 || ledger_get_total(l) < done)
        return INFINITY;
    return (double)(ledger_get_total(l) - done) /
           co->lockstep.newcomers.step_samples;
}

/* Members that are about to be dismissed give no room. */
bool
admission_is_urgent(const struct coordinator *co)
{
    const struct run_lockstep *l = &co->lockstep;
    uint64_t total = l->total ? l->total : co->c.job->program.model.batch;
    uint64_t room = 0;

    EACH_MEMBER (w, co) {
        uint32_t most = w->lockstep.rank.most;

        if (w->lockstep.newcomer.admission == ADMISSION_REFUSED ||
            w->lockstep.rank.failed_size > 0)
            continue;
        room = (l->is_whole ? 0 : room) + most;
        if (most == 0 || (total > 0 && room >= total))
            return false;
    }
    return true;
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

    return !w->seat && (w->program.n_cards > 0 || co->c.emulation->slow ||
                        (lead->program.n_cards == 0 &&
                         strcmp(w->hostname, lead->hostname) != 0));
}

/* ---- a worker that waits to enter ---------------------------------------- */

static enum admission
refuse(struct worker_slot *w, double rate, const char *why)
{
    struct slot_newcomer *n = &w->lockstep.newcomer;
    bool has_rested = w->lockstep.rank.pause_ns > 0;
    char shown[32];

    w->lockstep.has_rested = true;
    if (n->interval_ns > 0)
        return ADMISSION_REFUSED;
    /* After a rest the last measurement is old already. */
    n->interval_ns = FIRST_INTERVAL_NS;
    n->measured_ns -= has_rested ? n->interval_ns : 0;
    log_line(w->coordinator->c.log, has_rested ? LOG_INFO : LOG_WARN, "run",
             "worker %u (%s) cannot make the run faster over its link (%s), "
             "because %s: it rests, and its link is measured now and then",
             w->rank, w->host, routes_show_rate(shown, rate), why);
    return ADMISSION_REFUSED;
}

/* Only a lead that has come late hands over to a newcomer (lead.c).  A worker
 * with a pause has had its try. */
static bool
may_train_alone(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return co->slot[co->lead].lockstep.is_newcomer &&
           co->lockstep.may_hand_over && w->lockstep.rank.pause_ns == 0 &&
           may_replace_lead(w);
}

static enum admission
compare(struct worker_slot *w, const struct price *p)
{
    const struct coordinator *co = w->coordinator;
    double step_s =
        (double)adaptive_timeout_median_ns(&co->lockstep.newcomers.steps) /
        NS_PER_S;
    double caution = w->lockstep.newcomer.interval_ns > 0 ? HYSTERESIS : 1;
    double saved_s = count_steps_left(co) * (step_s - p->exchange_s);
    char why[160], cost[32], use[32];

    if (caution * p->exchange_s >= step_s)
        str_printf(why, sizeof why,
                   "the exchange would take %.3g s in each step, and the "
                   "others need %.3g s for a whole step",
                   p->exchange_s, step_s);
    else if (p->state_s > SHORT_TRY_S && caution * p->state_s >= saved_s)
        str_printf(why, sizeof why,
                   "the state would take %s, and at most %s are left to save",
                   str_duration(cost, p->state_s), str_duration(use, saved_s));
    else
        return ADMISSION_GRANTED;
    return refuse(w, p->rate, why);
}

static enum admission
decide(struct worker_slot *w)
{
    struct price p;

    if (!may_be_refused(w))
        return ADMISSION_GRANTED;
    if (measure_if_due(w))
        return w->lockstep.newcomer.admission;
    p = get_price(w);
    if (may_train_alone(w))
        p.exchange_s = 0;
    if (p.state_s + TRY_EXCHANGES * p.exchange_s < SHORT_TRY_S)
        return ADMISSION_GRANTED;
    if (w->coordinator->lockstep.newcomers.steps.n < KNOWN_STEPS)
        return w->lockstep.newcomer.admission;
    return compare(w, &p);
}

static bool
is_pausing(const struct worker_slot *w)
{
    return clock_now_ns() < w->lockstep.rank.rest_end_ns;
}

void
admission_judge(struct worker_slot *w)
{
    struct slot_newcomer *n = &w->lockstep.newcomer;
    uint64_t now = 1 + w->coordinator->lockstep.n_calls;

    if (is_pausing(w) ||
        (n->judged_at == now && n->admission != ADMISSION_OPEN))
        return;
    n->judged_at = now;
    n->admission = decide(w);
}

/* The policy learns from a push that it has to release newcomers at once. */
bool
admission_allows(const struct worker_slot *w)
{
    return program_is_proven(w->coordinator) && w->state != SLOT_STOPPING &&
           !is_pausing(w) &&
           (w->lockstep.newcomer.admission == ADMISSION_GRANTED ||
            admission_is_urgent(w->coordinator));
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
        exchange_s > before->wall_seconds / (double)before->steps)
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
        (!(co->lockstep.routes.costs.exact_bytes > 0) &&
         routes_count_bytes(co, 0, NULL) != 0))
        return;
    EACH_MEMBER (w, co)
        if (seems_hopeless(w, has_state)) {
            w->lockstep.newcomer.admission = ADMISSION_REFUSED;
            n++;
        }
    all_stay = 2 * n > lockstep_count_members(co) || admission_is_urgent(co);
    EACH_MEMBER (w, co) {
        if (w->lockstep.newcomer.admission == ADMISSION_REFUSED && !all_stay) {
            log_warn(co->c.log, "run",
                     "the run begins without worker %u (%s), because its link "
                     "is slow; to train on that machine, make it worker 0",
                     w->rank, w->host);
            w->lockstep.has_rested = true;
            lockstep_dismiss(w, "it rests");
        }
        w->lockstep.newcomer.admission = ADMISSION_OPEN;
    }
}
