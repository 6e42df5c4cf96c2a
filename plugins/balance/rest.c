/* SPDX-License-Identifier: Apache-2.0 */
/* Lets workers rest when the run is steadily faster without them.
 *
 * Three choices are compared with all workers together: leaving out those whose
 * smallest share takes longer than a step, leaving out machines whose links
 * cost more than they compute, and the fastest worker alone.  Alone it no
 * longer copies gradients from and to its device, and loads data while the
 * device computes.  No event tells how much that saves, so its time is only
 * known to lie between two bounds.  If that leaves the choice open, the worker
 * is tried alone, as soon as the time that may have been lost equals the most
 * that a short trial can cost.  When those that stay have lost time, the others
 * are called back.
 *
 * A script leaves only after the others have computed a step without it, so it
 * still has the model if they run out of memory. */
#include "balance/balance.h"

#include <math.h>
#include <stdio.h>

/* The time of fewer machines is only predicted, so it counts as longer. */
#define DOUBT 0.07

/* On a busy machine short rounds lose time by chance, and a rest and a return
 * cost more than they have.  So wasted time counts when it adds up to
 * NOISY_NS, or to STEADY_NS with only the least of any of its rounds.  The same
 * two times decide when a rest is taken back; see has_lost_time. */
#define STEADY_NS   3e8
#define MANY_ROUNDS 8 /* of a waste that is not steady and certain */

#define TRIAL_ROUNDS  8 /* at least, from the start of a rest to the return */
#define RETURN_ROUNDS 2 /* are lost while a worker gets the state */
#define MOST_MISTAKES 10

/* A pause is so many times as long as the next try will hold the run up.
 * The coordinator makes it at least twice the last one, up to a limit. */
#define PAUSE_PER_TRY 100
#define MOST_PAUSE_NS 3.6e12

#define EACH_TAKING_PART(w, b)                                                 \
    for (struct worker * (w) = (b)->workers;                                   \
         (w) < (b)->workers + (b)->n_workers; (w)++)                           \
        if (lockstep_takes_part(w))

static int
has_flag(const struct worker *w, uint32_t flag)
{
    return (w->lockstep.flags & flag) != 0;
}

static int
is_faster(double ns, double than_ns)
{
    return (1 + MARGIN) * ns < than_ns;
}

/* ---- the time of a step under each choice -------------------------------- */

/* A choice.  The time of its step lies between two bounds. */
struct choice {
    double least_ns, most_ns;
    struct worker *only; /* NULL: all stay that are not `is_needless` */
    int may_try;         /* that worker, if the bounds leave the choice open */
    int has_fewer_machines;
};

static const struct choice no_choice = {.least_ns = INFINITY,
                                        .most_ns = INFINITY};

/* The best split, once the shares have grown.  Returns its time, and in *n the
 * number of b->parts. */
static double
split_freely(struct balance *b, uint32_t least, uint32_t *n)
{
    struct split_goal goal = {.least = least};

    *n = lockstep_collect(b, 1, &goal);
    for (struct part *p = b->parts; p < b->parts + *n; p++) {
        p->most = b->lockstep.window ? 0 : b->workers[p->worker].lockstep.most;
        p->order = 0; /* so that the split in force does not stay */
    }
    return *n > 0 ? split(b->parts, *n, &goal) : 0;
}

/* Every worker makes a pass in the short last window of an epoch, if only on a
 * dummy batch.  That can take longer than the fastest needs for the whole
 * window.  Returns this waste, spread over the usual steps of an epoch. */
static double
get_short_waste(const struct balance *b)
{
    const struct lockstep *l = &b->lockstep;
    const struct short_window *s = &l->last_short;
    double n_usual = fmax((double)s->n_usual, (double)(l->n_rounds - s->round));
    double slowest_ns = 0, alone_ns = INFINITY;

    if (l->window == 0 || s->length == 0)
        return 0;
    EACH_TAKING_PART (w, b) {
        struct cost_line busy;

        if (w->lockstep.busy.n == 0)
            continue;
        busy = cost_get(&w->lockstep.busy);
        slowest_ns = fmax(slowest_ns, cost_time(&busy, 1));
        alone_ns = fmin(alone_ns, cost_time(&busy, s->length));
    }
    return fmax(slowest_ns - alone_ns, 0) / fmax(n_usual, 1);
}

/* All workers get the best split, unless they have settled on another.  A plan
 * may be better than any split, because a slow worker gets short mini-batches.
 */
static double
get_time_together(struct balance *b, uint32_t *n)
{
    double ns = fmin(split_freely(b, 1, n), planned_get_round(b));

    for (const struct part *p = b->parts; p < b->parts + *n; p++)
        if (sizes_have_settled(b))
            ns = fmax(ns, cost_time(&p->cost,
                                    b->workers[p->worker].lockstep.in_force));
    return ns + get_short_waste(b) + machines_get_usual_waste(b);
}

/* Marks the workers that the best split gives nothing.  Among them a lead stays
 * that is not free to go and has no successor. */
static struct choice
leave_slow_out(struct balance *b, int is_lead_free)
{
    uint32_t n, n_needless = 0;
    double ns = split_freely(b, 0, &n);

    for (const struct part *p = b->parts; p < b->parts + n; p++)
        is_lead_free |= p->samples > 0 &&
                        has_flag(&b->workers[p->worker], EBSP_SHARE_MAY_LEAD);
    EACH_TAKING_PART (w, b)
        w->lockstep.is_needless = 0;
    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        struct worker *w = &b->workers[p->worker];

        if (p->samples > 0)
            continue;
        if (has_flag(w, EBSP_SHARE_LEADS) && !is_lead_free) {
            ns = fmax(ns, cost_time(&p->cost, lockstep_get_least(b, w)));
        } else {
            w->lockstep.is_needless = 1;
            n_needless++;
        }
    }
    ns += machines_get_usual_waste(b);
    return n_needless > 0 ? (struct choice){.least_ns = ns, .most_ns = ns}
                          : no_choice;
}

/* Marks the slow workers or whole machines, whichever saves more. */
static struct choice
leave_some_out(struct balance *b, int is_lead_free)
{
    struct machine_range r = machines_choose(b, is_lead_free);
    struct choice fast = leave_slow_out(b, is_lead_free);
    double ns = (1 + DOUBT) * r.ns;

    if (ns >= fast.most_ns)
        return fast;
    EACH_TAKING_PART (w, b)
        w->lockstep.is_needless = !machine_range_has(&r, &w->lockstep.route);
    return (struct choice){
        .least_ns = ns, .most_ns = ns, .has_fewer_machines = 1};
}

static double
get_time_alone(const struct balance *b, const struct worker *w)
{
    struct cost_line line = cost_get(&w->lockstep.alone);

    return cost_time(&line, (double)lockstep_get_total(b));
}

/* At best all fixed time belongs to the exchange, and loading hides computing
 * or the other way round. */
static struct choice
leave_alone(const struct balance *b, struct worker *w)
{
    const struct member *m = &w->lockstep;
    struct cost_line busy = cost_get(&m->busy);
    double total = (double)lockstep_get_total(b);
    double lag_ns = machines_get_lag(b, w);
    double solo_ns = solo_get_time(b, w);
    double least_ns = solo_ns > 0 ? (1 - SLACK) * solo_ns : busy.each * total;
    double most_ns = solo_ns > 0 ? solo_ns : cost_time(&busy, total);
    struct choice c = {.least_ns =
                           lag_ns + least_ns * fmax(m->loading, 1 - m->loading),
                       .most_ns = lag_ns + most_ns,
                       .only = w};

    if (cost_is_known(&m->alone))
        c.least_ns = c.most_ns = fmin(c.most_ns, get_time_alone(b, w));
    return c;
}

/* Workers are ranked by their times for an equal share, which all have shown.
 * The lead is preferred to one that is about as fast. */
static double
get_rank(const struct balance *b, const struct worker *w)
{
    struct cost_line busy = cost_get(&w->lockstep.busy);
    double ns = cost_time(&busy, (double)lockstep_get_total(b) / b->n_present) +
                machines_get_lag(b, w);

    return has_flag(w, EBSP_SHARE_LEADS) ? ns : (1 + MARGIN) * ns;
}

double
rest_get_slowness(const struct balance *b, const struct worker *w)
{
    double fastest = INFINITY;

    EACH_TAKING_PART (v, b)
        if (v->lockstep.busy.n > 0)
            fastest = fmin(fastest, get_rank(b, v));
    return get_rank(b, w) / fastest;
}

static int
may_be_alone(const struct balance *b, const struct worker *w, int is_lead_free)
{
    return (w->lockstep.most == 0 || w->lockstep.most >= b->total) &&
           (is_lead_free ||
            has_flag(w, EBSP_SHARE_LEADS | EBSP_SHARE_MAY_LEAD));
}

/* Only the fastest of all workers is worth a trial.  A worker that is about as
 * fast is preferred if its measured time alone beats the hope for that one. */
static struct choice
leave_fastest_alone(struct balance *b, int is_lead_free)
{
    struct worker *best = NULL;
    struct choice c;

    EACH_TAKING_PART (w, b) {
        if (w->lockstep.busy.n == 0) /* it lacks room */
            continue;
        if (may_be_alone(b, w, is_lead_free) &&
            (!best || get_rank(b, w) < get_rank(b, best)))
            best = w;
    }
    if (!best)
        return no_choice;
    c = leave_alone(b, best);
    c.may_try = !is_faster(1, rest_get_slowness(b, best));
    EACH_TAKING_PART (w, b)
        if (w->lockstep.busy.n > 0 && cost_is_known(&w->lockstep.alone) &&
            may_be_alone(b, w, is_lead_free) &&
            rest_get_slowness(b, w) < TOO_SLOW &&
            get_time_alone(b, w) < c.least_ns)
            c = leave_alone(b, w);
    return c;
}

/* A choice that is certain to be faster goes before one that may be. */
static struct choice
find_choice(struct balance *b, double together_ns, int is_lead_free)
{
    struct choice alone = leave_fastest_alone(b, is_lead_free);
    struct choice fewer = leave_some_out(b, is_lead_free);

    return fewer.most_ns < alone.most_ns &&
                   is_faster(fewer.most_ns, together_ns)
               ? fewer
               : alone;
}

/* ---- whether time is wasted steadily ------------------------------------- */

/* 0: it was not timed. */
static double
get_last_round(const struct balance *b)
{
    double ns = lockstep_get_last_round(b);

    return ns > 0 ? ns + get_short_waste(b) : 0;
}

/* A step of step_ns usually wastes usual_ns, and the last one last_ns. */
static void
add_waste(const struct balance *b, struct wasted_time *t, double step_ns,
          double usual_ns, double last_ns)
{
    double times = (double)b->lockstep.times;
    double steady_ns = times * fmin(usual_ns, last_ns);

    if (!(usual_ns > 0)) {
        *t = (struct wasted_time){0};
        return;
    }
    t->n++;
    t->sum_ns += times * usual_ns;
    t->sum_log -= log1p(-usual_ns / step_ns);
    t->least_ns = t->n_steady > 0 ? fmin(t->least_ns, steady_ns) : steady_ns;
    t->n_steady = steady_ns > 0 ? t->n_steady + 1 : 0;
}

/* price_ns: what it may cost to act on the waste; 0: that is certain.  Each
 * mistake asks for four times the evidence. */
static int
is_steady(const struct balance *b, const struct wasted_time *t, double price_ns)
{
    double caution = pow(4, b->lockstep.n_mistakes);

    if (machines_dwarf_round(b) && !(price_ns > 0) &&
        t->n_steady * t->least_ns >= caution * NOISY_NS)
        return 1;
    if (t->sum_log < t->n * planned_get_doubt(b, t->n))
        return 0;
    return (t->n >= MANY_ROUNDS &&
            t->sum_ns >= caution * fmax(NOISY_NS, price_ns)) ||
           (t->n_steady >= (price_ns > 0 ? MANY_ROUNDS : FEW_ROUNDS) &&
            t->n_steady * t->least_ns >= caution * fmax(STEADY_NS, price_ns));
}

/* True if the worker's time may not depend on the size at all, and it spends a
 * good part of each step outside of what this cost counts. */
static int
has_slack(const struct member *m, const struct cost *cost, double together_ns)
{
    struct cost_line line = cost_get(cost);

    return !m->busy.has_slope && m->alone.n == 0 && m->in_force > 0 &&
           cost_time(&line, m->in_force) < (1 - SLACK) * together_ns;
}

/* A worker that waits for the others, and has not shown how its time grows, may
 * need no longer alone than for its share.  Else this is infinite. */
static double
get_flat_time(const struct balance *b, const struct worker *w,
              double together_ns)
{
    const struct member *m = &w->lockstep;
    struct cost_line busy = cost_get(&m->busy);

    return has_slack(m, &w->cost, together_ns - machines_get_usual_waste(b))
               ? cost_time(&busy, m->in_force) + machines_get_lag(b, w)
               : INFINITY;
}

/* Counts the last round, and returns whether waste is steady.  If `is_open`,
 * the most that the choice may save counts, and has to pay for a trial.  Where
 * only a long exchange hints at a saving, CURIOSITY of each round counts, so a
 * trial comes after NOISY_NS / CURIOSITY = 200 s at the earliest. */
static int
count_round(struct balance *b, struct wasted_time *t, const struct choice *c,
            double together_ns, int is_open)
{
    double hope_ns = is_open ? c->least_ns : c->most_ns;
    double price_ns = TRIAL_ROUNDS * fmax(0, c->most_ns - together_ns) +
                      RETURN_ROUNDS * together_ns;

    if (c->may_try && solo_get_time(b, c->only) == 0)
        hope_ns = fmin(hope_ns, get_flat_time(b, c->only, together_ns));
    if (is_faster(hope_ns, together_ns))
        add_waste(b, t, together_ns, together_ns - hope_ns,
                  get_last_round(b) - hope_ns);
    else if (is_open && has_slack(&c->only->lockstep, &c->only->lockstep.busy,
                                  together_ns))
        add_waste(b, t, together_ns, CURIOSITY * together_ns, 0);
    else
        add_waste(b, t, together_ns, 0, 0);
    return is_steady(b, t, is_open ? price_ns * (double)b->lockstep.times : 0);
}

/* A small saving that is certain takes long to add up.  It must not put off the
 * trial that a large possible one would have earned, so both are counted. */
static int
is_due(struct balance *b, const struct choice *c, double together_ns)
{
    struct lockstep *l = &b->lockstep;
    int is_open = c->may_try && !is_faster(c->most_ns, together_ns);
    int is_worth_trying =
        count_round(b, &l->possible, c, together_ns, c->may_try);

    return count_round(b, &l->by_workers, c, together_ns, is_open) ||
           is_worth_trying || (l->probe.wants_trial && c->may_try);
}

/* ---- a lead that cannot go ----------------------------------------------- */

static void
tell_of_lead(struct balance *b, const struct worker *lead, double together_ns,
             double best_ns)
{
    struct lockstep *l = &b->lockstep;
    double free_ns = find_choice(b, together_ns, 1).most_ns;
    char line[400];

    add_waste(b, &l->by_lead, best_ns,
              is_faster(free_ns, best_ns) ? best_ns - free_ns : 0,
              get_last_round(b) - free_ns);
    if (l->by_lead.n < MANY_ROUNDS || !is_steady(b, &l->by_lead, 0))
        return;
    snprintf(line, sizeof line,
             "worker %u makes each step take %.2f times as long, but cannot "
             "rest, because it evaluates and saves and no other worker can "
             "take that over: make a fast machine worker 0, or leave this one "
             "out (ebsp-policy-balance(7))",
             (unsigned)(lead - b->workers), best_ns / free_ns);
    b->host->log(b->host->ctx, EBSP_LOG_WARNING, line);
    l->has_told_of_lead = 1;
}

/* ---- rests --------------------------------------------------------------- */

static void
send_to_rest(struct balance *b, struct worker *w, double lost_ns)
{
    double try_ns = TRIAL_ROUNDS * lost_ns * (double)b->lockstep.times;

    w->lockstep.rests = 1;
    w->lockstep.pause_ns = (int64_t)fmin(PAUSE_PER_TRY * try_ns, MOST_PAUSE_NS);
}

/* Shares grow in steps.  While those that stay cannot take all samples yet,
 * this gives them what they can take, and returns true. */
static int
grow_shares(struct balance *b)
{
    uint64_t room = 0, total = lockstep_get_total(b);
    uint32_t n = 0, n_leaving = 0;

    EACH_TAKING_PART (w, b) {
        n++;
        n_leaving += (uint32_t)w->lockstep.is_needless;
    }
    EACH_TAKING_PART (w, b)
        room += w->lockstep.is_needless ? 0 : lockstep_get_limit(b, w, n);
    if (room >= total || n_leaving == 0)
        return 0;
    EACH_TAKING_PART (w, b)
        w->order = w->lockstep.is_needless
                       ? (uint32_t)((total - room + n_leaving - 1) / n_leaving)
                       : lockstep_get_limit(b, w, n);
    return 1;
}

static void
take_choice(struct balance *b, const struct choice *c, double together_ns)
{
    struct probe *probe = &b->lockstep.probe;

    b->lockstep.n_staying = 0;
    EACH_TAKING_PART (w, b) {
        b->lockstep.n_staying +=
            c->has_fewer_machines && !w->lockstep.is_needless;
        if (w->lockstep.is_needless)
            send_to_rest(b, w, fmax(0, together_ns - c->least_ns));
        else
            w->lockstep.alone = (struct cost){0};
    }
    b->lockstep.by_workers = b->lockstep.possible = (struct wasted_time){0};
    /* Unlike the workers' costs, the probe's mean includes the waiting for
     * whichever worker was slow by chance. */
    b->lockstep.together_ns =
        probe->wants_trial ? probe->usual_ns : together_ns;
    b->lockstep.saved_ns = 0;
    probe->wants_trial = 0;
}

/* NULL while the lead is about to hand over, and where no worker can rest. */
static struct worker *
find_lead(struct balance *b)
{
    EACH_TAKING_PART (w, b)
        if (has_flag(w, EBSP_SHARE_LEADS) && !has_flag(w, EBSP_SHARE_STAYS))
            return w;
    return NULL;
}

/* A handover is not worth it for a worker that is no faster than the lead. */
static void
keep_equal_lead(struct balance *b, struct worker *lead)
{
    EACH_TAKING_PART (w, b)
        if (lead->lockstep.is_needless && !w->lockstep.is_needless &&
            !is_faster(get_rank(b, w), get_rank(b, lead))) {
            lead->lockstep.is_needless = 0;
            w->lockstep.is_needless = 1;
        }
}

/* Some workers get no whole mini-batch, however fast they are. */
static void
send_spare_to_rest(struct balance *b, struct worker *lead)
{
    uint32_t n = lockstep_collect(b, 1, &(struct split_goal){0});
    int has_spare =
        n > b->lockstep.window && b->lockstep.n_of_kind >= MANY_ROUNDS;

    if (has_spare) {
        (void)leave_slow_out(b, 0);
        keep_equal_lead(b, lead);
    }
    EACH_TAKING_PART (w, b)
        if (lockstep_lacks_room(b, w) ? n > 0 && !has_flag(w, EBSP_SHARE_LEADS)
                                      : has_spare && w->lockstep.is_needless)
            send_to_rest(b, w, 0);
}

int
rest_is_possible(struct balance *b)
{
    return b->leaves_out && !lockstep_puts_off_rests(b) &&
           !b->lockstep.holds_rests && find_lead(b);
}

void
rest_recall(struct balance *b)
{
    struct lockstep *l = &b->lockstep;

    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++) {
        if (!w->lockstep.rests || w->is_barred)
            continue;
        w->lockstep.rests = 0;
        w->lockstep.is_recalled = w->state == ABSENT;
        l->recalls |= w->state == ABSENT;
    }
    l->together_ns = 0;
}

/* Counts a round of those that stay, at its usual time.  Their first steps
 * are slow, and so are all steps while the machine is busy.  So waste first
 * uses up what the latest rest has saved, of which at most NOISY_NS are kept.
 */
static int
has_lost_time(struct balance *b, double usual_ns)
{
    struct lockstep *l = &b->lockstep;
    double saved_ns = l->together_ns - usual_ns;

    l->saved_ns = fmin(l->saved_ns + (double)l->times * saved_ns, NOISY_NS);
    return l->saved_ns <= -STEADY_NS;
}

/* The step of the only worker, or of the machines that have stayed; 0 until it
 * is known. */
static double
get_time_of_staying(struct balance *b)
{
    const struct machines *m = &b->lockstep.machines;
    uint32_t n;

    EACH_TAKING_PART (w, b)
        if (b->n_present == 1 && cost_is_known(&w->lockstep.alone))
            return get_time_alone(b, w);
    if (b->n_present != b->lockstep.n_staying ||
        (m->kind.n_machines > 0 && m->n_timed < MACHINES_MEMORY))
        return 0;
    return get_time_together(b, &n);
}

/* Takes back rests that no longer hold: the lead has found no successor, or
 * those that stay are slower than all were together. */
static void
check_rests(struct balance *b)
{
    struct lockstep *l = &b->lockstep;
    double staying_ns = l->together_ns > 0 ? get_time_of_staying(b) : 0;
    int lead_rests = 0, has_successor = 0;

    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++)
        lead_rests |= w->state == WAITING && w->lockstep.rests &&
                      has_flag(w, EBSP_SHARE_LEADS);
    EACH_TAKING_PART (w, b)
        has_successor |= has_flag(w, EBSP_SHARE_MAY_LEAD);
    if (staying_ns > 0 && has_lost_time(b, staying_ns)) {
        l->n_mistakes += l->n_mistakes < MOST_MISTAKES;
        rest_recall(b);
    }
    if (lead_rests && !has_successor)
        rest_recall(b);
}

int
rest_choose(struct balance *b)
{
    struct worker *lead;
    struct choice c;
    double together_ns;
    uint32_t n;
    int may_act, is_ripe;

    if (!b->leaves_out)
        return 0;
    check_rests(b);
    lead = find_lead(b);
    may_act = lead && rest_is_possible(b);
    if (may_act && b->lockstep.window > 0)
        send_spare_to_rest(b, lead);
    b->lockstep.best_ns = together_ns = get_time_together(b, &n);
    /* A round that is not timed, like a short last window, proves nothing. */
    if (!lead || lead->lockstep.rests || n < 2 || get_last_round(b) == 0)
        return 0;
    if (!b->lockstep.has_told_of_lead && may_act)
        tell_of_lead(b, lead, together_ns,
                     fmin(together_ns, find_choice(b, together_ns, 0).most_ns));
    c = find_choice(b, together_ns, 0);
    is_ripe = is_due(b, &c, together_ns);
    if (!is_ripe && solo_is_won(b, lead)) {
        c = leave_alone(b, lead);
        is_ripe = 1;
    }
    if (!is_ripe || !may_act)
        return 0;
    EACH_TAKING_PART (w, b)
        if (c.only)
            w->lockstep.is_needless = w != c.only;
    if (machines_dwarf_round(b) || !grow_shares(b))
        take_choice(b, &c, together_ns);
    return 1;
}
