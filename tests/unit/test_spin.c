/* SPDX-License-Identifier: Apache-2.0 */
/* When a program spins before it sleeps until a result comes. */
#include "client/spin.h"
#include "tap.h"

#define SHORT_NS   500000
#define LONG_NS    50000000
#define TIMEOUT_MS 200

/* Makes n steps, each with a wait, and returns how many of these spin. */
static int
count_spins(struct spin *s, int n, int64_t step_ns, int64_t wait_ns)
{
    int n_spins = 0;

    for (int i = 0; i < n; i++)
        if (spin_is_due(s, step_ns, TIMEOUT_MS)) {
            spin_count(s, wait_ns < SPIN_NS);
            n_spins++;
        }
    return n_spins;
}

int
main(void)
{
    struct spin s = {0};

    is_int(count_spins(&s, 100, SHORT_NS, SHORT_NS), 100, "short steps spin");
    is_int(count_spins(&s, 100, LONG_NS, SHORT_NS), 0, "long steps do not");
    ok(!spin_is_due(&s, SHORT_NS, 0) && !spin_is_due(&s, SHORT_NS, 1),
       "nor does a call whose timeout is shorter than a spin");
    ok(!spin_is_due(&s, SHORT_NS, -1) && !spin_is_due(&s, SHORT_NS, 60000),
       "nor one that would miss a signal for long");

    (void)count_spins(&s, 1, SHORT_NS, LONG_NS);
    is_int(count_spins(&s, 100, SHORT_NS, SHORT_NS), 99,
           "one long wait costs one spin");
    is_int(count_spins(&s, 510, SHORT_NS, LONG_NS), 8,
           "spins become rarer while all waits are long");
    is_int(count_spins(&s, 10 * 256, SHORT_NS, LONG_NS), 10,
           "later one of 256 waits is a trial");
    is_int(count_spins(&s, 100, SHORT_NS, SHORT_NS), 100,
           "the next trial finds that the waits have become short");
    return done();
}
