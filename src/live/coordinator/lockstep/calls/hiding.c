/* SPDX-License-Identifier: Apache-2.0 */
/* A hidden exchange does not show how long it would take by itself, so now and
 * then one step has few parts as a trial.  A busy machine delays many
 * exchanges, but shortens none.  So a single short one shows that a member's
 * link is fast, and only several long ones in a row show that it is slow. */
#include "live/coordinator/lockstep/calls/hiding.h"

/* An exchange is long from this share of the time that a step computes.  Small
 * parts cost about half as much, so hiding a shorter one would gain little. */
#define LONG_SHARE 0.08
#define PATIENCE   8 /* exchanges */

/* The pause between two trials doubles from the first to the longest.  The
 * first trial comes after the steps of which balance trusts each single one. */
#define FIRST_PAUSE   16
#define LONGEST_PAUSE 1024

static bool
is_trial(uint64_t step)
{
    bool is_power_of_two = (step & (step - 1)) == 0;

    return step >= FIRST_PAUSE &&
           (is_power_of_two || step % LONGEST_PAUSE == 0);
}

bool
hiding_count_member(const struct hiding *h, struct hiding_member *m,
                    int64_t compute_ns, int64_t transfer_ns)
{
    bool is_short = (double)transfer_ns < LONG_SHARE * (double)m->compute_ns;

    m->compute_ns = compute_ns;
    if (h->had_few_parts && is_short)
        m->patience = PATIENCE;
    else if (h->had_few_parts && m->patience > 0)
        m->patience--;
    return m->patience == 0;
}

bool
hiding_is_surely_long(int64_t compute_ns, int64_t expected_ns)
{
    return (double)expected_ns > 2 * LONG_SHARE * (double)compute_ns;
}

void
hiding_count_step(struct hiding *h, bool is_any_long, bool may_try)
{
    h->n_hidden = is_any_long ? h->n_hidden + 1 : 0;
    h->had_few_parts = h->wants_few_parts;
    h->is_trial_due |= is_trial(h->n_hidden);
    h->wants_few_parts = !is_any_long || (h->is_trial_due && may_try);
    if (h->wants_few_parts)
        h->is_trial_due = false;
}
