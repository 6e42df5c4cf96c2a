/* SPDX-License-Identifier: Apache-2.0 */
/* When a run in lockstep hides its exchange in small parts, and how its
 * trials give way to others. */
#include "live/coordinator/lockstep/calls/hiding.h"
#include "live/coordinator/lockstep/calls/trials.h"
#include "tap.h"

#define COMPUTE_NS 40000000
#define SHORT_NS   1000000
#define LONG_NS    13000000

struct run {
    struct trials trials;
    struct hiding hiding;
    struct hiding_member member[2];
    int64_t last_ns[2]; /* the transfers that the next step tells of */
};

/* Makes n steps in which the exchanges of the two members take these times,
 * unless small parts hide them.  Returns how many steps have few parts. */
static int
make_steps(struct run *r, int n, int64_t first_ns, int64_t second_ns)
{
    int n_few = 0;

    for (int step = 0; step < n; step++) {
        bool has_few = r->hiding.wants_few_parts, is_any_long = false;

        for (int i = 0; i < 2; i++)
            is_any_long |= hiding_count_member(&r->hiding, &r->member[i],
                                               COMPUTE_NS, r->last_ns[i]);
        hiding_count_step(&r->hiding, is_any_long,
                          trials_allow(&r->trials, TRIAL_OF_HIDING));
        trials_count_step(&r->trials);
        r->last_ns[0] = has_few ? first_ns : 0;
        r->last_ns[1] = has_few ? second_ns : 0;
        n_few += has_few;
    }
    return n_few;
}

static void
test_one_slow_link(void)
{
    struct run r = {0};

    is_int(make_steps(&r, 16, SHORT_NS, LONG_NS), 0,
           "a run begins with small parts");
    is_int(make_steps(&r, 1009, SHORT_NS, LONG_NS), 7,
           "one long exchange keeps them, but for trials that become rarer");
    is_int(make_steps(&r, 10 * 1024, SHORT_NS, LONG_NS), 10,
           "later one of 1024 steps is a trial");
    (void)make_steps(&r, 1025, SHORT_NS, SHORT_NS);
    is_int(make_steps(&r, 100, SHORT_NS, SHORT_NS), 100,
           "the next trial finds that the exchange has become short");
}

static void
test_fast_links(void)
{
    struct run r = {0};
    int n_few = 0;

    (void)make_steps(&r, 18, SHORT_NS, SHORT_NS);
    is_int(make_steps(&r, 100, SHORT_NS, SHORT_NS), 100,
           "short exchanges have few parts after the first trial");
    for (int i = 0; i < 10; i++) {
        n_few += make_steps(&r, 7, SHORT_NS, LONG_NS);
        n_few += make_steps(&r, 7, LONG_NS, SHORT_NS);
    }
    is_int(n_few, 140, "delays that hit the members in turn change nothing");
    is_int(make_steps(&r, 15, SHORT_NS, LONG_NS), 9,
           "small parts return when a member has told of 8 long exchanges");
}

static void
test_newcomer(void)
{
    struct run r = {0};

    (void)make_steps(&r, 100, SHORT_NS, SHORT_NS);
    r.member[1] = (struct hiding_member){0};
    r.last_ns[1] = 0;
    is_int(make_steps(&r, 10, SHORT_NS, LONG_NS), 1,
           "a newcomer with a slow link gets small parts after its first step");
}

static void
test_other_trials(void)
{
    struct run r = {0};
    int n_few = 0, n_allowed = 0;

    for (int step = 0; step < 40; step++) {
        trials_claim(&r.trials, TRIAL_OF_PROGRAM, 0);
        n_allowed += trials_allow(&r.trials, TRIAL_OF_POLICY);
        n_few += make_steps(&r, 1, SHORT_NS, LONG_NS);
    }
    ok(n_few == 0 && n_allowed == 0, "a program's trial is the only one");
    ok(trials_allow(&r.trials, TRIAL_OF_POLICY),
       "it ends with the first step that does not claim it");
    trials_claim(&r.trials, TRIAL_OF_POLICY, 4);
    trials_claim(&r.trials, TRIAL_OF_POLICY, 1);
    is_int(make_steps(&r, 6, SHORT_NS, LONG_NS), 0,
           "a policy's trial lasts as far as any member reads ahead");
    is_int(make_steps(&r, 1, SHORT_NS, LONG_NS), 1,
           "the trial that has waited follows at once");
    is_int(make_steps(&r, 10, SHORT_NS, LONG_NS), 0, "it is made only once");
}

int
main(void)
{
    test_one_slow_link();
    test_fast_links();
    test_newcomer();
    test_other_trials();
    return done();
}
