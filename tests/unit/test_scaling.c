/* SPDX-License-Identifier: Apache-2.0 */
/* ledger/scaling.c: which updates are means, and which are sums. */
#include "base/mem.h"
#include "core/ledger/scaling.h"

#include "tap.h"

#include <math.h>

/* An update of equal pushes, and its k if it is the first of its policy. */
static const struct update {
    const char *what;
    int pushes;
    double size, weight, commit, k;
} updates[] = {
    {"one push", 1, 1, 1, 1, 1},
    {"a damped push", 1, 1, 0.1, 1, 1},
    {"an amplified push", 1, 1, 3, 1, 1},
    {"a mean by ADD", 4, 1, 0.25, 1, 4},
    {"a mean by COMMIT", 4, 1, 1, 0.25, 4},
    {"a mean of damped pushes", 4, 1, 0.6, 0.25, 4},
    {"a mean of amplified pushes", 4, 1, 4, 0.25, 4},
    {"a little more than a mean", 4, 1, 0.3, 1, 4},
    {"half a mean", 4, 1, 0.25, 0.5, 4},
    {"twice a mean", 2, 1, 0.5, 2, 2},
    {"a mean that is subtracted", 4, 1, 0.25, -0.5, 4},
    {"a mean without weight", 4, 1, 0, 1, 4},
    {"a sum", 4, 1, 1, 1, 1},
    {"a sum of damped pushes", 4, 1, 0.6, 1, 1},
    {"half a sum", 4, 1, 1, 0.5, 1},
    {"twice a sum", 4, 1, 1, 2, 1},
    {"the mean of half a mini-batch", 1, 0.5, 1, 1, 0.5},
    {"a sum of small mini-batches", 2, 0.25, 0.25, 1, 1},
};

static double
get_k(struct scaling *s, const struct update *u, double lr_factor)
{
    struct scaling_update total = {.n = u->pushes * u->size,
                                   .commit = u->commit};

    for (int i = 0; i < u->pushes; i++)
        scaling_add(s, u->weight, u->size);
    total.applied = s->added * u->commit * lr_factor;
    return scaling_commit(s, &total);
}

static double
get_k_of_four(struct scaling *s, double weight)
{
    return get_k(s, &(struct update){"", 4, 1, weight, 1, 0}, 1);
}

static void
test_no_jump(double first_weight, double k)
{
    struct scaling s = {0};
    int n_other = get_k_of_four(&s, first_weight) != k;

    for (int i = 0; i < 100; i++)
        n_other += get_k_of_four(&s, 0.001 * pow(1.1, i)) != k;
    ok(n_other == 0, "after the weight %g, k stays %g", first_weight, k);
    ok(get_k_of_four(&s, 0.25) == 4 && get_k_of_four(&s, 1) == 1,
       "but a plain mean or sum is what it is");
}

/* The weights of a plain mean rarely add up to exactly 1. */
static void
test_stored_rule(void)
{
    struct scaling s = {0}, stored = {.cancels = true};
    int n_other = 0;

    for (int n = 1; n <= 1024; n++) {
        const struct update u = {"", n, 1, 1.0F / (float)n, 1, 0};

        n_other += get_k(&s, &u, 1) != get_k(&stored, &u, 1);
    }
    ok(n_other == 0 && !stored.has_cancelled, "plain means keep their bits");
    ok(get_k_of_four(&stored, 0.125) == 8 && stored.has_cancelled,
       "a stored run goes on cancelling weights");
}

int
main(void)
{
    for (size_t i = 0; i < ARRAY_LEN(updates); i++) {
        const struct update *u = &updates[i];

        ok(get_k(&(struct scaling){0}, u, 1) == u->k &&
               get_k(&(struct scaling){0}, u, 0.125) == u->k,
           "%s has k = %g, whatever its lr_factor", u->what, u->k);
    }
    test_no_jump(0.25, 4);
    test_no_jump(0.3, 4);
    test_no_jump(0.9, 1);
    test_no_jump(1, 1);
    test_stored_rule();
    return done();
}
