/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/outcome/setback.h"
#include "data/sets/dataset.h"
#include "tap.h"

#include <math.h>

#define LOSS(x)    ((struct score){.accuracy = NAN, .loss = (x)})
#define BOTH(a, x) ((struct score){.accuracy = (a), .loss = (x)})

static bool
warns(const struct dataset *d, struct score best, struct score last)
{
    struct score peak = LOSS(1e9);
    struct setback s;

    setback_update_peak(&peak, d, &best);
    setback_update_peak(&peak, d, &last);
    return setback_find(&s, d, &peak, &last);
}

int
main(void)
{
    float target[] = {-1, 1};
    const struct data_split two = {.n = 2, .target = target};
    const struct dataset numbers = {.n_targets = 1, .train = two, .test = two};
    const struct dataset many = {.n_classes = 3, .test.n = 10000};
    const struct dataset few = {.n_classes = 3, .test.n = 20};
    const struct dataset text = {.type = DATA_TOKENS, .n_classes = 65};

    ok(warns(&numbers, LOSS(0.28), LOSS(0.54)), "an error rises by 39 %%");
    ok(!warns(&numbers, LOSS(0.28), LOSS(0.33)), "9 %% are not far");
    ok(!warns(&numbers, LOSS(1e-6), LOSS(1e-3)), "a tiny loss may multiply");
    target[0] = -0.01F;
    target[1] = 0.01F;
    ok(warns(&numbers, LOSS(1e-6), LOSS(1e-3)), "unless the targets are tiny");
    ok(warns(&many, BOTH(0.9, 1), BOTH(0.8, 1)), "an accuracy drops");
    ok(!warns(&few, BOTH(0.9, 1), BOTH(0.8, 1)), "two samples are chance");
    ok(!warns(&many, BOTH(0.9, 1), BOTH(0.88, 3)), "classes ignore the loss");
    ok(warns(&text, BOTH(0.3, 3), BOTH(0.31, 3.3)), "a text goes by its loss");
    ok(!warns(&text, BOTH(1, 0.001), BOTH(1, 0.05)), "but not by a tiny one");
    ok(warns(NULL, BOTH(0.9, 1), BOTH(0.8, 1)), "the accuracy of a program");
    ok(warns(NULL, LOSS(-2), LOSS(-1)), "its loss, which may be negative");
    ok(!warns(NULL, LOSS(1e-6), LOSS(1e-3)), "or tiny");
    ok(!warns(NULL, LOSS(1), SCORE_NONE), "no evaluation, no warning");
    return done();
}
