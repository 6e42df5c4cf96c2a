/* SPDX-License-Identifier: Apache-2.0 */
/* What guessing reaches, and when a model is better. */
#include "core/job/outcome/baseline.h"
#include "tap.h"

#include <math.h>

static void
classes(void)
{
    static const int32_t train[] = {0, 0, 0, 2, 2, 1}, test[] = {2, 0, 0, 0};
    static const uint32_t not_held_out[] = {0, 3, 4, 5};
    struct dataset d = {.n_classes = 3,
                        .train = {.n = 4, .label = train, .row = not_held_out},
                        .test = {.n = 4, .label = test}};
    struct evaluation base;

    ok(baseline_evaluate(&d, &base, NULL) == 0 && base.accuracy == 0.25,
       "the commonest class is that of the samples for training");
    base = (struct evaluation){.accuracy = 0.5, .samples = 100};
    ok(!baseline_is_beaten(&d, &base, 0.53, 0), "3 more of 100 may be chance");
    ok(baseline_is_beaten(&d, &base, 0.6, 0), "10 more are better");
}

static void
targets(void)
{
    static const float train[] = {1, 10, 3, 30}, test[] = {4, 24};
    struct dataset d = {.n_targets = 2,
                        .train = {.n = 2, .target = train},
                        .test = {.n = 1, .target = test}};
    struct evaluation base;

    ok(baseline_evaluate(&d, &base, NULL) == 0 && fabs(base.loss - 10) < 1e-9,
       "each target has its own mean");
    ok(!baseline_is_beaten(&d, &base, 0, 9.9) &&
           baseline_is_beaten(&d, &base, 0, 8),
       "a loss must be clearly smaller");
}

int
main(void)
{
    classes();
    targets();
    return done();
}
