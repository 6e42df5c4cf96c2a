/* SPDX-License-Identifier: Apache-2.0 */
/* balance and auto in windows that the coordinator plans. */
#include "lockstep_rig.h"

/* The times are those of a usual mini-batch. */
static struct world
pair(double first_ms, double second_ms, uint32_t window)
{
    return (struct world){.device = {{.each = first_ms}, {.each = second_ms}},
                          .total = 1,
                          .window = window,
                          .sum = 2,
                          .tells = true};
}

static void
plans_replace_counts(const char *spec, const char *frozen)
{
    struct world s = pair(100, 300, 16), r = run(spec, s, 0);

    ok(r.seat[0].how.plans && r.seat[1].how.plans,
       "%s: the first window may be planned", spec);
    r = run(spec, s, 100);
    ok(r.n_planned == 100 && r.n_sized == 0 && r.n_rests == 0,
       "all are planned, and no release has a count");
    r = run(frozen, s, 20);
    ok(r.n_planned == 0 && r.seat[0].share == 8, "%s keeps them equal", frozen);
    s.tells = false;
    is_int(run(spec, s, 20).seat[0].how.batch, 12,
           "a program that tells of no passes gets counts");
}

/* Counts the rests and inexact releases of a long run and many short ones. */
static uint32_t
count_upsets(const char *spec, struct world s)
{
    uint32_t n = 0;

    for (s.seed = 0; s.seed < 8; s.seed++) {
        struct world r = run(spec, s, s.seed == 0 ? 300 : 25);

        n += r.n_rests + r.n_inexact + r.n_on_trial;
    }
    return n;
}

static void
chance_causes_no_rest(const char *spec, uint32_t n, uint32_t window)
{
    struct world s = pair(500, 500, window);

    for (uint32_t i = 0; i < n; i++)
        s.device[i] = s.device[0];
    s.lengths = 0.8;
    ok(count_upsets(spec, s) == 0,
       "%s: %u equal workers stay with %u mini-batches of any length", spec, n,
       window);
    s.lengths = 0;
    s.luck = 0.8;
    is_int(count_upsets(spec, s), 0, "and with random times");
    s.luck = 0;
    s.stalls = 0.1;
    is_int(count_upsets(spec, s), 0, "and with stalls");
}

static void
only_useless_workers_rest(const char *spec)
{
    struct world s = pair(100, 1000, 8), r = run(spec, s, 10);

    ok(!r.seat[1].is_member, "%s: a worker that delays each window rests",
       spec);
    s.lengths = 0.8;
    is_int(count_upsets(spec, s), 0, "but not if it helps with short ones");
    s = pair(3000, 100, 4);
    s.luck = 0.8;
    r = run(spec, s, 25);
    ok(!r.seat[0].is_member && r.lead == 1,
       "a useless lead hands over in spite of random times");
    s = pair(100, 100, 2);
    s.device[2].each = 400;
    s.lengths = 2;
    r = run(spec, s, 20);
    ok(count_members(&r) == 2 && !r.seat[2].is_member,
       "short stand-ins do not make a spare worker look fast");
    s = pair(100, 100, 8);
    s.luck = 0.8;
    s.sum = 2000;
    is_int(run(spec, s, 30).n_rests, 1, "a long exchange leaves one alone");
}

static struct world
three_machines(double near_ms, double far_ms)
{
    struct world s = pair(100, 100, 14);

    s.device[2].each = 300;
    for (uint32_t i = 0; i < 3; i++)
        s.device[i].machine = i + 1;
    s.cable[2] = near_ms;
    s.cable[3] = far_ms;
    s.lengths = 0.8;
    return s;
}

static void
a_hopeless_link_rests(const char *spec)
{
    struct world s = three_machines(10, 20000);

    s.luck = 0.5;
    s = run(spec, s, 15);
    ok(count_members(&s) == 2 && !s.seat[2].is_member,
       "%s: a worker behind a hopeless link rests", spec);
}

static void
cuts_come_and_go(const char *spec)
{
    struct world s = pair(1, 3, 8);

    s.total = 128;
    begin(&s, spec);
    play(&s, 10);
    s.window = 0;
    play(&s, 2);
    ok(s.seat[0].share == 96, "%s: cuts begin with the known speeds", spec);
    s.device[1].each = 1;
    play(&s, 30);
    is_int(s.seat[0].share, 64, "and then follow their own times");
    s.window = 8;
    play(&s, 10);
    ok(s.n_planned == 20 && s.seat[0].how.batch == 0 && s.n_rests == 0,
       "whole mini-batches are planned again");
    end(&s);
}

static void
local_steps_come_and_go(void)
{
    struct world s = three_machines(3000, 3000);
    const struct policy_host_release *how = &s.seat[0].how;

    begin(&s, "auto:fewest_bits=32,leave_out=0");
    while (how->steps == 1 && s.n_steps < 50)
        step(&s, s.window);
    ok(how->steps > 1 && !how->plans && how->batch == 6 &&
           s.seat[2].how.batch == 2,
       "local steps begin with counts for the known speeds");
    s.cable[2] = s.cable[3] = 1;
    while (s.n_steps < 100)
        step(&s, s.window * how->steps);
    ok(how->steps == 1 && how->plans && how->batch == 0,
       "a good link brings the planned windows back");
    end(&s);
}

int
main(void)
{
    static const char *const specs[] = {"balance", "auto"};

    plans_replace_counts("balance", "balance:freeze=1");
    plans_replace_counts("auto", "auto:freeze=1");
    for (size_t i = 0; i < sizeof specs / sizeof specs[0]; i++) {
        chance_causes_no_rest(specs[i], 2, 2);
        chance_causes_no_rest(specs[i], 4, 4);
        chance_causes_no_rest(specs[i], 4, 16);
        only_useless_workers_rest(specs[i]);
        a_hopeless_link_rests(specs[i]);
        cuts_come_and_go(specs[i]);
    }
    local_steps_come_and_go();
    return done();
}
