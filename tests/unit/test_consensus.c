/* SPDX-License-Identifier: Apache-2.0 */
/* The models of workers (step/replica.h) on the graphs of gossip: mixing
 * alone, and where each optimizer ends on least squares with unequal data. */
#include "base/rng.h"
#include "base/str.h"
#include "core/step/replica.h"
#include "tap.h"
#include "topology/topology.h"

#include <ebsp/policy.h>

#include <math.h>

#define MAX_NODES 33
#define NODES     8
#define UNKNOWNS  5
#define ROWS      20
#define STEPS     6000
#define FLOATS    32 /* of the vector, with the bias and padding */

static struct job job;
static struct replica node[MAX_NODES];

/* keys: of the job, with ' for ". */
static void
open_nodes(uint32_t n, const char *keys)
{
    char text[512];

    str_printf(text, sizeof text,
               "{'input': [5], 'layers': [{'type': 'dense', 'units': 1}, "
               "{'type': 'mse'}], 'data': {'type': 'idx'}, 'batch': 1, %s}",
               keys);
    for (char *c = text; (c = strchr(c, '\''));)
        *c = '"';
    if (job_parse(&job, "job", ".", text, strlen(text), NULL) != 0 ||
        job_get_segments(&job)->n_floats != FLOATS)
        abort();
    for (uint32_t i = 0; i < n; i++)
        replica_init(&node[i], &job, NULL, i);
}

static void
close_nodes(uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        replica_release(&node[i]);
    job_release(&job);
}

static void
set_model(uint32_t i, float first)
{
    const float x[FLOATS] = {first};

    if (replica_begin(&node[i], x, false, NULL) != 0)
        abort();
    replica_load(&node[i]);
    replica_add(&node[i], 1);
}

static void
sum_row(const struct topology *t, uint32_t i)
{
    struct replica_term term[MAX_NODES] = {{replica_get_offer(&node[i]), 1}};
    uint32_t at[MAX_NODES];
    double weight[MAX_NODES];
    struct topology_set from = {at, 0};

    topology_row(t, i, &from, weight);
    for (uint32_t k = 0; k < from.n; k++) {
        term[k + 1] =
            (struct replica_term){replica_get_offer(&node[at[k]]), weight[k]};
        term[0].weight -= weight[k];
    }
    replica_sum(&node[i], term, from.n + 1, 0, node[i].end);
}

static void
mix_with(const struct topology *t, uint32_t flags, double rate)
{
    struct replica_mix m = {
        .id = t->step + 1, .flags = flags, .rate = rate, .end = 1};

    for (uint32_t i = 0; i < t->n; i++)
        if (replica_open(&node[i], &m, true, NULL) != 0)
            abort();
    for (uint32_t i = 0; i < t->n; i++)
        sum_row(t, i);
    for (uint32_t i = 0; i < t->n; i++)
        if (replica_install(&node[i], NULL) != 0)
            abort();
}

static void
mix(const struct topology *t)
{
    mix_with(t, EBSP_MIX_OUTER, 1);
}

/* The largest relative distance from the mean of 1, 4, 9 ... after L mixes. */
static double
mix_alone(uint32_t n)
{
    struct topology t = {.kind = TOPOLOGY_BASE, .n = n, .degree = 1};
    double mean = (n + 1.0) * (2 * n + 1) / 6, worst = 0;

    open_nodes(n, "'optimizer': {'lr': 1}");
    for (uint32_t i = 0; i < n; i++)
        set_model(i, (float)((i + 1) * (i + 1)));
    for (; t.step < topology_base_length(n, 1); t.step++)
        mix(&t);
    for (uint32_t i = 0; i < n; i++)
        worst = fmax(worst, fabs(node[i].model[0] / mean - 1));
    close_nodes(n);
    return worst;
}

static void
test_mixing(void)
{
    double worst = 0;

    ok(mix_alone(2) == 0, "a swap keeps the sum");
    for (uint32_t n = 3; n <= MAX_NODES; n++)
        worst = fmax(worst, mix_alone(n));
    /* 11 mixes, each rounded to 6e-8 */
    ok(worst < 1e-6, "after L mixes all have the mean, within %.1e", worst);
}

static void
test_swap_while_computing(void)
{
    alignas(64) float g[FLOATS] = {-10};

    open_nodes(2, "'optimizer': {'lr': 1}");
    set_model(0, 1);
    set_model(1, 5);
    if (replica_begin(&node[1], NULL, false, NULL) != 0)
        abort();
    replica_load(&node[1]);
    mix(&(struct topology){.kind = TOPOLOGY_COMPLETE, .n = 2});
    replica_step(&node[1], g, 1, 1);
    replica_add(&node[1], 1);
    ok(node[0].model[0] == 3 && node[1].model[0] == 13,
       "the step of a partner that computes comes on top of a swap");
    close_nodes(2);
}

/* Gives worker i a step that moves its first number by `by`. */
static void
move(uint32_t i, float by)
{
    alignas(64) float g[FLOATS] = {-by};

    if (replica_begin(&node[i], NULL, false, NULL) != 0)
        abort();
    replica_load(&node[i]);
    replica_step(&node[i], g, 1, 1);
    replica_add(&node[i], 1);
}

static void
test_momentum_of_mixes(void)
{
    const struct topology both = {.kind = TOPOLOGY_COMPLETE, .n = 2};

    open_nodes(2, "'optimizer': {'lr': 1, 'momentum': 0.5, "
                  "'momentum_of': 'mix', 'omega': 0.25}");
    set_model(0, 0);
    set_model(1, 0);
    move(0, 0);
    move(1, 8);
    mix(&both); /* the points are 3 and 5 */
    ok(node[0].model[0] == 4 && node[1].model[0] == 4,
       "the first mix has no momentum");
    move(0, 8);
    move(1, 0);
    mix(&both); /* 12 and 4 have the sum 8, so the points are 9 and 7 */
    ok(node[0].model[0] == 11 && node[1].model[0] == 9,
       "the next one goes on as far as its point has moved, times the "
       "momentum");
    mix(&both);
    ok(node[0].model[0] == 10, "a mix without a step before it does not");
    close_nodes(2);
}

/* Worker 0 against the formula.  The codec sends single numbers exactly, so the
 * difference is half of that between the two models. */
static void
test_adaptive_mix(void)
{
    struct topology both = {.kind = TOPOLOGY_COMPLETE, .n = 2};
    double square = 0, worst = 0;
    struct codec *codec;
    int n_whole = 0;

    open_nodes(2, "'optimizer': {'lr': 1, 'adaptive_mix': 0.5}, "
                  "'compress': 'topk:1'");
    if (job_codec_for(&job, &job.compress, &codec, NULL) != 0)
        abort();
    for (uint32_t i = 0; i < 2; i++) {
        node[i].codec = codec;
        set_model(i, (float)(4 * i));
    }
    for (; both.step < 12; both.step++) {
        double x = node[0].model[0], r = (node[1].model[0] - x) / 2, rate;

        square = 0.5 * square + 0.5 * r * r;
        rate = 0.4 / sqrt(square / (1 - pow(0.5, (double)both.step + 1)));
        n_whole += rate > 1;
        mix_with(&both, EBSP_MIX_PACKED, 0.4);
        worst = fmax(worst, fabs(node[0].model[0] - x - fmin(1, rate) * r));
    }
    /* a few roundings of numbers below 4 */
    ok(worst < 2e-6 && n_whole > 0 && n_whole < 10,
       "adaptive mixes follow their formula, within %.1e", worst);
    close_nodes(2);
    codec_free(codec);
}

/* ---- least squares ---- */

/* The golden numbers are an independent program's, and depend on its data,
 * which are not known.  These two were searched so that `solve` gives the same.
 */
#define SEED   19570
#define SPREAD 1.21182 /* of the optima */

static double hessian[NODES][UNKNOWNS][UNKNOWNS];
static double own_optimum[NODES][UNKNOWNS], optimum[UNKNOWNS];

static void
draw_data(uint32_t i, struct rng *rng)
{
    for (int k = 0; k < UNKNOWNS; k++)
        own_optimum[i][k] = SPREAD * (2 * rng_unit(rng) - 1);
    for (int r = 0; r < ROWS; r++) {
        double a[UNKNOWNS];

        for (int k = 0; k < UNKNOWNS; k++)
            a[k] = sqrt(3) * (2 * rng_unit(rng) - 1);
        for (int k = 0; k < UNKNOWNS; k++)
            for (int l = 0; l < UNKNOWNS; l++)
                hessian[i][k][l] += a[k] * a[l] / ROWS;
    }
}

static double
slope(uint32_t i, int k, const double *x)
{
    double g = 0;

    for (int l = 0; l < UNKNOWNS; l++)
        g += hessian[i][k][l] * (x[l] - own_optimum[i][l]);
    return g;
}

/* Gauss-Seidel, in doubles. */
static void
find_optimum(void)
{
    for (int sweep = 0; sweep < 100 * UNKNOWNS; sweep++) {
        int k = sweep % UNKNOWNS;
        double g = 0, curvature = 0;

        for (uint32_t i = 0; i < NODES; i++) {
            g += slope(i, k, optimum);
            curvature += hessian[i][k][k];
        }
        optimum[k] -= g / curvature;
    }
}

static void
step(uint32_t i)
{
    alignas(64) float g[FLOATS] = {0};
    double x[UNKNOWNS];
    const float *params;

    if (replica_begin(&node[i], NULL, false, NULL) != 0)
        abort();
    params = replica_load(&node[i]);
    for (int k = 0; k < UNKNOWNS; k++)
        x[k] = params[k];
    for (int k = 0; k < UNKNOWNS; k++)
        g[k] = (float)slope(i, k, x);
    replica_step(&node[i], g, job.optim.lr, 1);
    replica_add(&node[i], 1);
}

/* The mean of |x_i - x*|^2 at the end.  more: keys between rate and momentum.
 */
static double
train(double lr, const char *more, double momentum)
{
    struct topology ring = {.kind = TOPOLOGY_RING, .n = NODES};
    char keys[256];
    double sum = 0;

    str_printf(keys, sizeof keys, "'optimizer': {'lr': %g%s, 'momentum': %g}",
               lr, more, momentum);
    open_nodes(NODES, keys);
    for (uint32_t i = 0; i < NODES; i++)
        set_model(i, 0);
    for (; ring.step < STEPS; ring.step++) {
        for (uint32_t i = 0; i < NODES; i++)
            step(i);
        mix(&ring);
    }
    for (uint32_t i = 0; i < NODES; i++)
        for (int k = 0; k < UNKNOWNS; k++)
            sum += pow(node[i].model[k] - optimum[k], 2);
    close_nodes(NODES);
    return sum / NODES;
}

/* A float32 stops where its step is below half an ulp, some 3e-6 from the fixed
 * point; that is 1e-4 of the distances here, and 2e-4 of their squares. */
static void
is_same_end(double got, double want, const char *what)
{
    ok(fabs(got / want - 1) < 2e-4, "%s: %.4e, %.4e", what, got, want);
}

/* Where D-PSGD ends by its formula, in doubles and without ebsp's code. */
static double
solve(double lr)
{
    double x[NODES][UNKNOWNS] = {0}, z[NODES][UNKNOWNS], sum = 0;

    for (int t = 0; t < STEPS; t++) {
        for (uint32_t i = 0; i < NODES; i++)
            for (int k = 0; k < UNKNOWNS; k++)
                z[i][k] = x[i][k] - lr * slope(i, k, x[i]);
        for (uint32_t i = 0; i < NODES; i++)
            for (int k = 0; k < UNKNOWNS; k++)
                x[i][k] = (z[(i + NODES - 1) % NODES][k] + z[i][k] +
                           z[(i + 1) % NODES][k]) /
                          3;
    }
    for (uint32_t i = 0; i < NODES; i++)
        for (int k = 0; k < UNKNOWNS; k++)
            sum += pow(x[i][k] - optimum[k], 2);
    return sum / NODES;
}

static void
check_momentum(double lr, double b, double golden_plain, double golden_own)
{
    double plain = train(lr, "", 0), own = train(lr, "", b);

    ok(own > 2 * plain, "lr %g: an own momentum of %g ends farther off", lr, b);
    ok(fabs(plain / golden_plain - 1) < 5e-4 &&
           fabs(own / golden_own - 1) < 5e-4,
       "the golden numbers, which have four digits");
    is_same_end(plain, solve(lr), "D-PSGD as its formula");
    is_same_end(own, solve(lr / (1 - b)), "as D-PSGD with lr / (1 - b)");
    is_same_end(train(lr, "}, 'outer': {'scaled': true", b), plain,
                "DecentLaM as D-PSGD");
    is_same_end(train(lr, ", 'momentum_of': 'movement'", b), plain,
                "quasi-global as D-PSGD");
}

int
main(void)
{
    struct rng rng;
    double tracked;

    test_mixing();
    test_swap_while_computing();
    test_momentum_of_mixes();
    test_adaptive_mix();
    rng_init_key(&rng, SEED, RNG_TEST, 0, 0);
    for (uint32_t i = 0; i < NODES; i++)
        draw_data(i, &rng);
    find_optimum();
    check_momentum(0.02, 0.5, 8.173e-3, 2.802e-2);
    check_momentum(0.02, 0.9, 8.173e-3, 2.847e-1);
    check_momentum(0.01, 0.5, 2.219e-3, 8.173e-3);
    check_momentum(0.01, 0.9, 2.219e-3, 1.181e-1);
    tracked = train(0.02, ", 'tracking': true", 0);
    /* 5 * (3e-6)^2, see above; doubles would come below 1e-28 */
    ok(tracked < 5e-11, "tracking ends at the optimum: %.1e", tracked);
    return done();
}
