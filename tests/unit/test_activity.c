/* SPDX-License-Identifier: Apache-2.0 */
/* Which counts are a sign of work, and how progress is worded. */
#include "base/clock.h"
#include "base/os/ticker.h"
#include "hosts/launch/activity.h"
#include "tap.h"

/* The counts rise by `rise` once in each period of seconds. */
static int
count_signs(struct proc_work rise, int period)
{
    struct activity a = {0};
    int n = 0;

    for (int second = 1; second <= 600; second++) {
        uint64_t k = (uint64_t)(second / period);
        struct proc_work now = {k * rise.moved, k * rise.written,
                                k * rise.resident, 0};

        n += activity_judge(&a, now, second * NS_PER_S);
    }
    return n;
}

static void
test_signs(void)
{
    struct activity full = {.seen = {.moved = 1 << 30, .resident = 1 << 30}};

    is_int(count_signs((struct proc_work){0}, 1), 0, "a program that hangs");
    is_int(count_signs((struct proc_work){.written = 1}, 60), 10,
           "a dot in each minute");
    is_int(count_signs((struct proc_work){.moved = 50000}, 1), 600,
           "a slow download in a thread");
    is_int(count_signs((struct proc_work){.resident = 1 << 20}, 1), 600,
           "a list that grows");
    is_int(count_signs((struct proc_work){.moved = 100000}, 15), 0,
           "a tracker that wakes up now and then");
    is_int(activity_judge(&full, (struct proc_work){0}, NS_PER_S), false,
           "counts that fall");
    ok(activity_judge(&full, (struct proc_work){.moved = 1 << 20},
                      2 * NS_PER_S),
       "work after such a fall");
}

static void
test_texts(void)
{
    char text[AMOUNT_CAP];

    is_str(
        amount_describe(text, &(struct amount){4000000, 24000000, true, 1e6}),
        "4.0 MB of 24.0 MB, 20s left", "with a rate");
    is_str(amount_describe(text, &(struct amount){3, 7, false, 0}), "3 of 7",
           "without one");
    is_str(amount_describe(text, &(struct amount){3, 0, false, 1}), "3 so far",
           "without a total");
}

int
main(void)
{
    test_signs();
    test_texts();
    return done();
}
