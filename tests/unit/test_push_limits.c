/* SPDX-License-Identifier: Apache-2.0 */
/* Which pushes are not to be trusted. */
#include "base/rng.h"
#include "live/coordinator/push_limits.h"
#include "tap.h"

#include <ebsp/policy.h>

#include <float.h>
#include <math.h>

#define FACTOR 100.0

enum { GRADIENT = EBSP_PUSH_GRADIENT, DELTA = EBSP_PUSH_DELTA };

/* One that has accepted n gradients of this norm. */
static struct push_limits
grown(unsigned n, double norm)
{
    struct push_limits g = {0};

    for (unsigned i = 0; i < n; i++)
        push_limits_accept(&g, GRADIENT, norm);
    return g;
}

static void
test_not_finite(void)
{
    static const double odd[] = {NAN, -NAN, INFINITY, -INFINITY};
    struct push_limits empty = {0}, full = grown(PUSH_LIMITS_FEW, 1);
    unsigned caught = 0;

    for (unsigned i = 0; i < 4; i++) {
        caught += push_limits_judge(&empty, FACTOR, GRADIENT, odd[i], 1) ==
                  PUSH_NOT_FINITE;
        caught += push_limits_judge(&empty, FACTOR, GRADIENT, 1, odd[i]) ==
                  PUSH_NOT_FINITE;
        caught += push_limits_judge(&full, 0, DELTA, odd[i], odd[i]) ==
                  PUSH_NOT_FINITE;
    }
    is_int(caught, 12,
           "NaN and infinity are caught from the first push on, "
           "in loss and norm, also with factor 0");
    is_int(push_limits_judge(&full, FACTOR, GRADIENT, DBL_MAX, 1), PUSH_GOOD,
           "a loss may be as large as it likes");
}

static void
test_outliers(void)
{
    struct push_limits few = grown(PUSH_LIMITS_FEW - 1, 1),
                       g = grown(PUSH_LIMITS_FEW, 1);

    is_int(push_limits_judge(&few, FACTOR, GRADIENT, 1, 1e30), PUSH_GOOD,
           "before there is a history nothing is an outlier");
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, FACTOR), PUSH_GOOD,
           "just the factor is none");
    is_int(
        push_limits_judge(&g, FACTOR, GRADIENT, 1, nextafter(FACTOR, INFINITY)),
        PUSH_OUTLIER, "a little more is one");
    is_int(push_limits_judge(&g, 0, GRADIENT, 1, 1e30), PUSH_GOOD,
           "factor 0: none is");
    is_int(push_limits_judge(&g, FACTOR, DELTA, 1, 1e30), PUSH_GOOD,
           "another kind of contribution has nothing to be compared with");
    push_limits_accept(&g, DELTA, 1e30);
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, 1e30), PUSH_GOOD,
           "... and begins a history of its own");
    is_int(g.n, 1, "... with one push in it");
}

static void
test_history(void)
{
    struct push_limits g = grown(PUSH_LIMITS_FEW, 8);

    for (int i = 0; i < 1000; i++)
        push_limits_accept(&g, GRADIENT, 1e-9);
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, 800), PUSH_GOOD,
           "the largest counts however long ago it was: gradients vanish");
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, 801), PUSH_OUTLIER,
           "... and no more than that");
    g = grown(PUSH_LIMITS_FEW, 0);
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, 1), PUSH_GOOD,
           "nothing but zeros so far: the first other norm is good");
    g = grown(PUSH_LIMITS_FEW, 1e308);
    is_int(push_limits_judge(&g, FACTOR, GRADIENT, 1, DBL_MAX), PUSH_GOOD,
           "the product may overflow");
}

/* Norms of an honest training: they fall over six orders of magnitude, with
 * noise of a factor of ten around that. */
static void
test_honest(void)
{
    const char *given = getenv("EBSP_TEST_SEED");
    uint64_t seed = given ? strtoull(given, NULL, 10) : 1;
    unsigned rejected = 0;
    struct rng r;

    printf("# seed %llu\n", (unsigned long long)seed);
    rng_init(&r, seed);
    for (int run = 0; run < 200; run++) {
        struct push_limits g = {0};

        for (int i = 0; i < 1000; i++) {
            double norm = pow(10, rng_unit(&r) - 6.0 * i / 1000);

            rejected +=
                push_limits_judge(&g, FACTOR, GRADIENT, 1, norm) != PUSH_GOOD;
            push_limits_accept(&g, GRADIENT, norm);
        }
    }
    is_int(rejected, 0, "an honest training: nothing is rejected");
}

int
main(void)
{
    test_not_finite();
    test_outliers();
    test_history();
    test_honest();
    return done();
}
