/* SPDX-License-Identifier: Apache-2.0 */
#include "common/split.h"

#include <math.h>
#include <stdlib.h>

#define HALVINGS   60  /* bisections of the time: to a part in 10^15 */
#define ERRORS     6   /* standard errors that equal workers may differ by */
#define CORRECTION 0.2 /* fraction of `gain` enough to correct a size */

/* ---- equal workers ------------------------------------------------------- */

static int
compare_times(const void *a, const void *b)
{
    const struct part *x = a, *y = b;

    return x->ns != y->ns ? (x->ns > y->ns) - (x->ns < y->ns)
                          : (x->worker > y->worker) - (x->worker < y->worker);
}

/* Gives n parts the mean of their times. */
static void
make_equal(struct part *parts, uint32_t n)
{
    double mean = 0;

    for (uint32_t i = 0; i < n; i++)
        mean += parts[i].ns / n;
    for (uint32_t i = 0; i < n; i++) {
        parts[i].cost.fixed *= mean / parts[i].ns;
        parts[i].cost.each *= mean / parts[i].ns;
    }
}

/* Sorts the parts by their times for the same number of samples.  Those that
 * differ by less than `gain` and the errors are equal: else sizes would follow
 * the noise. */
static void
join_equals(struct part *parts, uint32_t n, double samples, double gain)
{
    uint32_t end;

    for (uint32_t i = 0; i < n; i++)
        parts[i].ns = cost_time(&parts[i].cost, samples);
    qsort(parts, n, sizeof *parts, compare_times);
    for (uint32_t i = 0; i < n; i = end) {
        double most = parts[i].ns * (1 + gain + ERRORS * parts[i].cost.error);

        for (end = i + 1; end < n && parts[end].ns <= most;)
            end++;
        make_equal(parts + i, end - i);
    }
}

/* ---- sizes --------------------------------------------------------------- */

struct limits {
    double least, most;
    double smallest;
};

static double
get_most(const struct part *p, const struct limits *l)
{
    return p->most ? fmin(p->most, l->most) : l->most;
}

/* Whole samples that a worker computes within ns. */
static double
get_samples(const struct part *p, double ns, const struct limits *l)
{
    double x = floor((ns - p->cost.fixed) / p->cost.each);

    if (x < l->smallest)
        return l->least;
    return x < l->least ? l->least : fmin(x, get_most(p, l));
}

static double
get_sum(const struct part *parts, uint32_t n, double ns, const struct limits *l)
{
    double sum = 0;

    for (uint32_t i = 0; i < n; i++)
        sum += get_samples(&parts[i], ns, l);
    return sum;
}

/* Two times next to each other: all workers together compute the total in the
 * second one, but not in the first. */
struct edge {
    double low, high;
};

static struct edge
find_time(const struct part *parts, uint32_t n, double total,
          const struct limits *l)
{
    double low = 0, high = INFINITY;

    for (uint32_t i = 0; i < n; i++)
        high = fmin(high, cost_time(&parts[i].cost, total));
    /* with `most` below total one worker alone is not enough */
    for (int i = 0; get_sum(parts, n, high, l) < total && i < HALVINGS; i++)
        high *= 2;
    for (int i = 0; i < HALVINGS; i++) {
        double middle = (low + high) / 2;

        if (get_sum(parts, n, middle, l) < total)
            low = middle;
        else
            high = middle;
    }
    return (struct edge){low, high};
}

/* Several workers may finish a sample at the edge, more than are needed. */
static void
find_parts(struct part *parts, uint32_t n, double total, const struct limits *l)
{
    struct edge ns = find_time(parts, n, total, l);
    double missing = fmax(0, total - get_sum(parts, n, ns.low, l));

    for (uint32_t i = 0; i < n; i++) {
        double sure = get_samples(&parts[i], ns.low, l);
        double more = fmin(missing, get_samples(&parts[i], ns.high, l) - sure);

        parts[i].samples = (uint32_t)(sure + more);
        missing -= more;
    }
}

/* The last part that was needed may be too small: the largest ones give to it.
 */
static void
fill_up(struct part *parts, uint32_t n, double smallest)
{
    for (uint32_t i = 0; i < n; i++)
        while (parts[i].samples > 0 && parts[i].samples < smallest) {
            struct part *largest = parts;

            for (uint32_t k = 1; k < n; k++)
                if (parts[k].samples > largest->samples)
                    largest = &parts[k];
            if (largest->samples <= smallest)
                return;
            largest->samples--;
            parts[i].samples++;
        }
}

/* The first sizes are chosen before the fixed times are known, and would stay
 * wrong by up to `gain`.  So sizes that differ from the job's already are
 * corrected for less, as far as the times are certain. */
static double
get_least_gain(const struct part *parts, uint32_t n, double gain)
{
    double error = 0;
    int is_sized = 0;

    for (uint32_t i = 0; i < n; i++) {
        error = fmax(error, parts[i].cost.error);
        is_sized |= parts[i].order > 0;
    }
    return is_sized ? fmin(gain, fmax(CORRECTION * gain, 2 * error)) : gain;
}

static double
get_part_time(const struct part *p, uint32_t samples)
{
    return samples > 0 ? cost_time(&p->cost, samples) : 0;
}

static uint32_t
get_ordered(const struct part *p, const struct split_goal *goal)
{
    return p->order ? p->order : goal->batch;
}

static struct limits
get_limits(const struct split_goal *goal, uint32_t n)
{
    double total = (double)goal->total;
    struct limits l = {.least = goal->least,
                       .most = goal->most ? goal->most : total};

    l.smallest = fmin(goal->smallest, fmin(l.most, floor(total / n)));
    if (l.least > 0)
        l.least = fmax(l.least, l.smallest);
    return l;
}

double
split(struct part *parts, uint32_t n, const struct split_goal *goal)
{
    double total = (double)goal->total, before = 0, after = 0;
    struct limits l = get_limits(goal, n);
    double gain;
    uint64_t sum = 0;
    int stays = 1;

    join_equals(parts, n, total / n, goal->gain);
    find_parts(parts, n, total, &l);
    fill_up(parts, n, l.smallest);
    gain = goal->is_steady ? goal->gain : get_least_gain(parts, n, goal->gain);
    for (uint32_t i = 0; i < n; i++) {
        const struct part *p = &parts[i];
        uint32_t old = get_ordered(p, goal);

        sum += old;
        stays &= old >= l.least && old <= get_most(p, &l);
        before = fmax(before, get_part_time(p, old));
        after = fmax(after, get_part_time(p, p->samples));
    }
    stays &= sum == goal->total && before <= (1 + gain) * after;
    for (uint32_t i = 0; i < n; i++) {
        struct part *p = &parts[i];

        if (stays)
            p->samples = get_ordered(p, goal);
        else if (p->samples > 0)
            p->order = p->samples == goal->batch ? 0 : p->samples;
    }
    return stays ? before : after;
}
