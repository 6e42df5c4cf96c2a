/* SPDX-License-Identifier: Apache-2.0 */
/* The rounds of balance, with the bits, local steps and workers that plan.c
 * chooses for the measured speeds.  As long as the plan is exact, every action
 * is that of balance.
 *
 * The plan is chosen anew after each round, but changes only when the new one
 * has been clearly faster for some rounds.  Each change doubles their number,
 * so that speeds near a limit cause no flapping.  Rounds may be shorter than
 * the hiccups of a machine, so each change also doubles the time that a plan
 * stays. */
#include "auto/auto.h"

#include "balance/options.h"
#include "steps.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define YOUNG_ROUNDS   5   /* after a worker has joined */
#define MUCH_FASTER    1.5 /* such a plan needs no patience */
#define FIRST_PATIENCE 3   /* rounds */
#define MOST_PATIENCE  768
#define NO_HURRY                                                               \
    3           /* times the patience, for a plan that is only more exact      \
                 */
#define CALM 64 /* times the patience without a change halve it */

/* A new plan stays for at least this time, which doubles with each change. */
#define FIRST_STAY_NS INT64_C(500000000)
#define MOST_STAY_NS  (512 * FIRST_STAY_NS)
#define LONG_STAY     8 /* a plan that lasts so many times its stay resets it */

/* Before any step is timed, an exchange is known to be too slow only if it
 * takes longer than both of these. */
#define HOPELESS_NS       5e8
#define HOPELESS_VALUE_NS 2e3

/* A round goes on without a newcomer that needs so many rounds for the model.
 */
#define LONG_WAIT 4

static const struct ebsp_option options[] = {
    BALANCE_OPTIONS,
    {
        .name = "most_steps",
        .fallback = "64",
        .help = "most local steps between two exchanges",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = STEPS_PER_ORDER,
    },
    {
        .name = "fewest_bits",
        .fallback = "4",
        .help = "fewest bits of a number that travels",
        .words = "4|8|16|32",
        .type = EBSP_OPTION_WORD,
    },
};

static void
auto_destroy(void *self)
{
    struct chooser *c = self;

    if (!c)
        return;
    balance_release(&c->b);
    free(c->measured);
    free(c->problem.machine);
    free(c);
}

static void *
auto_create(const struct ebsp_host *host)
{
    const char *bits = host->option_text(host->ctx, "fewest_bits");
    struct chooser *c = calloc(1, sizeof *c);

    if (c && balance_init(&c->b, host) == 0) {
        c->measured = calloc(host->max_workers, sizeof *c->measured);
        c->problem = (struct plan_problem){
            .machine = calloc(host->max_workers, sizeof *c->problem.machine),
            .fewest_bits = (uint32_t)strtoul(bits, NULL, 10),
            .most_steps =
                (uint32_t)host->option_number(host->ctx, "most_steps"),
            .gain = c->b.gain};
    }
    if (!c || !c->measured || !c->problem.machine) {
        host->fail(host->ctx, "out of memory");
        auto_destroy(c);
        return NULL;
    }
    c->b.may_overlap = c->problem.may_overlap = host->can & EBSP_CAN_OVERLAP;
    c->problem.exposure = (struct exposure){1, EXPOSURE_MOST_HIDDEN, 0};
    c->plan = plan_exact(&c->problem);
    c->batches = 1;
    c->patience = FIRST_PATIENCE;
    return c;
}

/* ---- taking a plan ------------------------------------------------------- */

/* Lists the options of balance that the user has set, as "min=8,gain=2". */
static void
list_options(const struct ebsp_host *host, char *to, size_t cap)
{
    static const struct ebsp_option own[] = {BALANCE_OPTIONS};

    *to = '\0';
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        const char *value = host->option_text(host->ctx, own[i].name);
        size_t n = strlen(to);

        if (strcmp(value, own[i].fallback) != 0)
            snprintf(to + n, cap - n, "%s%s=%s", n > 0 ? "," : "", own[i].name,
                     value);
    }
}

static void
tell(struct chooser *c)
{
    const struct ebsp_host *host = c->b.host;
    const struct plan *plan = &c->plan;
    const struct ebsp_value values[] = {
        {"bits", plan->bits},
        {"steps", plan->steps},
        {"overlap", plan->overlap},
        {"workers", plan->n},
        {"exchange_ms", plan->exchange_ns / 1e6},
    };
    const struct ebsp_note note = {.struct_size = sizeof note,
                                   .value_stride = sizeof values[0],
                                   .name = "plan",
                                   .values = values,
                                   .n_values =
                                       sizeof values / sizeof values[0]};
    const struct plan_problem all = measure_add_resting(c);
    char more[128], line[500];

    list_options(host, more, sizeof more);
    plan_explain(&all, plan, more, line, sizeof line);
    host->log(host->ctx, EBSP_LOG_NOTE, line);
    host->note(host->ctx, &note);
    c->has_told = true;
}

/* The shares of a job make up for slow links, so the times that balance has
 * learned contain the exchanges of the old plan.  This replaces them. */
static void
expect_times(struct chooser *c, const struct plan_machine *m, uint32_t k)
{
    const struct cost *computing = &c->measured[m->worker].computing;
    struct cost *cost = &c->b.workers[m->worker].cost;

    if (c->problem.is_lockstep || computing->n == 0)
        return;
    *cost = *computing;
    cost_add_fixed(cost,
                   plan_get_exchange(&c->problem, &m->link, c->plan.bits, k) /
                       c->plan.steps);
}

static void
take_plan(struct chooser *c, struct plan plan)
{
    uint32_t k = plan_count_links(&c->problem, &plan);

    /* In lockstep the times that decide about rests contain the exchanges. */
    if (c->problem.is_lockstep && c->problem.n > 1)
        lockstep_forget_times(&c->b);
    c->plan = plan;
    c->n_wanted = c->n_calm = 0;
    c->has_had_local_steps |= plan.steps > 1;
    for (uint32_t i = 0; i < c->problem.n; i++) {
        const struct plan_machine *m = &c->problem.machine[i];

        c->measured[m->worker].is_out = i >= plan.n;
        expect_times(c, m, k);
    }
    tell(c);
}

/* The local steps of an only worker are those of the script. */
static bool
is_exact(const struct plan *plan)
{
    return plan->bits == PLAN_EXACT_BITS && (plan->steps == 1 || plan->n == 1);
}

/* In lockstep a worker that is left out still takes part in some exchanges.
 * These get the fewest bits if that saves more than a step each time, and if
 * the run is not exact over routes. */
static bool
needs_fewest_bits(const struct chooser *c, const struct plan_machine *m)
{
    const struct plan_problem *p = &c->problem;
    double saved_ns = plan_get_exchange(p, &m->link, c->plan.bits, 1) -
                      plan_get_exchange(p, &m->link, p->fewest_bits, 1);

    if (c->awaits_routes && is_exact(&c->plan))
        return false;
    return p->is_lockstep && saved_ns > c->plan.step_ns;
}

/* Sets up the next round. */
static void
follow_plan(struct chooser *c)
{
    const struct plan_problem *p = &c->problem;
    bool has_choice = !(p->codec_bytes > 0) && p->fewest_bits < PLAN_EXACT_BITS;

    c->b.steps = c->plan.steps;
    c->b.overlap = c->plan.overlap;
    c->b.bits = c->plan.bits < PLAN_EXACT_BITS ? c->plan.bits : 0;
    c->b.fewest_bits = has_choice ? p->fewest_bits : 0;
    c->n_sharing = 0;
    for (const struct plan_machine *m = p->machine; m < p->machine + p->n;
         m++) {
        const struct worker *w = &c->b.workers[m->worker];
        bool is_out = c->measured[m->worker].is_out;

        balance_bar(&c->b, m->worker, is_out);
        if (is_out && needs_fewest_bits(c, m))
            c->b.bits = c->b.fewest_bits;
        if (!is_out || p->is_lockstep || w->state == TRYING || w->rest == 1)
            c->n_sharing += plan_has_link(&m->link);
    }
    c->b.lockstep.holds_rests =
        c->n_sharing > 0 &&
        (c->n_young > 0 || c->n_wanted > 0 || !measure_knows_exchange(c));
}

/* ---- when to change it --------------------------------------------------- */

/* The exact sum of the two workers that are best connected, beyond the time of
 * an untimed step.  The others could rest. */
static double
time_best_pair(const struct chooser *c)
{
    const struct plan_problem *p = &c->problem;
    double least = INFINITY, second = INFINITY, most = 0, busy_ns = 0;

    for (const struct plan_machine *m = p->machine; m < p->machine + p->n;
         m++) {
        second = fmin(second, fmax(least, m->route.byte_ns));
        least = fmin(least, m->route.byte_ns);
        most = fmax(most, m->route.byte_ns);
        busy_ns = fmax(busy_ns, c->b.workers[m->worker].lockstep.route.busy_ns);
    }
    return p->exact_bytes * (c->b.leaves_out ? fmin(second, most) : most) -
           busy_ns;
}

static void
guess(struct chooser *c, struct plan now)
{
    const struct plan_problem *p = &c->problem;
    double exchange_ns =
        p->has_routes ? time_best_pair(c) : plan_predict(p, now).exchange_ns;

    if (c->has_told || c->is_unsettled || p->codec_bytes > 0 ||
        p->fewest_bits == now.bits ||
        exchange_ns < fmax(HOPELESS_NS, HOPELESS_VALUE_NS * p->values))
        return;
    now.bits = p->fewest_bits;
    take_plan(c, plan_predict(p, now));
}

static bool
is_same(const struct chooser *c, const struct plan *a, const struct plan *b)
{
    if (plan_is_more_exact(a, b) || plan_is_more_exact(b, a))
        return false;
    for (uint32_t i = 0; i < a->n; i++)
        if (c->measured[c->problem.machine[i].worker].is_out)
            return false;
    return true;
}

static bool
is_change_due(struct chooser *c, const struct plan *now,
              const struct plan *best, int64_t now_ns)
{
    double ratio = plan_get_time(now) / plan_get_time(best);
    bool is_faster = ratio > 1 + c->b.gain;
    bool is_more_exact = plan_is_more_exact(best, now);

    c->n_wanted = is_faster || is_more_exact ? c->n_wanted + 1 : 0;
    if (c->n_young > 0 && (ratio > MUCH_FASTER || (is_faster && is_more_exact)))
        return true;
    if (now_ns - c->changed_ns < c->stay_ns)
        return false;
    if (ratio > MUCH_FASTER)
        return c->n_wanted >= FIRST_PATIENCE;
    if (c->n_wanted < (is_faster ? 1 : NO_HURRY) * c->patience)
        return false;
    if (c->patience < MOST_PATIENCE)
        c->patience *= 2;
    return true;
}

/* Sets how long the plan stays that is taken now. */
static void
prolong_stay(struct chooser *c, int64_t now_ns)
{
    if (c->n_young > 0)
        return;
    if (now_ns - c->changed_ns >= LONG_STAY * c->stay_ns)
        c->stay_ns = FIRST_STAY_NS;
    else if (c->stay_ns < MOST_STAY_NS)
        c->stay_ns *= 2;
    c->changed_ns = now_ns;
}

/* Workers that are about to rest must not cost more exactness than the best
 * plan without them. */
static struct plan
choose_interim(const struct chooser *c, const struct plan *best)
{
    struct plan_problem p = c->problem;

    if (best->steps == 1) {
        p.most_steps = 1;
        p.fewest_bits = best->bits;
    }
    return plan_choose(&p);
}

/* Returns false to wait: the best plan is exact, but it is too early to leave
 * its workers out.  Any other plan has to keep such workers. */
static bool
find_best(struct chooser *c, struct plan *best)
{
    struct plan_problem *p = &c->problem;
    bool is_early = false;

    *best = plan_choose(p);
    for (uint32_t i = 0; p->has_routes && i < p->n; i++) {
        struct plan_machine *m = &p->machine[i];

        if (!m->is_out && measure_is_unsure(c, m->worker)) {
            m->must_stay = true;
            is_early |= i >= best->n;
        }
    }
    if (is_early && is_exact(best))
        return false;
    if (is_early)
        *best = choose_interim(c, best);
    return true;
}

static void
reconsider(struct chooser *c, struct plan now, int64_t now_ns)
{
    struct plan best;

    now = plan_predict(&c->problem, now);
    if (!find_best(c, &best))
        return;
    if (is_same(c, &best, &now)) {
        c->n_wanted = 0;
    } else if (is_change_due(c, &now, &best, now_ns)) {
        prolong_stay(c, now_ns);
        take_plan(c, best);
    }
    if (c->n_young > 0)
        c->n_young--;
    if (c->patience > FIRST_PATIENCE && ++c->n_calm > CALM * c->patience) {
        c->patience /= 2;
        c->n_calm = 0;
    }
    if (!c->has_told && c->n_young == 0 && c->n_wanted == 0) {
        c->plan = now;
        tell(c);
    }
}

/* The links to the coordinator say nothing about sums that take other ways. */
static bool
lacks_routes(const struct chooser *c)
{
    struct plan all = plan_exact(&c->problem);

    return c->awaits_routes && !c->problem.has_routes &&
           plan_count_links(&c->problem, &all) > 0;
}

static void
choose(struct chooser *c, int64_t now_ns)
{
    struct plan now = c->plan;

    now.n = measure_fill_problem(c);
    if (c->problem.n == 0 || lacks_routes(c))
        return;
    if (!(c->problem.samples > 0))
        guess(c, now);
    else if (now.n == 0) /* only workers that were left out are still there */
        take_plan(c, plan_choose(&c->problem));
    else if (measure_knows_exchange(c))
        reconsider(c, now, now_ns);
    follow_plan(c);
}

/* ---- events -------------------------------------------------------------- */

/* Lets the workers that have the model go on while others still get it. */
static void
leave_newcomers_behind(struct chooser *c, const struct ebsp_event *push)
{
    for (uint32_t i = 0; i < c->b.n_workers; i++) {
        struct plan_link link;

        if (c->b.workers[i].state != RUNNING || c->measured[i].has_pushed)
            continue;
        link = measure_get_link(c, i);
        if (plan_get_exchange(&c->problem, &link, PLAN_EXACT_BITS,
                              c->n_sharing) >
            LONG_WAIT * (double)push->interval_ns)
            balance_go_on_without(&c->b, i);
    }
}

static void
observe(struct chooser *c, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_JOIN) {
        if (!c->measured[e->worker].will_return)
            c->n_young = YOUNG_ROUNDS;
        measure_join(c, e);
    } else if (e->kind == EBSP_EVENT_PUSH) {
        measure_push(c, e);
    } else if (e->kind == EBSP_EVENT_LEAVE) {
        struct measured *m = &c->measured[e->worker];

        m->is_resting = c->b.workers[e->worker].lockstep.rests;
        m->will_return = e->reason == EBSP_LEAVE_FINISHED || m->is_resting;
    }
}

static int32_t
auto_on_event(void *self, const struct ebsp_event *e)
{
    struct chooser *c = self;
    struct balance *b = &c->b;

    observe(c, e);
    if (balance_take_event(b, e) != 0)
        return -1;
    if (e->kind == EBSP_EVENT_PUSH && b->n_pushed == 1 && b->total == 0 &&
        b->workers[e->worker].state == PUSHED && b->leaves_out)
        leave_newcomers_behind(c, e);
    if (!balance_is_round_over(b, e))
        return 0;
    choose(c, e->now_ns);
    return balance_end_round(b);
}

static void
auto_bounds(void *self, struct ebsp_bounds *bounds)
{
    struct chooser *c = self;

    balance_bounds(&c->b, bounds);
    if (!(bounds->flags & EBSP_BOUND_RESTS))
        return;
    bounds->fewest_bits = c->problem.fewest_bits;
    bounds->most_steps = c->problem.most_steps;
}

static const struct ebsp_policy policy = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_BITS,
    .offers = EBSP_OFFERS_SHARES,
    .name = "auto",
    .version = "1.14",
    .summary = "balance, with the bits, local steps and machines that the "
               "links allow",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = auto_create,
    .destroy = auto_destroy,
    .on_event = auto_on_event,
    .bounds = auto_bounds,
};

EBSP_POLICY_EXPORT(policy);
