/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/gain/meter.h"

#include "base/mem.h"
#include "live/coordinator/gain/alone.h"

#include <math.h>

/* With whole mini-batches only the optimizer's step is a fixed cost, and that
 * seldom takes longer than this many passes. */
#define OPTIMIZER_PASSES 0.5
/* A member has evaluated if it has done this share of the most that any has. */
#define EVALUATED 0.25
/* Workers are alike if their speeds in the run differ by at most this share. */
#define ALIKE 0.05
/* So many steps without the others show a worker's time alone. */
#define ENOUGH_LONE 4
/* Fewer still refute a scaled time that is so many times as long. */
#define REFUTED 1.1
/* An estimate is only a bound if so much of a pass may be ebsp's own work. */
#define MOST_UNSEEN 0.075

struct gain_worker {
    struct alone cut;          /* a size is the samples of a pass */
    struct alone whole;        /* a size is the passes of a step */
    struct alone_sums planned; /* a size is the work of a step */
    struct alone_sums lone;    /* its steps with all samples, which are sizes */
    double best_lone;          /* samples in a second, in the fastest such */
    double samples;            /* of all members, in its timed steps */
    double own_samples;        /* its part of these */
    bool has_counted;          /* it has had samples, in any step */
    double shared_s; /* in passes that have counted beside those of others */
    double away_s;   /* of the evaluations that it has timed for all */

    /* These are about the current step. */
    double speed;      /* samples in a second; 0: unknown */
    double new_away_s; /* at the speed of its training */
};

void
gain_meter_release(struct gain_meter *m)
{
    for (uint32_t i = 0; i < m->n_workers; i++)
        mem_free(m->worker[i]);
    mem_free(m->worker);
    *m = (struct gain_meter){0};
}

/* ---- a step -------------------------------------------------------------- */

static struct gain_worker *
get_worker(struct gain_meter *m, uint32_t rank)
{
    if (rank >= m->n_workers) {
        struct gain_worker **more = mem_resize(
            m->worker, m->n_workers, rank + 1, sizeof(struct gain_worker *));

        if (!more)
            return NULL;
        m->worker = more;
        m->n_workers = rank + 1;
    }
    if (!m->worker[rank])
        m->worker[rank] = mem_alloc(1, sizeof(struct gain_worker));
    return m->worker[rank];
}

/* A member without samples computes a pass all the same, which shows its speed.
 */
static double
count_passes(const struct gain_step *s, const struct gain_part *p)
{
    if (p->work > 0)
        return p->work;
    return s->is_whole ? fmax(ceil((double)p->samples / (double)s->total), 1)
                       : s->batches;
}

/* Whole mini-batches also show what a pass of the full size costs, in case the
 * run goes on to cut them. */
static void
time_passes(struct gain_worker *w, const struct gain_step *s,
            const struct gain_part *p)
{
    double own = (double)p->samples, total = (double)s->total;
    double passes = count_passes(s, p);
    struct alone_step x = {.size = s->is_whole ? total
                                               : fmax(own / passes, s->least),
                           .whole = (double)s->samples / s->batches,
                           .repeats = passes,
                           .seconds = p->train_s,
                           .is_timed = p->is_timed};

    if (p->is_timed || w->samples == 0)
        w->speed = x.size * passes / p->train_s;
    if (p->is_timed) {
        w->samples += (double)s->samples;
        w->own_samples += p->work > 0 ? p->work * total : own;
    }
    if (!s->is_whole) {
        alone_add(&w->cut, &x);
        return;
    }
    /* In a trial it computes forward passes of any number. */
    if (p->samples == 0 && !p->is_timed)
        return;
    alone_compare(&w->cut, &x);
    x.size = passes;
    x.whole = s->work > 0 ? s->work : s->batches;
    x.repeats = 1;
    if (s->work > 0)
        alone_sums_add(&w->planned, &x);
    else
        alone_add(&w->whole, &x);
}

/* The short last mini-batch of an epoch may have only one member, too, but its
 * time is mostly fixed. */
static void
time_lone_step(struct gain_worker *w, const struct gain_step *s,
               const struct gain_part *p)
{
    double own = (double)p->samples;

    if (p->samples < s->samples || 2 * s->samples <= s->total ||
        p->train_s <= 0)
        return;
    w->best_lone = fmax(w->best_lone, own / p->train_s);
    alone_sums_add(&w->lone, &(struct alone_step){.size = own,
                                                  .whole = own,
                                                  .seconds = p->train_s,
                                                  .is_timed = p->is_timed});
}

void
gain_meter_begin(struct gain_meter *m, const struct gain_step *s)
{
    m->step = *s;
    m->step.least = s->least > 0 ? s->least : 1;
    if (s->is_solo)
        return;
    m->seconds += s->seconds;
    m->samples += (double)s->samples;
    m->unseen_s += s->samples > 0 ? s->batches * s->unseen_s : 0;
}

int
gain_meter_add(struct gain_meter *m, const struct gain_part *p)
{
    struct gain_worker *w = get_worker(m, p->rank);
    double idle_s = fmax(p->present_s - p->train_s - p->away_s, 0);
    double wait_s = fmin(p->wait_s, idle_s); /* it may compute meanwhile */

    if (!w)
        return -1;
    time_lone_step(w, &m->step, p);
    if (m->step.is_solo)
        return 0;
    m->present_s += p->train_s + p->away_s + idle_s;
    m->lost_s[GAIN_WAITING] += wait_s;
    m->lost_s[GAIN_EXCHANGE] += idle_s - wait_s;
    m->lost_s[GAIN_EVALUATION] += p->away_s;
    if (p->samples == 0) {
        m->lost_s[GAIN_UNUSED] += p->train_s;
    } else {
        m->train_s += p->train_s;
        w->has_counted = true;
        w->shared_s += p->samples < m->step.samples ? p->train_s : 0;
    }
    w->new_away_s = p->away_s * p->slowness;
    if (m->step.samples > 0 && p->train_s > 0)
        time_passes(w, &m->step, p);
    return 0;
}

/* Alone, an evaluation is done once.  If several members have done all of it,
 * the time of the fastest of them counts. */
void
gain_meter_end(struct gain_meter *m)
{
    struct gain_worker *fastest = NULL;
    double most = 0;

    for (uint32_t i = 0; i < m->n_workers; i++)
        if (m->worker[i])
            most = fmax(most, m->worker[i]->new_away_s * m->worker[i]->speed);
    for (uint32_t i = 0; i < m->n_workers; i++) {
        struct gain_worker *w = m->worker[i];

        if (w && w->new_away_s * w->speed > EVALUATED * most &&
            (!fastest || w->speed > fastest->speed))
            fastest = w;
    }
    if (fastest)
        fastest->away_s += fastest->new_away_s;
    for (uint32_t i = 0; i < m->n_workers; i++)
        if (m->worker[i])
            m->worker[i]->new_away_s = 0;
}

void
gain_meter_undo(struct gain_meter *m, uint64_t samples)
{
    m->undone = fmin(m->undone + (double)samples, m->samples);
}

static void
forget_once(struct alone *a)
{
    a->pauses_s = a->first_s = a->warm_up_s = 0;
}

void
gain_meter_restart(struct gain_meter *m)
{
    *m = (struct gain_meter){.worker = m->worker, .n_workers = m->n_workers};
    for (uint32_t i = 0; i < m->n_workers; i++) {
        struct gain_worker *w = m->worker[i];

        if (!w)
            continue;
        w->shared_s = w->away_s = 0;
        forget_once(&w->cut);
        forget_once(&w->whole);
        forget_once(&w->planned.passes);
    }
}

/* ---- the estimate -------------------------------------------------------- */

/* What a worker would take alone. */
struct pace {
    double sample_s; /* for each sample of the run; 0: unknown */
    double once_s;   /* for its warm-up and pauses */
    double fixed_s;  /* of its shared_s */
    double speed;    /* in the run, as samples in a second */
    bool is_seen;    /* in steps without the others */
    bool is_bound;
};

/* The larger part says whether the sum is a bound. */
static struct alone_time
add_times(struct alone_time x, struct alone_time y)
{
    return (struct alone_time){.seconds = x.seconds + y.seconds,
                               .own_s = x.own_s + y.own_s,
                               .fixed_s = x.fixed_s + y.fixed_s,
                               .is_bound = x.seconds > y.seconds ? x.is_bound
                                                                 : y.is_bound};
}

/* A worker that has only made dummy passes is no standard for the run.  The
 * work of dividing a step passes for computing, so steps without it say more.
 */
static struct pace
get_pace(const struct gain_worker *w)
{
    struct alone_time t;
    bool is_seen;

    if (!w || w->samples == 0 || !w->has_counted)
        return (struct pace){0};
    t = add_times(alone_estimate(&w->cut, INFINITY),
                  alone_estimate(&w->whole, OPTIMIZER_PASSES));
    t = add_times(t, alone_sums_estimate(&w->planned, OPTIMIZER_PASSES));
    is_seen = w->lone.n >= ENOUGH_LONE;
    return (struct pace){
        .sample_s =
            is_seen ? alone_sums_estimate(&w->lone, 0).seconds / w->lone.whole
                    : t.seconds / w->samples,
        .once_s = w->cut.pauses_s + w->whole.pauses_s +
                  w->planned.passes.pauses_s +
                  fmax(fmax(w->cut.warm_up_s, w->whole.warm_up_s),
                       w->planned.passes.warm_up_s),
        .fixed_s = w->shared_s * t.fixed_s / t.own_s,
        .speed = w->own_samples / t.own_s,
        .is_seen = is_seen,
        .is_bound = t.is_bound && !is_seen};
}

/* A time that was seen goes before a scaled one that is about as short. */
static double
get_rank(const struct pace *p)
{
    return p->is_seen ? p->sample_s : (1 + ALIKE) * p->sample_s;
}

/* Among workers that are alike, the one that seems fastest is the one whose
 * estimate is too low by chance.  So this returns the mean of their times for a
 * sample. */
static double
average_alike(const struct gain_meter *m, const struct pace *best)
{
    double sum = 0, n = 0;

    for (uint32_t i = 0; i < m->n_workers; i++) {
        struct pace p = get_pace(m->worker[i]);

        if (p.sample_s > 0 && p.is_bound == best->is_bound &&
            p.is_seen == best->is_seen &&
            fabs(p.speed - best->speed) <= ALIKE * best->speed) {
            sum += p.sample_s;
            n++;
        }
    }
    return n > 0 ? sum / n : best->sample_s;
}

/* Each whole mini-batch is a pass of its own, so only a cut hides such costs.
 */
static bool
is_refuted(const struct gain_meter *m, const struct pace *best)
{
    for (uint32_t i = 0; i < m->n_workers && !best->is_seen; i++) {
        const struct gain_worker *w = m->worker[i];

        if (w && w->cut.n_steps > w->whole.n_steps &&
            w->best_lone * best->sample_s > REFUTED)
            return true;
    }
    return false;
}

static bool
has_short_passes(const struct gain_meter *m, const struct pace *best)
{
    return m->unseen_s > MOST_UNSEEN * m->samples * best->sample_s;
}

struct gain
gain_meter_estimate(const struct gain_meter *m)
{
    struct gain g = {0};
    struct pace best = {0};
    double work = m->samples - m->undone; /* in samples */
    double fixed_s = 0;

    for (uint32_t i = 0; i < m->n_workers; i++) {
        struct pace p = get_pace(m->worker[i]);

        if (p.sample_s == 0)
            continue;
        work += m->worker[i]->away_s / p.sample_s;
        fixed_s += p.fixed_s;
        if (best.sample_s == 0 || get_rank(&p) < get_rank(&best)) {
            best = p;
            g.rank = i;
        }
    }
    if (best.sample_s == 0 || m->seconds <= 0)
        return g;
    g.times = (work * average_alike(m, &best) + best.once_s) / m->seconds;
    g.is_bound =
        best.is_bound || is_refuted(m, &best) || has_short_passes(m, &best);
    for (int k = 0; k < GAIN_LOSSES; k++)
        g.lost[k] = m->lost_s[k] / m->present_s;
    g.lost[GAIN_UNUSED] += m->undone / m->samples * m->train_s / m->present_s;
    g.lost[GAIN_REPEATED] = (fixed_s - best.fixed_s) / m->present_s;
    for (int k = 0; k < GAIN_LOSSES; k++) /* against rounding */
        g.lost[k] = fmin(fmax(g.lost[k], 0), 1);
    return g;
}
