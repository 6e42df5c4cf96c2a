/* SPDX-License-Identifier: Apache-2.0 */
/* The planner of sums: known scenes, and random networks against lower bounds
 * that use none of its code. */
#include "core/sum/plan.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "tap.h"

#include <math.h>

#define MAX_HOSTS 1025
#define MAX_SMALL 7 /* hosts whose trees can all be listed */
#define GIGABIT   125e6
#define LARGE     1e11 /* bytes, beside which no latency counts */

static struct sum_host host[MAX_HOSTS];
static bool reaches[MAX_HOSTS * MAX_HOSTS];
static struct sum_network net = {0, host, reaches, NULL};
static struct sum_plan plan;
static struct rng rng;
static uint32_t depth; /* of the plan */
static int n_invalid;

static void
connect_all(uint32_t n)
{
    net.n = n;
    memset(reaches, true, (size_t)n * n);
    for (uint32_t h = 0; h < n; h++)
        host[h] = (struct sum_host){GIGABIT, 5e-5, true, true};
}

static void
cut(uint32_t a, uint32_t b)
{
    reaches[a * net.n + b] = reaches[b * net.n + a] = false;
}

/* Two hosts other than host 0 have members in any case. */
static void
draw_network(uint32_t n, double p_cut, double p_relay)
{
    double spread = pow(100, pow(rng_unit(&rng), 2));

    connect_all(n);
    for (uint32_t h = 0; h < n; h++) {
        host[h].rate *= pow(spread, rng_unit(&rng));
        host[h].is_trusted = h == 0 || rng_unit(&rng) > 0.15;
        host[h].has_members =
            h + 2 >= n || rng_unit(&rng) >= (h == 0 ? 0.5 : p_relay);
        for (uint32_t other = 1; other < h; other++)
            if (rng_unit(&rng) < p_cut)
                cut(h, other);
    }
}

/* Returns the depth, or -1 if the network does not allow this tree. */
static int
measure_tree(const uint32_t *parent)
{
    int n_roots = 0, deepest = 0;

    for (uint32_t first = 0; first < net.n; first++) {
        int level = 0;

        if (parent[first] == SUM_ABSENT && !host[first].has_members)
            continue;
        for (uint32_t h = first; parent[h] != SUM_ROOT; h = parent[h])
            if (parent[h] >= net.n || !host[parent[h]].is_trusted ||
                !reaches[h * net.n + parent[h]] || ++level >= (int)net.n)
                return -1;
        n_roots += level == 0;
        deepest = level > deepest ? level : deepest;
    }
    return n_roots == 1 ? deepest : -1;
}

static void
add_load(double *load, const uint32_t *parent, double part)
{
    for (uint32_t h = 0; h < net.n; h++)
        if (parent[h] < net.n) {
            load[h] += part;
            load[parent[h]] += part;
        }
}

static bool
is_valid(double n_bytes)
{
    double load[MAX_HOSTS] = {0}, longest = 0;
    uint32_t whole = 0;

    depth = 0;
    for (size_t i = 0; i < plan.n_trees; i++) {
        const uint32_t *parent = plan.parent + i * net.n;
        int levels = measure_tree(parent);
        double degree[MAX_HOSTS] = {0};

        if (levels < 0 || plan.part[i] == 0)
            return false;
        depth = (uint32_t)levels > depth ? (uint32_t)levels : depth;
        whole += plan.part[i];
        add_load(load, parent, (double)plan.part[i] / SUM_PARTS);
        add_load(degree, parent, 1);
        for (uint32_t h = 0; h < net.n; h++)
            if (degree[h] == 1 && !host[h].has_members)
                return false;
    }
    for (uint32_t h = 0; h < net.n; h++)
        longest = fmax(longest, load[h] * n_bytes / host[h].rate);
    if (sum_get_narrow(&net, plan.busiest, plan.far_end) > 0)
        return whole == SUM_PARTS && plan.seconds >= longest;
    return whole == SUM_PARTS &&
           fabs(plan.seconds - longest) <= 1e-9 * longest &&
           plan.seconds == sum_plan_get_load(&plan, plan.busiest) * n_bytes /
                               host[plan.busiest].rate;
}

static void
make(double n_bytes)
{
    sum_plan_release(&plan);
    n_invalid +=
        sum_plan_make(&plan, &net, n_bytes, NULL) != 0 || !is_valid(n_bytes);
}

static bool
carries(uint32_t h, double load)
{
    return fabs(sum_plan_get_load(&plan, h) - load) <= 0.005 * load;
}

/* ---- lower bounds of the largest load / rate ----------------------------- */

/* In a tree over m hosts with members, the degrees of these less 1 and those of
 * the others less 2 add up to m - 2, and no degree exceeds m.  The quotient
 * below is the time in which the faster hosts can supply these degrees.  The
 * bound ignores cuts, and is exact without them. */
static double
bound_by_degrees(void)
{
    double m = 0, own = 0, least = INFINITY;

    for (uint32_t h = 0; h < net.n; h++) {
        m += host[h].has_members;
        own = fmax(own, host[h].has_members / host[h].rate);
    }
    for (uint32_t slowest = 0; slowest <= net.n; slowest++) {
        double load = m - 2, rate = 0;

        for (uint32_t h = 0; h < net.n; h++) {
            if (host[h].is_trusted && !host[h].has_members)
                rate += host[h].rate * (m - 2) / m;
            else if (host[h].is_trusted && slowest < net.n &&
                     host[h].rate >= host[slowest].rate) {
                rate += host[h].rate;
                load++;
            }
        }
        least = rate > 0 ? fmin(least, load / rate) : least;
    }
    return fmax(own, least);
}

/* The simplex tableau of: send as much as the rates allow over all trees.  Its
 * rows are the hosts and then the objective.  Its columns are the right side,
 * the slack of each host, and the trees. */
static double tableau[1 << 12][MAX_SMALL + 1];
static uint32_t n_columns;
static bool is_listed[1 << 3 * MAX_SMALL]; /* by the degrees, in octal */

static void
list_tree(const uint32_t *parent)
{
    double *column = tableau[n_columns];
    uint32_t key = 0;

    memset(column, 0, sizeof *tableau);
    add_load(column, parent, 1);
    column[net.n] = -1;
    for (uint32_t h = 0; h < net.n; h++)
        key = 8 * key + (uint32_t)column[h];
    n_columns += !is_listed[key];
    is_listed[key] = true;
}

/* Tries all parents of the hosts from h on.  Any trusted host of a tree can be
 * its root, so the first is taken. */
static void
list_trees(uint32_t *parent, uint32_t h, bool has_root)
{
    if (h == net.n) {
        if (measure_tree(parent) > 0)
            list_tree(parent);
        return;
    }
    parent[h] = SUM_ABSENT;
    if (!host[h].has_members)
        list_trees(parent, h + 1, has_root);
    if (!has_root && host[h].is_trusted) {
        parent[h] = SUM_ROOT;
        list_trees(parent, h + 1, true);
        return;
    }
    for (parent[h] = 0; parent[h] < net.n; parent[h]++)
        if (parent[h] != h && reaches[h * net.n + parent[h]])
            list_trees(parent, h + 1, has_root);
}

static void
pivot(uint32_t entering)
{
    double in[MAX_SMALL + 1], least = INFINITY;
    uint32_t row = 0;

    memcpy(in, tableau[entering], sizeof in);
    for (uint32_t r = 0; r < net.n; r++)
        if (in[r] > 1e-9 && tableau[0][r] / in[r] < least) {
            least = tableau[0][r] / in[r];
            row = r;
        }
    for (uint32_t c = 0; c < n_columns; c++) {
        double factor = tableau[c][row] / in[row];

        for (uint32_t r = 0; r <= net.n; r++)
            tableau[c][r] -= factor * in[r];
        tableau[c][row] = factor;
    }
}

static double
bound_by_all_trees(void)
{
    uint32_t parent[MAX_SMALL] = {0};

    n_columns = 1 + net.n;
    memset(tableau, 0, n_columns * sizeof *tableau);
    memset(is_listed, 0, (size_t)1 << 3 * net.n);
    for (uint32_t h = 0; h < net.n; h++) {
        tableau[0][h] = host[h].rate;
        tableau[1 + h][h] = 1;
    }
    list_trees(parent, 0, false);
    for (;;) {
        uint32_t best = 1;

        for (uint32_t c = 2; c < n_columns; c++)
            best = tableau[c][net.n] < tableau[best][net.n] ? c : best;
        if (tableau[best][net.n] > -1e-9)
            return 1 / tableau[0][net.n];
        pivot(best);
    }
}

/* ---- tests --------------------------------------------------------------- */

static const struct family {
    const char *name;
    int n_networks;
    uint32_t least, most; /* hosts */
    uint32_t max_depth;
    double p_cut, p_relay;
    double (*bound)(void);
} families[] = {
    {"small, complete", 100, 3, 6, 1, 0, 0.3, bound_by_all_trees},
    {"small, few cuts", 150, 3, MAX_SMALL, 3, 0.25, 0, bound_by_all_trees},
    {"small, many cuts", 150, 3, MAX_SMALL, 3, 0.6, 0, bound_by_all_trees},
    {"small, cuts and relays", 150, 4, MAX_SMALL, 3, 0.4, 0.3,
     bound_by_all_trees},
    {"complete", 100, 12, 63, 1, 0, 0.2, bound_by_degrees},
    {"few cuts", 20, 12, 63, 5, 0.05, 0, bound_by_degrees},
    {"more hosts than trees", 10, 65, 300, 4, 0, 0.05, bound_by_degrees},
};

static void
test_family(const struct family *f)
{
    double worst = 0, best = INFINITY;
    uint32_t deepest = 0;

    for (int i = 0; i < f->n_networks; i++) {
        double ratio;

        draw_network(f->least +
                         (uint32_t)rng_below(&rng, f->most - f->least + 1),
                     f->p_cut, f->p_relay);
        make(LARGE);
        ratio = plan.seconds / LARGE / f->bound();
        worst = fmax(worst, ratio);
        best = fmin(best, ratio);
        deepest = depth > deepest ? depth : deepest;
    }
    printf("# %.4f to %.4f times the bound, depth %u\n", best, worst, deepest);
    ok(best > 1 - 1e-6 && worst <= 1.05, "%s: within 5 %% of the bound",
       f->name);
    ok(deepest <= f->max_depth, "%s: the trees are shallow", f->name);
}

static void
test_rates(void)
{
    connect_all(4);
    make(1e8);
    ok(plan.n_trees == 4 && carries(0, 1.5) && carries(3, 1.5),
       "equal hosts sum equal parts");
    host[3].rate /= 2;
    make(1e8);
    ok(plan.busiest == 3 && carries(3, 1) && carries(0, 5 / 3.0) &&
           carries(1, 5 / 3.0),
       "a poor host sums nothing, and the others share the work evenly");
    connect_all(6);
    host[5].rate /= 3;
    for (uint32_t h = 1; h < 5; h++)
        cut(h, 5);
    make(1e8);
    ok(plan.busiest == 5 && sum_plan_get_load(&plan, 0) < 2.1 &&
           carries(1, sum_plan_get_load(&plan, 4)),
       "also if it reaches only host 0");
    connect_all(5);
    host[0].has_members = false;
    make(1e8);
    ok(carries(0, 4 / 3.0), "a host without members helps");
    host[0].rate /= 20;
    make(1e8);
    ok(carries(0, 0), "but not over a poor link");
    cut(1, 2);
    make(1e8);
    ok(carries(0, 0) && plan.seconds < 1.05 * 1.5 * 1e8 / GIGABIT,
       "hosts that lose each other go through a fast one");
    connect_all(3);
    host[0].has_members = host[1].has_members = host[2].is_trusted = false;
    make(1);
    ok(plan.parent[2] == SUM_ROOT && plan.seconds == 0 &&
           !sum_plan_is_central(&plan),
       "nothing leaves the only host with members");
}

/* Makes a plan for hosts in these sites, between which the paths have a tenth
 * of the rate.  Returns the vectors that cross them.  A dot is in all sites. */
static double
plan_sites(const char *site)
{
    static double narrow[MAX_SMALL * MAX_SMALL];
    uint32_t crossing = 0;

    for (uint32_t i = 0; i < net.n * net.n; i++) {
        char a = site[i / net.n], b = site[i % net.n];

        narrow[i] = a == b || a == '.' || b == '.' ? 0 : GIGABIT / 10;
    }
    net.narrow = narrow;
    make(GIGABIT);
    for (uint32_t i = 0; i < plan.n_trees * net.n; i++)
        if (plan.parent[i] < net.n &&
            sum_get_narrow(&net, i % net.n, plan.parent[i]) > 0)
            crossing += plan.part[i / net.n];
    net.narrow = NULL;
    return (double)crossing / SUM_PARTS;
}

static void
test_narrow_paths(void)
{
    connect_all(3);
    ok(plan_sites(".ab") == 0 && plan.seconds == 2, "a narrow path is avoided");
    ok(plan_sites("a.b") == 0 && plan.seconds == 2, "also one of host 0");
    host[1].is_trusted = false;
    ok(plan_sites("a.b") == 1, "but not through a host that is not trusted");
    connect_all(6);
    ok(plan_sites("ababab") == 1 && fabs(plan.seconds - 10) < 1e-9 &&
           plan.busiest % 2 != plan.far_end % 2,
       "one vector crosses the line between two sites, and decides the time");
    ok(plan_sites("aabbcc") == 2, "three sites need two");
    host[0].has_members = false;
    host[0].rate /= 50;
    ok(plan_sites(".aabbb") > 0.8 && plan.seconds <= 10,
       "a slower relay does not replace the line");
    connect_all(4);
    host[2].is_trusted = host[3].is_trusted = false;
    ok(plan_sites("aabb") == 2 && fabs(plan.seconds - 20) < 1e-9,
       "the times of a host's narrow paths add up");
}

static void
test_latencies(void)
{
    connect_all(2);
    host[1].rate *= 10;
    make(LARGE);
    ok(sum_plan_is_central(&plan), "two hosts get the central plan");
    connect_all(8);
    make(1e4);
    ok(sum_plan_is_central(&plan), "so does a tiny vector");
    host[0] = (struct sum_host){GIGABIT, 0.025, false, true};
    make(1e7);
    ok(carries(0, 0), "a far host does not help with a short exchange");
    make(LARGE);
    ok(!carries(0, 0), "but with a long one");
    connect_all(8);
    cut(1, 2);
    for (uint32_t h = 0; h < net.n; h++)
        host[h].latency = 0.01;
    make(1e7);
    ok(depth == 1 && plan.n_trees == 6, "a level has to pay its round trip");
}

static void
test_most_hosts(void)
{
    connect_all(MAX_HOSTS);
    make(LARGE);
    ok(plan.seconds <= 1.05 * LARGE * bound_by_degrees() && depth == 2,
       "the most hosts come close to the bound with two levels");
}

static void
test_any_network(void)
{
    bool is_same = true;

    for (int i = 0; i < 100; i++) {
        double n_bytes = pow(LARGE, rng_unit(&rng)), p_cut = rng_unit(&rng);
        struct sum_plan again;

        draw_network(1 + (uint32_t)rng_below(&rng, i % 10 ? 12 : 80), p_cut, 0);
        for (uint32_t h = 0; h < net.n; h++) {
            host[h].rate /= rng_below(&rng, 20) ? 1 : 1e7;
            host[h].latency = 0.1 * pow(rng_unit(&rng), 8);
            host[h].has_members = rng_below(&rng, 4) > 0;
        }
        make(n_bytes);
        is_same &= sum_plan_make(&again, &net, n_bytes, NULL) == 0 &&
                   !memcmp(again.part, plan.part, sizeof plan.part) &&
                   !memcmp(again.parent, plan.parent,
                           sizeof *plan.parent * plan.n_trees * net.n);
        sum_plan_release(&again);
    }
    ok(is_same, "the same network gets the same plan");
}

static void
test_failures(void)
{
    struct sum_plan p;

    connect_all(3);
    for (long n = 0; n < 2; n++) {
        mem_fail_after(n);
        ok(sum_plan_make(&p, &net, 1, NULL) != 0 && !p.parent,
           "a failure of allocation %ld leaves nothing", n);
    }
    mem_fail_after(-1);
    host[1].rate = NAN;
    ok(sum_plan_make(&p, &net, 1, NULL) != 0, "a rate has to be a number");
}

int
main(void)
{
    rng_init(&rng, tap_seed(1));
    test_rates();
    test_narrow_paths();
    test_latencies();
    for (size_t i = 0; i < ARRAY_LEN(families); i++)
        test_family(&families[i]);
    test_most_hosts();
    test_any_network();
    test_failures();
    is_int(n_invalid, 0, "all plans were valid");
    sum_plan_release(&plan);
    return done();
}
