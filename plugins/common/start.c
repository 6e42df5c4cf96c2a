/* SPDX-License-Identifier: Apache-2.0 */
#include "common/start.h"

#include <math.h>

/* The relative difference between like iterations: what is assumed before any
 * is seen, and the most that one outlier counts for. */
#define FIRST_JITTER 0.02
#define MOST_JITTER  0.3

static double
get_relative_difference(double a, double b)
{
    return 2 * fabs(a - b) / (a + b);
}

/* Warming up and other processes only ever add time. */
static struct start_level
get_fastest(const struct start *s)
{
    struct start_level level = {s->samples, s->ns[0]};

    for (uint64_t i = 1; i < s->n_same && i < START_NEAR; i++)
        level.ns = fmin(level.ns, s->ns[i]);
    return level;
}

/* Takes the steepest line through both levels that the noise allows. */
static struct start_change
compare(struct start_level small, struct start_level large, double jitter)
{
    double each =
        (large.ns * (1 + jitter) - small.ns) / (large.samples - small.samples);
    double start = each > 0 ? small.ns / each - small.samples : INFINITY;
    double distance = get_relative_difference(small.samples, large.samples);

    return (struct start_change){
        .start = fmin(fmax(start, 0), START_MOST * large.samples),
        .weight = distance > 2 * jitter ? distance * distance : 0};
}

/* Enters the last change, or revises it with one more iteration. */
static void
note_change(struct start *s)
{
    struct start_level now = get_fastest(s);
    double jitter = (s->sum_jitter + FIRST_JITTER) / (s->n_jitter + 1);

    s->change[s->n_sizes % START_CHANGES] =
        now.samples > s->before.samples ? compare(s->before, now, jitter)
                                        : compare(now, s->before, jitter);
}

void
start_observe(struct start *s, double samples, double ns)
{
    if (samples == s->samples) {
        double last_ns = s->ns[(s->n_same - 1) % START_NEAR];

        s->sum_jitter +=
            fmin(get_relative_difference(ns, last_ns), MOST_JITTER);
        s->n_jitter++;
    } else {
        s->before = get_fastest(s);
        s->n_sizes++;
        s->samples = samples;
        s->n_same = 0;
    }
    s->ns[s->n_same++ % START_NEAR] = ns;
    if (s->before.samples > 0 && s->n_same <= START_NEAR)
        note_change(s);
}

static double
weigh_up_to(const struct start *s, double start)
{
    double weight = 0;

    for (int i = 0; i < START_CHANGES; i++)
        weight += s->change[i].start <= start ? s->change[i].weight : 0;
    return weight;
}

double
start_estimate(const struct start *s)
{
    double total = weigh_up_to(s, INFINITY), median = INFINITY;

    for (int i = 0; i < START_CHANGES; i++)
        if (2 * weigh_up_to(s, s->change[i].start) >= total)
            median = fmin(median, s->change[i].start);
    return total > 0 ? median : -1;
}

int
start_has_change(const struct start *s, double factor)
{
    double distance = get_relative_difference(1, factor);

    for (int i = 0; i < START_CHANGES; i++)
        if (s->change[i].weight >= distance * distance)
            return 1;
    return 0;
}
