/* SPDX-License-Identifier: Apache-2.0 */
#include "common/cost.h"

#include <math.h>
#include <stddef.h>

#define LEAST_CHANGE 0.05 /* smallest change of speed that counts */
#define NOISE        2    /* standard deviations that mark a change */
#define MANY         10   /* so many iterations show their spread */

/* A difference must exceed so many standard errors to say something about
 * `start`. */
#define SURPRISE 3

static const struct cost_point *
get_recent(const struct cost *c, uint64_t back)
{
    return &c->recent[(c->n - 1 - back) % COST_MEMORY];
}

/* Time for a sample, and how much it varies. */
struct level {
    double median;
    double spread; /* standard deviation, as a share of the median */
    uint64_t n;
};

/* Returns the level of the last n iterations, without the newest `skip`. */
static struct level
get_level(const struct cost *c, uint64_t skip, uint64_t n, double start)
{
    double v[COST_MEMORY] = {0};
    struct level l;

    l.n = n < COST_MEMORY ? n : COST_MEMORY;
    l.n -= skip;
    for (uint64_t i = 0; i < l.n; i++) {
        const struct cost_point *p = get_recent(c, i + skip);

        v[i] = p->ns / (start + p->samples);
    }
    l.median = median_find(v, l.n);
    for (uint64_t i = 0; i < l.n; i++)
        v[i] = fabs(v[i] - l.median);
    /* For normally distributed numbers the median deviation is 0.67 times the
     * standard deviation. With few numbers it is unreliable, and the second
     * largest deviation is on the safe side. */
    (void)median_find(v, l.n);
    l.spread =
        (l.n < MANY ? v[l.n - 1 - (l.n > COST_FEW)] : v[(l.n - 1) / 2] / 0.67) /
        l.median;
    return l;
}

/* Returns the standard error of a level. A few iterations may by chance vary
 * less than usual, so they get at least the spread that was seen before. */
static double
get_error(const struct cost *c, const struct level *l)
{
    double spread = l->n < MANY ? fmax(l->spread, c->spread) : l->spread;

    return spread / sqrt((double)l->n);
}

/* True if the last COST_FEW iterations are all clearly slower, or all clearly
 * faster, than those before. */
static int
has_changed(struct cost *c)
{
    struct level l;
    double limit;
    int n_slow = 0, n_fast = 0;

    if (c->n_alike < 2 * COST_FEW)
        return 0;
    l = get_level(c, COST_FEW, c->n_alike, c->start);
    if (l.n >= MANY)
        c->spread = l.spread;
    limit = fmax(LEAST_CHANGE, NOISE * fmax(l.spread, c->spread));
    for (uint64_t i = 0; i < COST_FEW; i++) {
        const struct cost_point *p = get_recent(c, i);
        double x = p->ns / (c->start + p->samples) / l.median;

        n_slow += x > 1 + limit;
        n_fast += x * (1 + limit) < 1;
    }
    return n_slow == COST_FEW || n_fast == COST_FEW;
}

/* The median of the last iterations, which had one size and speed. */
static struct cost_point
get_size(const struct cost *c)
{
    uint64_t n = c->n_same < c->n_alike ? c->n_same : c->n_alike;
    struct level l = get_level(c, 0, n, 0);
    double samples = get_recent(c, 0)->samples;

    return (struct cost_point){samples, l.median * samples, get_error(c, &l)};
}

/* Estimates `start` from the line through the times of the last two sizes, if
 * they differ from what the current estimate predicts. */
static void
learn_start(struct cost *c)
{
    const struct cost_point *a = &c->before;
    struct cost_point b = get_size(c);
    double expected = (c->start + b.samples) / (c->start + a->samples);
    double error = LEAST_CHANGE / 5 + SURPRISE * hypot(a->error, b.error);
    double each = (b.ns - a->ns) / (b.samples - a->samples);
    double most = START_MOST * b.samples;
    double start = each > 0 ? b.ns / each - b.samples : most;

    if (fabs(b.samples / a->samples - 1) < 2 * error)
        return;
    c->has_slope = 1;
    if (fabs(b.ns / a->ns / expected - 1) < error)
        return;
    start = fmin(fmax(start, 0), most);
    c->start = c->has_start ? (c->start + start) / 2 : start;
    c->has_start = 1;
}

/* So many iterations in a row tell the time of a size. */
static void
add_point(struct cost *c, uint64_t samples, int64_t ns, uint64_t enough)
{
    double last = c->n > 0 ? get_recent(c, 0)->samples : 0;

    if (last != (double)samples) {
        if (c->n_same >= enough)
            c->before = get_size(c);
        c->n_same = 0;
    }
    c->recent[c->n++ % COST_MEMORY] =
        (struct cost_point){(double)samples, ns > 1 ? (double)ns : 1, 0};
    c->n_alike++;
    c->n_same++;
}

void
cost_observe(struct cost *c, uint64_t samples, int64_t ns)
{
    add_point(c, samples, ns, COST_FEW);
    if (c->n_same == COST_FEW && c->before.samples > 0)
        learn_start(c);
    if (has_changed(c))
        c->n_alike = COST_FEW;
}

void
cost_observe_robustly(struct cost *c, uint64_t samples, int64_t ns)
{
    double start;

    add_point(c, samples, ns, 1);
    start_observe(&c->changes, (double)samples, get_recent(c, 0)->ns);
    start = start_estimate(&c->changes);
    if (start >= 0) {
        c->start = start;
        c->has_slope = 1;
    }
    if (has_changed(c))
        c->n_alike = COST_FEW;
}

void
cost_observe_each(struct cost *c, double ns)
{
    add_point(c, 1, llround(ns), COST_FEW);
    c->start = 0;
    c->has_start = 1;
    if (has_changed(c))
        c->n_alike = COST_FEW;
}

struct cost_line
cost_get(const struct cost *c)
{
    struct level l;

    if (c->n == 0)
        return (struct cost_line){0};
    l = get_level(c, 0, c->n_alike, c->start);
    return (struct cost_line){.fixed = l.median * c->start,
                              .each = l.median,
                              .error = get_error(c, &l)};
}

void
cost_add_fixed(struct cost *c, double ns)
{
    c->start += ns / cost_get(c).each;
    c->before.ns += ns;
    for (size_t i = 0; i < COST_MEMORY; i++)
        c->recent[i].ns += ns;
}
