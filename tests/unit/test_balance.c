/* SPDX-License-Identifier: Apache-2.0 */
/* The times that a policy learns, and the mini-batches that it chooses. */
#include "base/rng.h"
#include "common/split.h"
#include "tap.h"

#include <math.h>

#define MS 1e6

/* ---- times --------------------------------------------------------------- */

/* A worker with a fixed time and one for each sample. */
struct machine {
    double fixed_ms, each_ms;
    double noise; /* half-width, as a share */
    struct rng rng;
};

static void
work(struct cost *c, struct machine *m, uint64_t samples, int n)
{
    for (int i = 0; i < n; i++) {
        double ms = m->fixed_ms + m->each_ms * (double)samples;

        ms *= 1 + m->noise * (2 * rng_unit(&m->rng) - 1);
        cost_observe(c, samples, (int64_t)(ms * MS));
    }
}

static bool
predicts(const struct cost *c, double samples, double ms, double error)
{
    struct cost_line l = cost_get(c);
    double got = cost_time(&l, samples) / MS;

    if (fabs(got - ms) <= error * ms)
        return true;
    printf("# got %g ms, expected %g\n", got, ms);
    return false;
}

static void
test_cost(void)
{
    struct machine m = {.each_ms = 1};
    struct cost c = {0};

    ok(predicts(&c, 100, 0, 0) && cost_get(&c).error == 0,
       "without an iteration the cost is 0");
    work(&c, &m, 100, 2);
    ok(!cost_is_known(&c), "two iterations are too few");
    work(&c, &m, 100, 8);
    ok(cost_is_known(&c) && predicts(&c, 100, 100, 1e-6), "the time is known");
    cost_observe(&c, 100, (int64_t)(900 * MS));
    cost_observe(&c, 100, (int64_t)(900 * MS));
    ok(predicts(&c, 100, 100, 1e-6), "two outliers do not count");
    work(&c, &m, 100, 1);
    m.each_ms = 3;
    work(&c, &m, 100, 3);
    ok(predicts(&c, 100, 300, 1e-6), "a change counts after three iterations");
}

static void
test_fixed_part(void)
{
    struct machine m = {.fixed_ms = 40, .each_ms = 1};
    struct cost c = {0};

    work(&c, &m, 100, 5);
    work(&c, &m, 50, 5);
    ok(predicts(&c, 200, 240, 1e-6), "two sizes tell the fixed part");
    m.fixed_ms *= 2;
    m.each_ms *= 2;
    work(&c, &m, 50, 5);
    ok(predicts(&c, 200, 480, 1e-6), "a slower machine keeps its ratio");
}

/* Whatever a worker measures, its times are numbers that can be compared. */
static void
test_any_times(uint64_t seed)
{
    struct rng rng;
    bool fine = true;

    rng_init(&rng, seed);
    for (int run = 0; run < 200; run++) {
        struct cost c = {0};

        for (int i = 0; i < 100; i++) {
            struct cost_line l;
            uint64_t samples = 1 + rng_below(&rng, run % 2 ? 3 : 1000);

            cost_observe(&c, samples,
                         (int64_t)exp(rng_unit(&rng) * 40) - (i % 7 == 0));
            l = cost_get(&c);
            fine &= isfinite(l.fixed) && l.fixed >= 0 && isfinite(l.each) &&
                    l.each > 0 && isfinite(l.error) && l.error >= 0;
        }
    }
    ok(fine, "any times give a finite, positive line");
}

/* ---- parts --------------------------------------------------------------- */

#define MANY 40

static struct part
part(uint32_t worker, double fixed, double each, uint32_t samples)
{
    return (struct part){.cost = {.fixed = fixed, .each = each},
                         .worker = worker,
                         .order = samples};
}

/* The samples of worker 0, whose part may be anywhere. */
static long long
get_first(const struct part *p, int n)
{
    for (int i = 0; i < n; i++)
        if (p[i].worker == 0)
            return p[i].samples;
    return -1;
}

static void
test_examples(void)
{
    struct split_goal goal = {.total = 400};
    struct part p[4];

    for (int i = 0; i < 4; i++)
        p[i] = part((uint32_t)i, 0, i == 0 ? 3 : 1, 100);
    is_int((long long)split(p, 4, &goal), 120, "one of four is 3 times slower");
    is_int(get_first(p, 4), 40, "it gets a third of what the others do");
    for (int i = 0; i < 4; i++)
        p[i] = part((uint32_t)i, i == 0 ? 1000 : 0, 1, 100);
    split(p, 4, &goal);
    ok(get_first(p, 4) == 0 &&
           p[0].samples + p[1].samples + p[2].samples == 400,
       "a worker that costs more than it brings gets nothing");
    goal.least = 1;
    split(p, 4, &goal);
    is_int(get_first(p, 4), 1, "or as little as it must");
    for (int i = 0; i < 4; i++)
        p[i] = part((uint32_t)i, 0, i == 0 ? 1.04 : 1, 100);
    goal.gain = 0.05;
    split(p, 4, &goal);
    is_int(get_first(p, 4), 100, "a small gain changes nothing");
    for (int i = 0; i < 4; i++) {
        p[i] = part((uint32_t)i, 0, i == 0 ? 1.4 : 1, 100);
        p[i].cost.error = 0.1;
    }
    split(p, 4, &goal);
    is_int(get_first(p, 4), 100, "nor does what may be noise");
    p[3].cost.each = 3;
    split(p, 4, &goal);
    ok(p[3].samples < 50 && p[0].samples - p[2].samples <= 1,
       "one that is surely slow gets less, the others stay equal");
}

static void
test_orders(void)
{
    struct split_goal goal = {.batch = 100, .total = 200};
    struct part p[] = {part(0, 0, 1, 0), part(1, 0, 3, 0)};

    split(p, 2, &goal);
    ok(p[0].order == 150 && p[1].order == 50, "orders are the new sizes");
    p[1].cost.each = 1;
    split(p, 2, &goal);
    ok(p[0].order == 0 && p[1].order == 0 && p[1].samples == 100,
       "the job's mini-batch is ordered as 0");
    goal.gain = 0.05;
    p[0] = part(0, 0, 1, 155);
    p[1] = part(1, 0, 3, 45);
    p[1].cost.error = 0.02;
    split(p, 2, &goal);
    is_int(p[0].order, 155, "sizes that may be right stay");
    p[1].cost.error = 0;
    split(p, 2, &goal);
    is_int(p[0].order, 150, "wrong ones are corrected for less than the gain");
}

/* Would the total not fit into any shorter time? */
static bool
needs(const struct part *p, uint32_t n, const struct split_goal *goal,
      double ns)
{
    double sum = 0, shorter = ns * (1 - 1e-9); /* more than rounding */

    for (uint32_t i = 0; i < n; i++) {
        double x = fmax(0, floor((shorter - p[i].cost.fixed) / p[i].cost.each));

        if (x < goal->smallest)
            x = 0;
        if (x < goal->least)
            return true;
        sum += goal->most ? fmin(x, goal->most) : x;
    }
    return sum < (double)goal->total;
}

/* The sum is exact, limits hold, and no other split ends earlier. */
static void
test_any_parts(uint64_t seed)
{
    struct rng rng;
    bool sums = true, limits = true, best = true;

    rng_init(&rng, seed);
    for (int run = 0; run < 2000; run++) {
        uint32_t n = 1 + (uint32_t)rng_below(&rng, MANY);
        struct split_goal goal = {.total = n * (1 + rng_below(&rng, 500)),
                                  .least = run % 3 == 0};
        struct part p[MANY];
        uint64_t sum = 0;
        double ns;

        if (run % 5 < 2)
            goal.smallest = 1 + (uint32_t)rng_below(&rng, goal.total / n);
        if (run % 2)
            goal.most = (uint32_t)(goal.total / n + rng_below(&rng, 100));
        for (uint32_t i = 0; i < n; i++)
            p[i] = part(i, (double)rng_below(&rng, 3) * 100 * rng_unit(&rng),
                        exp(6 * rng_unit(&rng)), 0);
        ns = split(p, n, &goal);
        for (uint32_t i = 0; i < n; i++) {
            sum += p[i].samples;
            limits &= p[i].samples == 0 || p[i].samples >= goal.smallest;
            limits &= p[i].samples >= goal.least &&
                      (!goal.most || p[i].samples <= goal.most);
        }
        sums &= sum == goal.total;
        best &= needs(p, n, &goal, ns);
    }
    ok(sums, "the sum is kept");
    ok(limits, "so are the limits");
    ok(best, "no split ends earlier");
}

int
main(void)
{
    uint64_t seed = tap_seed(1);

    test_cost();
    test_fixed_part();
    test_any_times(seed);
    test_examples();
    test_orders();
    test_any_parts(seed);
    return done();
}
