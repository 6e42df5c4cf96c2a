/* SPDX-License-Identifier: Apache-2.0 */
/* The graphs of gossip, as matrices. */
#include "tap.h"
#include "topology/topology.h"

#include <math.h>

#define MAX_N    33
#define ROUNDING 1e-12 /* of some hundred operations on doubles below 1 */

struct matrix {
    double w[MAX_N][MAX_N]; /* [to][from] */
    uint32_t degree;        /* the longest row, without the diagonal */
};

static bool
is_near(double a, double b)
{
    return fabs(a - b) < ROUNDING;
}

/* An edge that is given twice counts once here, and spoils the sums. */
static struct matrix
get_matrix(const struct topology *t)
{
    struct matrix m = {0};
    uint32_t at[MAX_N] = {0};
    double weight[MAX_N];

    for (uint32_t i = 0; i < t->n; i++) {
        struct topology_set from = {at, 0};

        topology_row(t, i, &from, weight);
        m.w[i][i] = 1;
        for (uint32_t k = 0; k < from.n; k++) {
            m.w[i][at[k]] = weight[k];
            m.w[i][i] -= weight[k];
        }
        if (from.n > m.degree)
            m.degree = from.n;
    }
    return m;
}

static bool
is_stochastic(const struct topology *t)
{
    struct matrix m = get_matrix(t);

    for (uint32_t i = 0; i < t->n; i++) {
        double row = 0, column = 0;

        for (uint32_t j = 0; j < t->n; j++) {
            row += fabs(m.w[i][j]);
            column += m.w[j][i];
        }
        if (!is_near(row, 1) ||
            (t->kind != TOPOLOGY_PULL && !is_near(column, 1)))
            return false;
    }
    return true;
}

/* The group of i as bits.  *mean: the weight of each if it is a mean, or 0. */
static uint64_t
get_group(const struct topology *t, uint32_t i, double *mean)
{
    uint32_t at[MAX_N];
    struct topology_set g = {at, 0};
    uint64_t bits = 0;

    *mean = topology_group(t, i, &g) ? 1.0 / g.n : 0;
    for (uint32_t k = 0; k < g.n; k++)
        bits ^= UINT64_C(1) << at[k];
    return bits;
}

static bool
has_closed_groups(const struct topology *t)
{
    struct matrix m = get_matrix(t);
    uint64_t group[MAX_N];
    double mean[MAX_N];
    bool holds = true;

    for (uint32_t i = 0; i < t->n; i++)
        group[i] = get_group(t, i, &mean[i]);
    for (uint32_t i = 0; i < t->n; i++)
        for (uint32_t j = 0; j < t->n; j++)
            if (group[i] >> j & 1)
                holds &= group[i] == group[j] &&
                         (mean[i] == 0 || is_near(m.w[i][j], mean[i]));
            else
                holds &= m.w[i][j] == 0;
    return holds;
}

static void
check_kind(enum topology_kind kind, uint32_t degree, const char *name)
{
    struct topology t = {.kind = kind, .degree = degree, .share = 0.7};
    unsigned bad_sums = 0, bad_groups = 0;

    for (t.n = 1; t.n <= MAX_N; t.n++)
        for (t.step = 0; t.step < 24; t.step++) {
            bad_sums += !is_stochastic(&t);
            bad_groups += !has_closed_groups(&t);
        }
    ok(bad_sums == 0, "%s: the weights add up to 1", name);
    ok(bad_groups == 0, "%s: members agree on a group with all their edges",
       name);
}

/* Mixes each unit vector for so many steps from t.step on. */
static bool
gives_mean(struct topology t, uint32_t steps)
{
    struct matrix x = {0};
    bool holds = true;

    for (uint32_t i = 0; i < t.n; i++)
        x.w[i][i] = 1;
    for (; steps > 0; steps--, t.step++) {
        struct matrix m = get_matrix(&t), y = {0};

        holds &= m.degree <= t.degree;
        for (uint32_t i = 0; i < t.n * t.n; i++)
            for (uint32_t k = 0; k < t.n; k++)
                y.w[i / t.n][i % t.n] += m.w[i / t.n][k] * x.w[k][i % t.n];
        x = y;
    }
    for (uint32_t i = 0; i < t.n * t.n; i++)
        holds &= is_near(x.w[i / t.n][i % t.n], 1.0 / t.n);
    return holds;
}

static void
check_finite_time(uint32_t degree)
{
    struct topology t = {.kind = TOPOLOGY_BASE, .degree = degree};
    unsigned wrong = 0;

    for (t.n = 2; t.n <= MAX_N; t.n++) {
        uint32_t length = topology_base_length(t.n, degree);

        for (t.step = 0; t.step <= length; t.step += length)
            wrong += !gives_mean(t, length) || gives_mean(t, length - 1);
    }
    ok(wrong == 0, "base of degree %u: the mean after L steps, not before",
       degree);
}

static void
test_lengths(void)
{
    static const struct {
        uint32_t degree, first, last, length;
    } golden[] = {
        {1, 3, 3, 3},   {1, 5, 7, 5},   {1, 8, 8, 3},   {1, 9, 15, 7},
        {1, 16, 16, 4}, {1, 17, 31, 9}, {1, 32, 32, 5}, {1, 33, 33, 11},
        {2, 5, 5, 3},   {2, 6, 6, 2},   {2, 7, 7, 4},   {2, 9, 9, 2},
        {2, 10, 10, 5}, {2, 16, 16, 4}, {2, 32, 32, 5}, {3, 5, 5, 3},
        {3, 10, 10, 4}, {3, 16, 16, 2}, {3, 17, 17, 5}, {3, 32, 32, 3}};
    unsigned wrong = 0;

    for (size_t i = 0; i < sizeof golden / sizeof *golden; i++)
        for (uint32_t n = golden[i].first; n <= golden[i].last; n++)
            wrong +=
                topology_base_length(n, golden[i].degree) != golden[i].length;
    is_int(wrong, 0, "the lengths of base");
}

static void
test_powers_of_two(void)
{
    struct topology t = {.kind = TOPOLOGY_BASE, .n = 32, .degree = 1};
    unsigned wrong = 0;

    for (; t.step < 10; t.step++) {
        struct matrix m = get_matrix(&t);

        for (uint32_t i = 0; i < t.n; i++)
            wrong += m.w[i][i ^ (1u << t.step % 5)] != 0.5;
    }
    is_int(wrong, 0, "base of 32 is the hypercube");
    t.kind = TOPOLOGY_ONEPEER;
    ok(gives_mean(t, 5), "onepeer of 32 has the mean after 5 steps");
}

/* row: of position 0, one digit for each position, in parts of their sum. */
static void
check_row(struct topology t, const char *row, const char *name)
{
    struct matrix m;
    double sum = 0;
    bool holds = true;

    for (; row[t.n]; t.n++)
        sum += row[t.n] - '0';
    m = get_matrix(&t);
    for (uint32_t j = 0; j < t.n; j++)
        holds &= is_near(m.w[0][j], (row[j] - '0') / sum);
    ok(holds, "%s: %s", name, row);
}

#define ROW(row, ...)                                                          \
    check_row((struct topology){.kind = __VA_ARGS__}, row, #__VA_ARGS__)

static void
test_rows(void)
{
    ROW("110001", TOPOLOGY_RING);
    ROW("12", TOPOLOGY_RING);
    ROW("110110001000", TOPOLOGY_TORUS);
    ROW("111200", TOPOLOGY_TORUS);
    ROW("31001", TOPOLOGY_TORUS);
    ROW("1110100010", TOPOLOGY_EXPONENTIAL);
    ROW("100010", TOPOLOGY_ONEPEER, .step = 5);
    ROW("110000", TOPOLOGY_ALTERNATING);
    ROW("100001", TOPOLOGY_ALTERNATING, .step = 1);
    ROW("11100011", TOPOLOGY_LATTICE, .degree = 5);
    ROW("1111", TOPOLOGY_LATTICE, .degree = 4);
    ROW("110000", TOPOLOGY_BASE, .degree = 2);
}

static void
check_random(enum topology_kind kind, double share, const char *name)
{
    struct topology t = {.kind = kind, .n = 6, .share = share};
    double met[6] = {0}, want = 10000 * share / 5, worst = 0;

    for (; t.step < 10000; t.step++) {
        struct matrix m = get_matrix(&t);

        for (uint32_t j = 1; j < t.n; j++)
            met[j] += 2 * m.w[0][j];
    }
    for (uint32_t j = 1; j < t.n; j++)
        worst = fmax(worst, fabs(met[j] - want) / sqrt(want));
    ok(worst < 4, "%s: each other is as likely, within %.1f sigma", name,
       worst);
}

int
main(void)
{
    check_kind(TOPOLOGY_BASE, 1, "base");
    check_kind(TOPOLOGY_BASE, 3, "base of degree 3");
    check_kind(TOPOLOGY_ALTERNATING, 1, "alternating");
    check_kind(TOPOLOGY_MATCHING, 1, "matching");
    check_kind(TOPOLOGY_PULL, 1, "pull");
    check_kind(TOPOLOGY_RING, 1, "ring");
    check_kind(TOPOLOGY_TORUS, 1, "torus");
    check_kind(TOPOLOGY_ONEPEER, 1, "onepeer");
    check_kind(TOPOLOGY_EXPONENTIAL, 1, "exponential");
    check_kind(TOPOLOGY_LATTICE, 6, "lattice");
    check_kind(TOPOLOGY_COMPLETE, 1, "complete");
    for (uint32_t degree = 1; degree <= 5; degree++)
        check_finite_time(degree);
    test_lengths();
    test_powers_of_two();
    test_rows();
    check_random(TOPOLOGY_MATCHING, 1, "matching");
    check_random(TOPOLOGY_PULL, 0.2, "pull");
    return done();
}
