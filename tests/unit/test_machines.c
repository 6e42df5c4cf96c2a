/* SPDX-License-Identifier: Apache-2.0 */
/* balance and auto where machines add up among themselves, in virtual time.
 * One device takes 2.4 s for a step, and a cable 0.5 s for a vector. */
#include "lockstep_rig.h"

#define EXACT_AUTO "auto:fewest_bits=32,most_steps=1"
#define LOCAL_AUTO "auto:fewest_bits=32,leave_out=0"

/* machines: a digit for each worker. */
static struct world
make_world(const char *machines)
{
    struct world s = {.total = 96,
                      .cable = {0, 0, 500, 667, 750},
                      .hidden = 0.6,
                      .noise = 0.03};

    for (size_t i = 0; machines[i]; i++)
        s.device[i] = (struct device){.each = 25,
                                      .machine = (uint32_t)(machines[i] - '0')};
    return s;
}

static struct world
make_poor(const char *machines)
{
    struct world s = make_world(machines);

    s.cable[4] = 2000;
    return s;
}

static bool
has_only_up_to(const struct world *s, uint32_t machine)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (s->seat[i].is_member != (s->device[i].machine <= machine))
            return false;
    return true;
}

static void
test_poor_link(const char *spec, const char *machines)
{
    struct world early = run(spec, make_poor(machines), 8);
    struct world late = run(spec, make_poor(machines), 25);

    ok(has_only_up_to(&early, 3) && has_only_up_to(&late, 3) &&
           late.n_rests == early.n_rests,
       "%s, machines %s: the one with a poor link rests after 8 steps", spec,
       machines);
}

/* Returns the steps after which only the last machine has left.  Its link takes
 * a minute, and a trainer's trial is under way for the first ten steps. */
static uint32_t
count_hopeless_steps(const char *spec, const char *machines)
{
    struct world s = make_world(machines);

    s.cable[strlen(machines)] = 60000;
    begin(&s, spec);
    do {
        s.flags = s.n_steps < 10 ? EBSP_SHARE_TRIAL : 0;
        play(&s, 1);
    } while (s.n_rests == 0 && s.n_steps < 50);
    play(&s, 3);
    end(&s);
    return has_only_up_to(&s, s.n - 1) ? s.n_steps - 4 : UINT32_MAX;
}

static void
test_hopeless_link(const char *spec)
{
    is_int(count_hopeless_steps(spec, "12"), 3,
           "one long exchange is enough to let a worker rest");
    is_int(count_hopeless_steps(spec, "1234"), 3, "or one of four machines");
}

static void
test_no_rest(const char *spec, const char *machines)
{
    unsigned n_rests = 0;

    for (int i = 0; i < 6; i++) {
        struct world s = make_world(machines);

        s.hidden = i % 2 ? 0.6 : 0;
        s.noise = 0.03 * i;
        n_rests += run(spec, s, 200).n_rests;
    }
    ok(n_rests == 0, "%s, machines %s: equal links rest nobody", spec,
       machines);
}

static void
test_far_coordinator(const char *spec)
{
    struct world s = make_world("11");

    for (int i = 0; i < 2; i++) {
        s.device[i].each = 2.5;
        s.device[i].round_trip = 100;
    }
    s = run(spec, s, 200);
    ok(s.n_rests == 0 && s.n_inexact == 0,
       "%s: a far coordinator changes nothing for two devices of one machine",
       spec);
}

static void
test_limits(void)
{
    struct world s = run("balance:leave_out=0", make_poor("1234"), 60);

    ok(s.n_rests == 0 && s.seat[3].share == 24,
       "a smaller share does not make up for a low rate");
    s = make_world("12");
    s.device[1].round_trip = 400;
    s = run("balance", s, 60);
    ok(s.seat[1].share >= 38 && s.seat[1].share <= 42, "but for a round trip");

    s = make_poor("1234");
    s.device[0].most = s.device[1].most = s.device[2].most = 30;
    s.device[3].most = 30;
    ok(run("balance", s, 30).n_rests == 0,
       "a machine stays if the others lack room");
    s = make_poor("44123");
    s.keeps_lead = true;
    s = run("balance", s, 20);
    ok(count_members(&s) == 2 && s.seat[1].is_member,
       "the machine of a lead that has to stay goes on by itself");
    s = make_poor("1234");
    s.window = 12;
    s.total = 8;
    s = run("balance", s, 12);
    ok(has_only_up_to(&s, 3), "a machine also rests with whole mini-batches");
    s = make_world("11");
    s.device[0].each = s.device[1].each = 1;
    s.device[0].round_trip = s.device[1].round_trip = 100;
    ok(run("balance", s, 200).n_rests == 0,
       "a worker alone would pay the round trip, too");
}

static void
test_scripted_times(void)
{
    struct world s = make_poor("1234");

    s.device[3].round_trip = 1000;
    begin(&s, "balance");
    policy_host_script_times(s.host);
    play(&s, 40);
    end(&s);
    ok(s.n_rests == 0 && s.seat[3].share == 24,
       "a link that no interval shows changes no share");
}

static void
test_wrong_forecast(void)
{
    struct world s = make_poor("1234");

    s.real_cable[4] = 300;
    ok(run("balance", s, 60).n_rests == 0 && run("auto", s, 60).n_inexact == 0,
       "a link that was measured too low costs neither a worker nor bits");
    s = make_poor("1234");
    s.real_cable[3] = 2100;
    for (int i = 0; i < 4; i++)
        s.device[i].most = 40;
    s = run("balance", s, 17);
    ok(s.n_rests == 1 && s.seat[3].back_ns == 0,
       "a machine is called back if the others are slower without it");
}

static void
test_exactness(void)
{
    struct world s = make_world("12");

    ok(run("auto", s, 60).n_inexact == 0,
       "auto keeps exact steps that hide their exchange");
    s.hidden = 0;
    ok(run("auto:most_steps=1", s, 60).seat[0].how.bits > 0,
       "but not those that wait for it");
    s.is_narrow = true;
    ok(run("auto:most_steps=1,fewest_bits=16", s, 60).n_inexact == 0,
       "16 bits save nothing if the gradients have no more");

    for (int i = 0; i < 2; i++) {
        s = make_world(i ? "31122" : "11223");
        s.cable[2] = 100;
        s.cable[3] = 30000;
        s = run("auto", s, 200);
        ok(s.n_rests > 1 && s.n_inexact == 0,
           "auto stays exact by resting worker %d, also when it tries it again",
           i ? 0 : 4);
    }
    s = make_world("12");
    s.cable[2] = 10000;
    ok(run("auto", s, 1).seat[0].how.bits == 4,
       "a hopeless link gets few bits after one exchange");
}

#define UNSETTLED (EBSP_SHARE_TRIAL | EBSP_SHARE_UNSETTLED)

/* The sum of four machines becomes slow.  The coordinator doubts the links, and
 * then finds a plan that takes new_ms. */
static struct world
slow_down(const char *spec, int n_before, double new_ms)
{
    struct world s = make_world("1234");

    s.cable[2] = s.cable[3] = s.cable[4] = 300;
    begin(&s, spec);
    play(&s, n_before);
    s.real_cable[4] = 9000;
    play(&s, 2);
    s.flags = UNSETTLED;
    play(&s, 6);
    s.cable[4] = s.real_cable[4] = new_ms;
    play(&s, 4);
    s.flags = 0;
    play(&s, 15);
    end(&s);
    return s;
}

static void
test_settling(void)
{
    struct world s;

    for (int n = 0; n <= 20; n += 20) {
        s = slow_down("auto", n, 310);
        ok(s.n_inexact == 0 && s.n_rests == 0,
           "a path that is slow after %d steps gets a new route first", n);
        s = slow_down("auto:fewest_bits=16", n, 9000);
        ok(s.n_inexact == 0 && has_only_up_to(&s, 3),
           "if there is none, its machine rests");
    }
    s = slow_down("auto", 20, 2500);
    ok(s.n_rests == 0 && s.seat[0].how.bits > 0 && s.seat[0].how.steps == 1,
       "but not before auto has weighed that against fewer bits");
    ok(slow_down("auto:leave_out=0", 20, 9000).n_inexact > 0,
       "if it must stay, auto gives up exactness");

    s = make_world("12");
    s.cable[2] = 10000;
    s.flags = UNSETTLED;
    ok(run("auto", s, 9).n_inexact == 0,
       "no link is hopeless before it is measured");
    s.flags = EBSP_SHARE_TRIAL;
    ok(run("auto", s, 1).n_inexact > 0,
       "a program's trial does not put that off");
    s = make_world("1234");
    s.cable[4] = 60000;
    s.flags = EBSP_SHARE_TRIAL;
    ok(run("auto", s, 12).seat[0].how.steps == 1,
       "a machine that cannot rest yet causes no local steps");
}

/* An exact step loses 3 to 8 % of its time. */
static uint32_t
count_inexact_near_limit(void)
{
    struct world s = make_world("12");

    s.noise = 0;
    s.cable[2] = 800;
    begin(&s, "auto");
    for (int i = 0; i < 100; i++) {
        s.real_cable[2] = i % 5 ? 830 : 760;
        play(&s, 1);
    }
    end(&s);
    return s.n_inexact;
}

/* The sums have always taken 40 times their forecast, which then catches up.
 * Returns whether that changes the plan. */
static bool
counts_delay_twice(void)
{
    struct world s = make_world("12");

    s.hidden = 0;
    s.real_cable[2] = 40;
    s.cable[2] = 1;
    begin(&s, "auto");
    play(&s, 4);
    s.cable[2] = s.real_cable[2];
    play(&s, 9);
    end(&s);
    return s.n_inexact > 0;
}

static void
test_small_losses(void)
{
    ok(count_inexact_near_limit() == 0,
       "times that scatter around the limit cost no bits");
    ok(!counts_delay_twice(),
       "a delay that a new forecast explains counts once");
}

/* Once the steps are local, only one sum in `period` takes its full time. */
static bool
leaves_local_steps(int period)
{
    struct world s = make_world("12");
    bool has_left = false;

    s.hidden = 0;
    s.cable[2] = 1000;
    begin(&s, LOCAL_AUTO);
    play(&s, 20);
    for (int i = 0; i < 60; i++) {
        s.real_cable[2] = i % period ? 1 : s.cable[2];
        play(&s, 1);
        has_left |= s.seat[0].how.steps <= 1;
    }
    end(&s);
    return has_left;
}

static void
test_short_sums(void)
{
    ok(!leaves_local_steps(4), "some short sums end no local steps");
    ok(leaves_local_steps(60), "a link that has recovered does");
}

int
main(void)
{
    for (int i = 0; i < 2; i++) {
        const char *spec = i ? EXACT_AUTO : "balance";

        test_poor_link(spec, "1234");
        test_poor_link(spec, "4123");
        test_poor_link(spec, "12344");
        test_poor_link(spec, "41234");
        test_no_rest(spec, "1234");
        test_no_rest(spec, "1212");
        test_far_coordinator(i ? "auto" : "balance");
    }
    test_hopeless_link("balance");
    test_hopeless_link(EXACT_AUTO);
    test_limits();
    test_scripted_times();
    test_wrong_forecast();
    test_exactness();
    test_settling();
    test_small_losses();
    test_short_sums();
    return done();
}
