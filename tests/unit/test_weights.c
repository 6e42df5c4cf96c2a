/* SPDX-License-Identifier: Apache-2.0 */
/* ledger/weights.c: which updates are means, and which are sums. */
#include "base/mem.h"
#include "core/ledger/weights.h"

#include "tap.h"

static const struct {
    const char *what;
    double n, added, commit, k;
} cases[] = {
    {"one push", 1, 1, 1, 1},
    {"a damped push", 1, 0.1, 1, 1},
    {"an amplified push", 1, 3, 1, 1},
    {"a mean by ADD", 4, 1, 1, 4},
    {"a mean by COMMIT", 4, 4, 0.25, 4},
    {"a mean of damped pushes", 4, 2.5, 0.25, 4},
    {"half a mean", 4, 1, 0.5, 4},
    {"twice a mean", 2, 1, 2, 2},
    {"a mean that is subtracted", 4, 1, -0.5, 4},
    {"a mean without weight", 4, 0, 1, 4},
    {"a sum", 4, 4, 1, 1},
    {"a sum of damped pushes", 4, 2.5, 1, 1},
    {"half a sum", 4, 4, 0.5, 1},
    {"twice a sum", 4, 4, 2, 1},
    {"the mean of half a mini-batch", 0.5, 1, 1, 0.5},
    {"the sum of half a mini-batch", 0.5, 0.5, 1, 1},
};

/* The weights of a plain mean rarely add up to exactly 1. */
static bool
do_means_keep_their_bits(void)
{
    for (int n = 1; n <= 1024; n++) {
        struct weights w = {.n = n, .commit = 1};

        for (int i = 0; i < n; i++)
            w.added += (double)(1.0f / (float)n);
        w.applied = w.added;
        if (weights_get_k(&w) != n / w.applied)
            return false;
    }
    return true;
}

int
main(void)
{
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct weights w = {.n = cases[i].n,
                            .added = cases[i].added,
                            .commit = cases[i].commit,
                            .applied = cases[i].added * cases[i].commit};

        ok(weights_get_k(&w) == cases[i].k, "%s has k = %g", cases[i].what,
           cases[i].k);
        w.applied /= 8;
        ok(weights_get_k(&w) == cases[i].k, "and so it has with an lr_factor");
    }
    ok(do_means_keep_their_bits(), "plain means keep their bits");
    return done();
}
