/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/gain/alone.h"

#include <math.h>
#include <string.h>

/* A step that takes more than so many times the usual has a pause in it, for
 * example to save a model. */
#define PAUSE 3
/* Where passes vary by chance, it grows by so many times their jitter. */
#define PAUSE_PER_JITTER 40
/* This many times a size stands for a time that does not depend on the size. */
#define ALL_FIXED 1e3

/* The relative difference between like steps: what is assumed before any is
 * seen, and the most that one outlier counts for. */
#define FIRST_JITTER 0.05
#define MOST_JITTER  0.3
/* An estimate with a larger relative error is given as a bound. */
#define MOST_ERROR 0.1
/* A fixed cost above the usual one has to be so many errors away from that, and
 * to rest on more than a single step of a size. */
#define SURPRISE 3
/* If a smaller size takes so many times as long as a larger one, the speed of
 * the machine has changed between them. */
#define OTHER_SPEED 1.15

/* ---- learning ------------------------------------------------------------ */

/* Returns the median.  It takes the smaller of two middle values, because the
 * first steps with a new size are slow. */
static double
get_usual(const struct alone *a)
{
    unsigned n = a->n_same < ALONE_RECENT ? (unsigned)a->n_same : ALONE_RECENT;
    double v[ALONE_RECENT] = {0};

    for (unsigned i = 0; i < n; i++) {
        unsigned k = i;

        for (; k > 0 && v[k - 1] > a->recent[i]; k--)
            v[k] = v[k - 1];
        v[k] = a->recent[i];
    }
    return v[n > 0 ? (n - 1) / 2 : 0];
}

/* Warming up and other processes only ever add time, so the fastest of a few
 * steps shows best what their size costs. */
static struct alone_level
get_level(const struct alone *a)
{
    struct alone_level level = {a->size, a->recent[0], a->n_same > 1};

    for (uint64_t i = 1; i < a->n_same && i < ALONE_RECENT; i++)
        level.seconds = fmin(level.seconds, a->recent[i]);
    return level;
}

/* Returns `fixed` of the line through two levels. */
static double
find_fixed(struct alone_level x, struct alone_level y)
{
    double each = (y.seconds - x.seconds) / (y.size - x.size);
    double most = ALL_FIXED * fmax(x.size, y.size);

    return each > 0 ? fmin(fmax(x.seconds / each - x.size, 0), most) : most;
}

static bool
are_comparable(struct alone_level x, struct alone_level y)
{
    if (x.size == 0 || x.size == y.size)
        return false;
    return x.size < y.size ? x.seconds < OTHER_SPEED * y.seconds
                           : y.seconds < OTHER_SPEED * x.seconds;
}

/* Makes room for a change of this weight, unless all others have more. */
static bool
make_room(struct alone *a, double weight)
{
    struct alone_change *end = a->change + a->n_changes, *least = a->change;

    if (a->n_changes < ALONE_CHANGES)
        return true;
    for (struct alone_change *c = a->change; c < end; c++)
        if (c->weight < least->weight)
            least = c;
    if (least->weight > weight)
        return false;
    memmove(least, least + 1, (size_t)(end - least - 1) * sizeof *least);
    a->n_changes--;
    return true;
}

/* A large change of the size says more than a small one. */
static void
note_change(struct alone *a)
{
    struct alone_level now = get_level(a);
    struct alone_change c;
    unsigned k;

    if (!are_comparable(a->before, now))
        return;
    c = (struct alone_change){.fixed = find_fixed(a->before, now),
                              .weight = pow(log(now.size / a->before.size), 2)};
    if (!make_room(a, c.weight))
        return;
    for (k = a->n_changes++; k > 0 && a->change[k - 1].fixed > c.fixed; k--)
        a->change[k] = a->change[k - 1];
    a->change[k] = c;
    a->has_repeated_change |= a->before.is_repeated && now.is_repeated;
}

/* A single step that was not timed says nothing about its size. */
static void
end_size(struct alone *a)
{
    if (a->n_same > 1 || a->was_timed) {
        if (a->n_same <= ALONE_RECENT)
            note_change(a);
        a->before = get_level(a);
    }
    a->n_same = 0;
}

void
alone_compare(struct alone *a, const struct alone_step *s)
{
    double seconds = s->seconds / s->repeats;

    if (s->size != a->size)
        end_size(a);
    if (a->n_same > 0 && a->was_timed) {
        double last = a->recent[(a->n_same - 1) % ALONE_RECENT];

        a->sum_jitter += fmin(fabs(log(seconds / last)), MOST_JITTER);
        a->n_jitter++;
    }
    a->size = s->size;
    a->was_timed = s->is_timed;
    a->recent[a->n_same++ % ALONE_RECENT] = seconds;
    if (a->n_same == ALONE_RECENT + 1) /* the first one has left the ring */
        note_change(a);
}

static double
get_jitter(const struct alone *a)
{
    return (a->sum_jitter + FIRST_JITTER) / (a->n_jitter + 1);
}

static void
add_step(struct alone *a, const struct alone_step *s, double pause)
{
    double part = fmin(s->size / s->whole, 1), seconds = s->seconds, usual;
    struct alone_bin *bin = &a->bin[(int)(part * (ALONE_BINS - 1))];

    alone_compare(a, s);
    usual = get_usual(a) * s->repeats;
    if (a->n_steps++ == 0 && !s->is_timed)
        a->first_s = seconds;
    if (a->n_steps == a->n_same && a->n_same <= ALONE_RECENT)
        a->warm_up_s = fmax(a->first_s - usual, 0);
    if (!s->is_timed)
        return;
    if (seconds > pause * usual) {
        a->pauses_s += seconds - usual;
        seconds = usual;
    }
    bin->seconds += seconds;
    bin->size += seconds * part * s->whole;
    bin->whole += seconds * s->whole;
}

void
alone_add(struct alone *a, const struct alone_step *s)
{
    add_step(a, s, PAUSE);
}

void
alone_sums_add(struct alone_sums *a, const struct alone_step *s)
{
    struct alone_step x = *s;

    x.size = x.whole = 1;
    x.repeats = s->size;
    add_step(&a->passes, &x, PAUSE + PAUSE_PER_JITTER * get_jitter(&a->passes));
    if (!s->is_timed)
        return;
    a->size += s->size;
    a->whole += s->whole;
    a->n++;
}

/* ---- estimating ---------------------------------------------------------- */

static struct alone_time
scale(const struct alone *a, double fixed)
{
    struct alone_time t = {0};

    for (const struct alone_bin *b = a->bin; b < a->bin + ALONE_BINS; b++) {
        double each;

        if (b->seconds == 0)
            continue;
        each = b->seconds / (fixed + b->size / b->seconds);
        t.seconds += each * (fixed + b->whole / b->seconds);
        t.own_s += b->seconds;
        t.fixed_s += each * fixed;
    }
    return t;
}

static double
weigh_changes(const struct alone *a)
{
    double weight = 0;

    for (unsigned k = 0; k < a->n_changes; k++)
        weight += a->change[k].weight;
    return weight;
}

/* Returns a weighted quantile.  A change of the machine's speed at the same
 * time as one of the size is an outlier. */
static double
get_fixed(const struct alone *a, double quantile)
{
    double below = 0, weight = weigh_changes(a);

    for (unsigned k = 0; k < a->n_changes; k++) {
        below += a->change[k].weight;
        if (below >= quantile * weight)
            return a->change[k].fixed;
    }
    return 0;
}

/* A machine whose speed drifts has little jitter, but its changes of the size
 * disagree.  Returns half of the range between their quartiles. */
static double
get_disagreement(const struct alone *a)
{
    return (scale(a, get_fixed(a, 0.25)).seconds -
            scale(a, get_fixed(a, 0.75)).seconds) /
           2;
}

/* The time alone lies between the worker's own, if all of that is fixed, and
 * that of a cost in proportion to the size.  The error of the fixed share says
 * how much of this range is left open. */
struct alone_time
alone_estimate(const struct alone *a, double usual_fixed)
{
    double weight = weigh_changes(a), fixed = get_fixed(a, 0.5);
    double share_error = weight > 0 ? get_jitter(a) / sqrt(weight) : INFINITY;
    struct alone_time t = scale(a, fixed), most = scale(a, 0);
    double error_s =
        fmax(share_error * (most.seconds - most.own_s), get_disagreement(a));
    struct alone_time usual = scale(a, fmin(fixed, usual_fixed));
    double usual_error_s =
        most.seconds -
        (isinf(usual_fixed) ? most.own_s : scale(a, usual_fixed).seconds);
    bool shows_more = a->has_repeated_change &&
                      usual.seconds - t.seconds > SURPRISE * error_s;

    if (error_s <= MOST_ERROR * t.seconds)
        return shows_more ? t : usual;
    /* A few slow steps can look like any fixed cost, so only the estimate
     * without one is a bound. */
    most.is_bound = usual_error_s > MOST_ERROR * most.seconds;
    return most;
}

struct alone_time
alone_sums_estimate(const struct alone_sums *a, double usual_fixed)
{
    struct alone_time t = scale(&a->passes, 0);
    double fixed = a->n * usual_fixed;

    if (a->n == 0)
        return t;
    t.seconds = t.own_s * a->whole / a->size;
    t.is_bound = t.own_s * (fixed + a->whole) / (fixed + a->size) <
                 (1 - MOST_ERROR) * t.seconds;
    return t;
}
