/* SPDX-License-Identifier: Apache-2.0 */
/* Times the workers of a program, and knows the limits of their shares. */
#include "balance/balance.h"

#include <math.h>

#define PLAUSIBLE 1.1 /* times the expected time, for a step of a new size */
#define SMOOTHING 0.25

/* split() takes workers for equal if their errors explain the difference.  A
 * worker that has earned a larger share must not lose it to a few unsteady
 * steps, so its error counts only up to this. */
#define MOST_ERROR 0.025

/* ---- pushes -------------------------------------------------------------- */

/* With local steps a push stands for several windows. */
static uint32_t
get_window(const struct balance *b, const struct ebsp_event *e)
{
    if (!(e->flags & EBSP_SHARE_WHOLE))
        return 0;
    return (uint32_t)((e->steps + b->steps - 1) / b->steps);
}

/* The last window of an epoch is short, but only once in a row. */
static int
is_usual(const struct balance *b, const struct ebsp_event *e)
{
    uint32_t window = get_window(b, e);

    return window == 0 || window >= b->lockstep.window ||
           window == b->workers[e->worker].lockstep.window;
}

/* The work of a push, whether or not it is timed.  A worker without a share
 * computes a dummy batch, which is worth timing if there is too little for
 * all. */
static struct work
describe_work(const struct balance *b, const struct ebsp_event *e)
{
    const struct member *m = &b->workers[e->worker].lockstep;
    int is_whole = (e->flags & EBSP_SHARE_WHOLE) != 0;
    /* A push stands for several mini-batches if their gradients accumulate. */
    struct work work = {e->samples / e->steps, (int64_t)e->steps,
                        is_whole != (m->window > 0)};

    if (is_whole) {
        double count = (double)e->samples / (double)e->total / b->steps;

        work.share = is_usual(b, e) ? (uint64_t)fmax(1, ceil(count)) : 0;
        work.times = b->steps;
    } else if (e->samples == 0 &&
               e->total < (uint64_t)m->least * b->n_present) {
        work.share = m->least < e->total ? m->least : e->total;
    }
    return work;
}

static int
is_timed(const struct balance *b, const struct ebsp_event *e)
{
    return !(e->flags & EBSP_SHARE_UNTIMED) || machines_dwarf_push(b, e);
}

struct work
lockstep_get_work(const struct balance *b, const struct ebsp_event *e)
{
    struct work work = describe_work(b, e);

    if (!is_timed(b, e))
        work.share = 0;
    return work;
}

static void
forget_times(struct worker *w)
{
    w->cost = w->lockstep.busy = (struct cost){0};
    w->lockstep.plans = (struct planned_member){0};
    w->lockstep.last_ns = 0;
}

void
lockstep_forget_times(struct balance *b)
{
    for (uint32_t i = 0; i < b->n_workers; i++)
        forget_times(&b->workers[i]);
    b->lockstep.by_workers = b->lockstep.possible = (struct wasted_time){0};
    b->lockstep.by_lead = (struct wasted_time){0};
    b->lockstep.plans.round = (struct cost){0};
    b->lockstep.probe = (struct probe){.n = b->lockstep.probe.n};
    b->lockstep.solo = (struct solo){0};
}

/* A worker that was of no use for one kind of share may be for the other. */
static void
change_kind(struct balance *b)
{
    struct lockstep *l = &b->lockstep;

    rest_recall(b);
    lockstep_forget_times(b);
    for (uint32_t i = 0; i < b->n_workers; i++)
        b->workers[i].lockstep.alone = (struct cost){0};
    l->n_of_kind = l->n_splits = 0;
}

/* The first steps of a new size are untimed because they may compile code.  If
 * they take no longer than expected they have not, and count at once.  Only a
 * delay in the worker's own time is the price of a size, and no other pause. */
static int
is_plausible(struct balance *b, const struct worker *w, uint64_t share,
             double ns, double own_ns)
{
    struct cost_line line;
    double expected_ns;

    if (w->cost.n == 0)
        return 0;
    line = cost_get(&w->cost);
    expected_ns =
        fmax(cost_time(&line, (double)share),
             cost_time(&line,
                       w->cost.recent[(w->cost.n - 1) % COST_MEMORY].samples));
    if (ns <= PLAUSIBLE * expected_ns)
        return 1;
    b->lockstep.new_size_ns =
        fmax(b->lockstep.new_size_ns, fmin(ns, own_ns) - expected_ns);
    return 0;
}

/* A script that skips passes computes no dummy batch.  An untimed push without
 * samples may thus be short because its worker has computed nothing. */
static int
may_have_skipped(const struct ebsp_event *e)
{
    return e->samples == 0 && (e->flags & EBSP_SHARE_WHOLE);
}

/* Each whole mini-batch is a pass of its own, so a fixed time that only two
 * windows show is more likely noise. */
static void
observe(const struct ebsp_event *e, struct cost *c, uint64_t share, int64_t ns)
{
    if (e->flags & EBSP_SHARE_WHOLE)
        cost_observe(c, share, ns);
    else
        cost_observe_robustly(c, share, ns);
}

/* The only member exchanges nothing, so its times are kept apart. */
static void
time_push(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];
    struct member *m = &w->lockstep;
    struct work work = describe_work(b, e);
    int is_untimed = !is_timed(b, e);
    int64_t ns = balance_get_time(b, e) / work.times;
    int64_t busy_ns = e->compute_ns + e->data_ns;
    int64_t own_ns = busy_ns > 0 ? busy_ns / work.times : ns;

    m->last_ns = 0;
    if (solo_observe(b, e) || work.share == 0 || m->rests)
        return;
    if (b->n_present == 1) {
        if (!is_untimed)
            cost_observe(&m->alone, work.share, ns);
        return;
    }
    if (is_untimed && w->cost.n == 0)
        b->lockstep.first_ns = fmax(b->lockstep.first_ns, (double)busy_ns);
    if (is_untimed &&
        (planned_is_told(e) || may_have_skipped(e) ||
         !is_plausible(b, w, work.share, (double)ns, (double)own_ns)))
        return;
    if (busy_ns > 0)
        m->loading += ((double)e->data_ns / (double)busy_ns - m->loading) *
                      (m->busy.n > 0 ? SMOOTHING : 1);
    if (planned_is_told(e)) {
        planned_observe(b, e, ns, own_ns);
    } else {
        observe(e, &w->cost, work.share, ns);
        observe(e, &m->busy, work.share, own_ns);
    }
    m->last_ns = (double)ns;
    m->last_share = work.share;
    b->lockstep.times = work.times;
}

/* Each push of the round calls this. */
static void
note_short_window(struct lockstep *l, uint32_t length)
{
    if (l->last_short.round <= l->n_rounds)
        l->last_short =
            (struct short_window){.length = length,
                                  .round = l->n_rounds + 1,
                                  .n_usual = l->n_rounds - l->last_short.round};
}

void
lockstep_observe(struct balance *b, const struct ebsp_event *e)
{
    struct member *m = &b->workers[e->worker].lockstep;
    struct work work = lockstep_get_work(b, e);
    uint32_t window = get_window(b, e);
    uint64_t at_once = e->samples / e->steps;

    machines_observe(b, e);
    if (work.share > 0 || b->total == 0)
        b->total = e->total;
    if ((window > 0) != (b->lockstep.window > 0))
        change_kind(b);
    time_push(b, e);
    if (is_usual(b, e)) {
        b->lockstep.window = window;
        b->lockstep.is_planned = planned_is_told(e);
    } else if (b->steps == 1) {
        note_short_window(&b->lockstep, window);
    }
    if (window > 0)
        at_once = e->samples < e->total ? e->samples : e->total;
    if (at_once > m->proven && at_once <= UINT32_MAX)
        m->proven = (uint32_t)at_once;
    m->least = e->least > b->smallest ? e->least : b->smallest;
    m->most = b->most && (!e->most || b->most < e->most) ? b->most : e->most;
    m->window = window;
    m->flags = e->flags;
    b->lockstep.has_other_trial = (e->flags & EBSP_SHARE_TRIAL) != 0;
}

double
lockstep_get_last_round(const struct balance *b)
{
    double ns = 0;

    for (uint32_t i = 0; i < b->n_workers; i++)
        if (lockstep_takes_part(&b->workers[i]))
            ns = fmax(ns, b->workers[i].lockstep.last_ns);
    return ns > 0 ? planned_normalize(b, ns) + machines_get_last_waste(b) : 0;
}

/* At best the worker alone needs no longer than it computes for its share. */
void
stake_count(struct stake *s, const struct member *m, double share,
            double round_ns)
{
    struct cost_line busy = cost_get(&m->busy);

    s->n++;
    s->spent_ns += round_ns;
    s->ns += round_ns - fdim(cost_time(&busy, share), HIDDEN_NS);
}

int
stake_is_high(const struct stake *s, double least_ns)
{
    return s->ns >= fmax(least_ns, SLACK * s->spent_ns);
}

/* ---- limits -------------------------------------------------------------- */

uint64_t
lockstep_get_total(const struct balance *b)
{
    return b->lockstep.window > 0 ? b->lockstep.window : b->total;
}

uint32_t
lockstep_get_least(const struct balance *b, const struct worker *w)
{
    return b->lockstep.window > 0 ? 1 : w->lockstep.least;
}

uint32_t
lockstep_get_limit(const struct balance *b, const struct worker *w, uint32_t n)
{
    uint64_t equal = (b->total + n - 1) / n;
    double step = fmax(ceil(GROWTH * w->lockstep.proven), (double)equal);
    uint32_t most = w->lockstep.most ? w->lockstep.most : UINT32_MAX;

    return b->lockstep.window > 0 ? b->lockstep.window
                                  : (uint32_t)fmin(step, most);
}

int
lockstep_is_frozen(const struct balance *b)
{
    const struct lockstep *l = &b->lockstep;

    return l->freeze > 0 && l->n_rounds >= l->freeze;
}

int
lockstep_puts_off_rests(const struct balance *b)
{
    return lockstep_is_frozen(b) ||
           (b->lockstep.has_other_trial && !machines_dwarf_round(b));
}

int
lockstep_takes_part(const struct worker *w)
{
    return w->state == WAITING && !w->lockstep.rests;
}

int
lockstep_lacks_room(const struct balance *b, const struct worker *w)
{
    return b->lockstep.window > 0 && w->lockstep.most > 0 &&
           w->lockstep.most < b->total;
}

uint32_t
lockstep_collect(struct balance *b, uint64_t n_timed, struct split_goal *goal)
{
    uint32_t n = 0;

    goal->total = lockstep_get_total(b);
    for (uint32_t i = 0; i < b->n_workers; i++) {
        const struct worker *w = &b->workers[i];

        if (!lockstep_takes_part(w) || lockstep_lacks_room(b, w))
            continue;
        if (w->cost.n < n_timed)
            return 0;
        if (lockstep_get_least(b, w) > goal->smallest)
            goal->smallest = lockstep_get_least(b, w);
        b->parts[n++] = (struct part){
            .cost = cost_get(&w->cost), .worker = i, .order = w->order};
    }
    for (uint32_t i = 0; i < n; i++) {
        struct part *p = &b->parts[i];

        p->most = lockstep_get_limit(b, &b->workers[p->worker], n);
        if (p->order == 0) /* equal shares that add up to the total */
            p->order = (uint32_t)((goal->total + n - 1 - i) / n);
        if (p->order > (goal->total + n - 1) / n)
            p->cost.error = fmin(p->cost.error, MOST_ERROR);
    }
    return n;
}

void
lockstep_choose(struct balance *b)
{
    int was_solo = b->lockstep.solo.is_on;

    b->lockstep.n_rounds++;
    b->lockstep.n_of_kind++;
    b->lockstep.is_probing = b->lockstep.solo.is_on = 0;
    if (!was_solo && !rest_choose(b) && !solo_choose(b) &&
        !b->lockstep.is_planned && !probe_choose(b) && !lockstep_is_frozen(b))
        sizes_choose(b);
}
