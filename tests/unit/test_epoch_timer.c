/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/epoch_timer.h"
#include "tap.h"

int
main(void)
{
    struct epoch_timer t;
    double tenths = 0;
    int n = 0;

    epoch_timer_start(&t, 0, 0);
    ok(!epoch_timer_is_due(&t, 1e9), "every 0 epochs is never");
    epoch_timer_start(&t, 0.5, 0);
    ok(!epoch_timer_is_due(&t, 0.49) && epoch_timer_is_due(&t, 0.5) &&
           !epoch_timer_is_due(&t, 0.51),
       "it is due once at a multiple");
    ok(epoch_timer_is_due(&t, 2.3) && !epoch_timer_is_due(&t, 2.4) &&
           epoch_timer_is_due(&t, 2.5),
       "multiples that were passed at once count as one");
    epoch_timer_start(&t, 2, 4);
    ok(!epoch_timer_is_due(&t, 5) && epoch_timer_is_due(&t, 6),
       "a run that resumes at a multiple waits for the next one");
    epoch_timer_start(&t, 0.1, 0);
    for (int i = 0; i < 1000; i++)
        n += epoch_timer_is_due(&t, tenths += 0.1);
    is_int(n, 1000, "rounding errors of the sum skip and repeat nothing");
    return done();
}
