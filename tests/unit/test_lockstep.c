/* SPDX-License-Identifier: Apache-2.0 */
/* The shares and rests that balance and auto choose for a program, on made-up
 * devices in virtual time. */
#include "lockstep_rig.h"

/* How many times as fast the run has been as steps of this length. */
static double
get_speed(const struct world *s, double step_ms)
{
    return s->n_steps * step_ms * MS / (double)s->now_ns;
}

static int
count_sizes(const struct seat *w)
{
    int n = 0;

    for (int size = 0; size < MOST_SIZE; size++)
        n += w->n_seen[size] > 0;
    return n;
}

/* ---- shares -------------------------------------------------------------- */

static void
shares_fit_speeds_and_limits(void)
{
    struct world s = {
        .device = {{.each = 1}, {.each = 13}, {.each = 13}, {.each = 13}}};
    struct world r = run("balance", s, 30);

    ok(r.seat[0].share == 104 && r.seat[1].share == 8,
       "all workers finish together");
    ok(r.largest_growth <= 1.5, "a share grows by at most a half at a time");
    s.device[0].most = 38;
    r = run("balance", s, 30);
    ok(r.seat[0].share == 38 && r.seat[1].share == 30,
       "the others compute what a worker has no room for");
    s.flags = EBSP_SHARE_UNTIMED;
    is_int(run("balance", s, 30).seat[1].share, 32,
           "untimed steps change no share");
}

static void
shares_settle_at_once(void)
{
    struct world s = {
        .device = {{.each = 2}, {.each = 2}, {.each = 5}, {.each = 5}},
        .sum = 1,
        .noise = 0.01};
    struct world r = run("balance", s, 4);

    is_int(r.seat[0].share, 46, "one timed step is enough for a clear case");
    r = run("balance", s, 100);
    ok(get_speed(&r, 256) > 2.65 && r.n_rests == 0,
       "100 steps at speeds that add up to 2.8 gain %.2f", get_speed(&r, 256));
}

static void
sizes_are_few(void)
{
    struct world s = {.device = {{.each = 1}, {.each = 2.9}}};
    uint64_t first;

    is_int(run("balance", s, 30).seat[0].share, 96,
           "a multiple of 8 is taken where it costs little");
    is_int(run("balance:freeze=1", s, 30).seat[0].share, 64,
           "frozen shares stay equal");
    s.device[1].each = 2.6;
    begin(&s, "balance");
    play(&s, 30);
    first = s.seat[0].share;
    ok(first % 8 != 0, "and no multiple where it costs more");
    for (int k = 1; k <= 10; k++) {
        s.device[1].each = k % 2 ? 1 + 0.001 * k : 2.6 + 0.01 * k;
        play(&s, 30);
    }
    ok(s.seat[0].share == first && count_sizes(&s.seat[0]) == 2,
       "speeds that swing come back to the same sizes");
    end(&s);
    s = (struct world){.device = {{.each = 1}, {.each = 2.7}}, .noise = 0.5};
    s = run("balance", s, 1000);
    ok(count_sizes(&s.seat[0]) <= 5, "noise makes few sizes: %d",
       count_sizes(&s.seat[0]));
}

static void
a_new_size_has_to_pay(void)
{
    struct world s = {.device = {{.each = 1}, {.each = 3}}, .compiling = 10000};

    begin(&s, "balance");
    play(&s, 30);
    s.device[1].each = 1.8;
    play(&s, 100);
    is_int(s.seat[0].share, 96, "a small gain waits while compiling is slow");
    play(&s, 1000);
    ok(s.seat[0].share < 90, "until it would have paid for that");
    end(&s);
}

static void
a_pause_is_no_price_of_a_size(void)
{
    struct world s = {.device = {{.each = 1}, {.each = 3}}};

    begin(&s, "balance");
    while (s.seat[0].share != 96 && s.n_steps < 30)
        play(&s, 1);
    s.sum = 10000;
    play(&s, 1);
    s.sum = 0;
    s.device[1].each = 1.8;
    play(&s, 30);
    ok(s.seat[0].share < 90, "a pause of the coordinator delays no new size");
    end(&s);
}

/* Returns the first worker's share after five changes of speed.  The last one
 * makes the shares cost a tenth. */
static uint64_t
follow_five_changes(double compiling)
{
    static const double each[] = {3, 6, 12, 0.5, 0.68};
    struct world s = {.device = {{.each = 1}, {.each = 1}},
                      .compiling = compiling};

    begin(&s, "balance:leave_out=0");
    for (size_t i = 0; i < sizeof each / sizeof *each; i++) {
        s.device[1].each = each[i];
        play(&s, 1000);
    }
    end(&s);
    return s.seat[0].share;
}

static void
late_corrections(void)
{
    is_int(follow_five_changes(0), 52,
           "a steady loss is corrected after many splits, too");
    ok(follow_five_changes(1500) < 45, "but not if sizes are compiled");
}

/* The first worker is twice as fast, and for a while its steps vary by two
 * fifths.  Returns the smallest share that this leaves it. */
static uint64_t
get_unsteady_share(const char *spec)
{
    static const double each[] = {2.8, 2.8, 2.8, 2, 2, 2, 2};
    struct world s = {.device = {{.each = 2}, {.each = 4}}, .compiling = 1500};
    uint64_t least = UINT64_MAX;

    begin(&s, spec);
    play(&s, 30);
    for (size_t i = 0; i < sizeof each / sizeof *each; i++) {
        s.device[0].each = each[i];
        play(&s, 1);
        least = s.seat[0].share < least ? s.seat[0].share : least;
    }
    end(&s);
    return least;
}

/* Returns the least speed of many runs of 100 steps, as in get_speed. */
static double
get_worst_speed(const struct world *world, double step_ms)
{
    double worst = INFINITY;

    for (uint64_t seed = 0; seed < 50; seed++) {
        struct world s = *world;

        begin(&s, "balance");
        rng_init(&s.rng, seed);
        play(&s, 100);
        end(&s);
        worst = fmin(worst, get_speed(&s, step_ms * (1 + s.noise / 2)));
    }
    return worst;
}

static void
unsteady_times(void)
{
    const struct world s = {
        .device = {{.each = 2}, {.each = 4}}, .compiling = 90, .noise = 0.1};
    double worst = get_worst_speed(&s, 256);

    ok(get_unsteady_share("balance") > 70 && get_unsteady_share("auto") > 70,
       "a few unsteady steps do not bring equal shares back");
    ok(worst > 0.9 * 1.5,
       "the slow first step of a size is no fixed cost: the gain is %.2f of "
       "1.5",
       worst);
}

static void
whole_mini_batches(void)
{
    struct world s = {
        .device = {{.each = 25}, {.each = 62.5}}, .total = 4, .window = 14};

    begin(&s, "balance");
    play(&s, 4);
    is_int(s.seat[0].share, 10, "14 whole mini-batches are divided by speed");
    step(&s, 3);
    play(&s, 1);
    is_int(s.seat[0].share, 10, "a short last window changes nothing");
    play(&s, 100);
    is_int(s.n_rests, 0, "and nobody rests");
    end(&s);
    s = (struct world){.device = {{.each = 100}, {.each = 120}, {.each = 100}},
                       .total = 1,
                       .window = 2};
    s = run("balance", s, 11);
    ok(!s.seat[1].is_member && count_members(&s) == 2,
       "of more workers than mini-batches the slowest rests");
    s = (struct world){.device = {{.each = 25}, {.each = 25, .most = 3}},
                       .total = 4,
                       .window = 14};
    is_int(run("balance", s, 10).n_rests, 1,
           "a worker without room for a whole mini-batch rests");
    s = (struct world){
        .device = {{.each = 101}, {.each = 100}}, .total = 1, .window = 1};
    s = run("balance", s, 20);
    ok(s.n_rests == 1 && s.lead == 0, "a lead that is about as fast stays");
}

static void
windows_end_early(void)
{
    struct world s = {
        .device = {{.each = 50}, {.each = 50}}, .total = 16, .window = 4};
    uint32_t n_unequal = 0;

    begin(&s, "balance");
    for (int i = 0; i < 60; i++) {
        s.ends_early = i > 4 && i % 3 > 0;
        play(&s, 1);
        n_unequal += s.seat[0].share != 2;
    }
    end(&s);
    is_int(n_unequal, 0,
           "a worker that has only skipped passes does not seem fast");
}

static void
one_fast_window(void)
{
    struct world s = {
        .device = {{.each = 410}, {.each = 700}}, .total = 1, .window = 6};

    begin(&s, "balance");
    while (s.seat[0].how.batch != 4 && s.n_steps < 10)
        play(&s, 1);
    s.device[0].each = 300;
    play(&s, 1);
    s.device[0].each = 400;
    play(&s, 30);
    is_int(s.n_rests, 0, "one fast window sends nobody to rest");
    end(&s);
}

static void
short_epochs(void)
{
    struct world s = {
        .device = {{.each = 20}, {.each = 170}}, .total = 1, .window = 7};

    begin(&s, "balance");
    for (int epoch = 0; epoch < 5; epoch++) {
        play(&s, 4);
        step(&s, 2);
    }
    is_int(s.n_rests, 1, "short last windows do not put off a rest");
    end(&s);
}

/* The second worker saves 40 ms in a usual step, and costs 80 ms in the last
 * one of an epoch.  Returns how many times as fast the run is as the first
 * alone. */
static double
play_epochs(const char *spec, int n_usual)
{
    struct world s = {
        .device = {{.each = 40}, {.each = 120}}, .total = 1, .window = 4};

    begin(&s, spec);
    for (int epoch = 0; epoch < 100; epoch++) {
        play(&s, n_usual);
        step(&s, 1);
    }
    end(&s);
    return get_speed(&s, 40.0 * (4 * n_usual + 1) / (n_usual + 1));
}

static void
short_windows_count(void)
{
    ok(play_epochs("balance", 1) > 0.95 && play_epochs("auto", 1) > 0.95,
       "a worker rests that loses more in short windows than it saves");
    ok(play_epochs("balance", 6) > 1.15, "but not in longer epochs");
}

/* ---- rests --------------------------------------------------------------- */

static const struct device fast = {.each = 0.01, .fixed = 100},
                           slow = {.each = 0.01, .fixed = 280};

static void
a_useless_worker_rests(const char *policy)
{
    struct world r = run(policy, (struct world){.device = {fast, slow}}, 300);

    ok(get_speed(&r, 101.28) > 0.95 && r.lead == 0,
       "%s: a device that cannot help leaves %.3f of the speed", policy,
       get_speed(&r, 101.28));
    r = run(policy, (struct world){.device = {slow, fast}}, 300);
    ok(get_speed(&r, 101.28) > 0.95 && r.lead == 1,
       "and %.3f if it has to hand over the lead", get_speed(&r, 101.28));
    r = run(policy, (struct world){.device = {fast, slow}}, 5000);
    ok(get_speed(&r, 101.28) > 0.97 && r.n_rests > 2,
       "it is tried again now and then, which leaves %.3f",
       get_speed(&r, 101.28));
}

static void
some_workers_never_rest(void)
{
    struct world s = {.device = {slow, fast}};

    is_int(run("balance:leave_out=0", s, 100).n_rests, 0,
           "none rests with leave_out=0");
    is_int(run("balance:freeze=2", s, 100).n_rests, 0,
           "nor with frozen shares");
    s.keeps_lead = true;
    ok(run("balance", s, 100).seat[0].is_member,
       "nor a lead without successor");
    s = (struct world){.device = {fast, slow}, .flags = EBSP_SHARE_STAYS};
    is_int(run("balance", s, 100).n_rests, 0, "nor one that cannot leave");
    s.flags = 0;
    s.device[0].most = 100;
    is_int(run("balance", s, 100).n_rests, 0, "nor one whose memory is needed");
    s = (struct world){
        .device = {{.each = 0.01, .fixed = 1}, {.each = 0.01, .fixed = 1}},
        .sum = 1,
        .noise = 9};
    is_int(run("balance", s, 150).n_rests, 0,
           "short steps have to waste seconds");
    s = (struct world){
        .device = {{.each = 2}, {.each = 2}}, .sum = 5, .noise = 0.1};
    s = run("balance", s, 5000);
    ok(s.n_rests == 0 && count_sizes(&s.seat[0]) == 1,
       "equal workers keep equal shares");
}

/* The run ends up with worker 0 alone, after so many steps at most. */
static void
goes_on_alone(struct world s, int steps, const char *name)
{
    s = run("balance", s, steps);
    ok(count_members(&s) == 1 && s.lead == 0 && s.n_rests == 1, "%s", name);
}

/* Alone, a step is certain to be 4 % shorter, and really is a quarter shorter.
 */
static void
a_certain_saving_puts_off_no_trial(void)
{
    const struct world s = {
        .device = {{.each = 2.3, .copying = 80}, {.each = 6.2, .copying = 250}},
        .sum = 50,
        .noise = 0.05};
    double worst = get_worst_speed(&s, 128 * 2.3);

    ok(worst > 0.85,
       "noise does not put off a rest: the speed is %.2f of that alone", worst);
}

static void
hidden_costs_are_found(void)
{
    goes_on_alone((struct world){.device = {{.each = 2.3, .copying = 80},
                                            {.each = 6.2, .copying = 250}},
                                 .sum = 50},
                  25, "copies of gradients cost more than a worker gives");
    goes_on_alone(
        (struct world){.device = {{.each = 100}, {.each = 270}}, .total = 2},
        15, "one of two samples takes too long");
    goes_on_alone((struct world){.device = {{.each = 1, .loading = 0.8},
                                            {.each = 2.7, .loading = 0.8}}},
                  70, "loading no longer goes on during the pass");
    goes_on_alone(
        (struct world){.device = {{.each = 100}, {.each = 250}}, .total = 1},
        15, "nothing can be divided");
    goes_on_alone((struct world){.device = {{.each = 0.5, .fixed = 40},
                                            {.each = 1, .fixed = 108}}},
                  100, "a loss of 5 %");
    goes_on_alone((struct world){.device = {fast, fast}, .sum = 20}, 300,
                  "equal workers whose time does not depend on the size");
}

/* Returns how many of 20 runs with different noise end with one worker. */
static int
count_lone_ends(struct device card, double noise)
{
    int n = 0;

    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world s = {.device = {card, card}, .noise = noise};

        begin(&s, "balance");
        rng_init(&s.rng, seed);
        play(&s, 800);
        end(&s);
        n += count_members(&s) == 1;
    }
    return n;
}

/* Two equal cards wait for their launches, and their copies pass for computing.
 */
static void
a_probe_finds_a_fixed_time(void)
{
    const struct device card = {.each = 0.001, .fixed = 25, .copying = 4};
    struct world s = {.device = {card, card}, .noise = 0.1};

    goes_on_alone(s, 600, "one of two equal cards is faster alone");
    is_int(run("auto", s, 600).n_rests, 1, "also under auto");
    is_int(run("balance:steps=2", s, 600).n_rests, 1, "and with local steps");
    is_int(count_lone_ends(card, 0.4), 20,
           "under much noise either of them goes on alone");
    is_int(count_lone_ends(
               (struct device){.each = 0.1, .fixed = 15, .copying = 11}, 0.2),
           20, "also if the copies take a third of a step");
}

static bool
is_probed(const char *spec, struct world s)
{
    s = run(spec, s, 1000);
    return count_sizes(&s.seat[0]) > 1;
}

static void
probes_cost_little(void)
{
    struct world s = {.device = {{.each = 1}, {.each = 1}, {.each = 1}},
                      .total = 90};
    struct world r = run("balance", s, 4000);

    ok(r.seat[0].n_seen[45] == 10 && count_sizes(&r.seat[0]) == 2,
       "4000 steps have two probes of the same size");
    ok(r.seat[0].share == 30 && r.seat[2].share == 30 && r.n_rests == 0,
       "after which useful workers have their shares again");
    is_int(r.n_on_trial, 10, "their releases tell of a trial");
    ok(!is_probed("balance:leave_out=0", s) &&
           !is_probed("balance:freeze=900", s),
       "leave_out=0 and freeze prevent them");
    s.compiling = 2000;
    ok(!is_probed("balance", s), "compiling puts them off");
    s.compiling = 0;
    s.flags = EBSP_SHARE_STAYS;
    ok(!is_probed("balance", s), "workers that cannot rest have none");
    s.flags = EBSP_SHARE_TRIAL;
    ok(!is_probed("balance", s), "nor has a program during its own trial");
    s.flags = 0;
    s.device[0].most = 32;
    ok(!is_probed("balance", s), "nor has one without room");
    s = (struct world){.device = {{.each = 0.5}, {.each = 0.5}}};
    begin(&s, "balance");
    for (int k = 0; k < 1000; k++) {
        s.device[0].fixed = k % 50 == 20 ? 3000 : 0;
        play(&s, 1);
    }
    end(&s);
    is_int(s.n_rests, 0, "the time in which the lead saves earns no trial");
}

/* Returns the seconds until one worker is left, or 1000. */
static double
time_sharing(const char *spec, struct world s)
{
    begin(&s, spec);
    while (count_members(&s) > 1 && s.n_steps < 400)
        play(&s, 1);
    end(&s);
    return count_members(&s) > 1 ? 1000 : (double)s.now_ns / 1e3 / MS;
}

static void
a_solo_shows_the_time_alone(const char *spec)
{
    const struct device card = {.each = 0.001, .fixed = 48};
    struct world s = {.device = {{.each = 1}, {.each = 2.5}},
                      .splitting = 100,
                      .sum = 60,
                      .noise = 0.05};
    double seconds = time_sharing(spec, s);

    ok(seconds < 3, "%s: split calls that lose end after %.1f s", spec,
       seconds);
    seconds = time_sharing(spec, (struct world){.device = {card, card},
                                                .splitting = 12,
                                                .sum = 10,
                                                .noise = 0.05});
    ok(seconds < 3, "and after %.1f s if launches are the limit", seconds);
    seconds = time_sharing(spec, (struct world){.device = {card, card},
                                                .splitting = 12,
                                                .sum = 10,
                                                .noise = 0.25});
    ok(seconds < 3, "and after %.1f s on a busy machine", seconds);
    s.splitting = 10;
    s.sum = 8;
    s = run(spec, s, 400);
    ok(s.n_rests == 0 && s.seat[0].n_seen[128] == 2,
       "where they gain, one solo is all that it costs to know that");
}

/* Returns how many solos are ordered in 20 further steps. */
static unsigned
count_asked_solos(const char *spec, struct world s)
{
    unsigned n = 0;

    begin(&s, spec);
    play(&s, 12);
    s.flags = EBSP_SHARE_WANTS_SOLOS;
    for (int i = 0; i < 20; i++) {
        play(&s, 1);
        n += s.seat[1].how.rest;
    }
    end(&s);
    return s.n_rests == 0 ? n : 1000;
}

static void
a_trial_gets_solos(const char *spec)
{
    struct world s = {.device = {{.each = 1}, {.each = 1}}};

    ok(count_asked_solos(spec, s) == 10, "%s: a trial gets solos", spec);
    s.window = 4;
    s.tells = true;
    is_int(count_asked_solos(spec, s), 10, "also in planned windows");
    s = (struct world){.device = {{.each = 1, .most = 100}, {.each = 1}}};
    is_int(count_asked_solos(spec, s), 0, "but none if the lead lacks room");
    s.device[0] = (struct device){.each = 2};
    is_int(count_asked_solos(spec, s), 0, "nor if it is slow");
}

/* Small changes of the shares may reveal the fixed time of one worker only. */
static void
the_slower_worker_never_takes_over(void)
{
    int n_right = 0;

    for (int k = 0; k < 20; k++) {
        struct world s = {.device = {fast, {.each = 0.01, .fixed = 120 + k}},
                          .noise = 0.01 * k};

        s = run("balance", s, 150);
        n_right += s.lead == 0 && count_members(&s) == 1;
    }
    is_int(n_right, 20, "of two fixed times the shorter one goes on alone");
}

static void
a_trial_may_fail(void)
{
    struct world s = {
        .device = {{.each = 1, .fixed = 100}, {.each = 2.7, .fixed = 100}},
        .sum = 2};
    struct world r = run("balance", s, 1000);

    ok(r.n_rests == 1 && count_members(&r) == 2,
       "a worker that turns out to be of use is called back, and stays");
    ok(get_speed(&r, 228) > 1.14, "which leaves a gain of %.3f out of 1.16",
       get_speed(&r, 228));
    s = (struct world){
        .device = {{.each = 2, .copying = 8}, {.each = 5.4, .copying = 20}},
        .sum = 10};
    is_int(run("balance", s, 1000).n_rests, 0, "a clear gain needs no trial");
}

/* Worker 0 takes 3 ms for a step alone, and 3.5 ms together with the other.
 * After so many steps alone, the next n_slow take 4 ms.  Returns whether the
 * other is called back for that. */
static bool
is_recalled(const char *spec, int n_alone, int n_slow)
{
    struct world s = {.device = {{.each = 0.001, .fixed = 2.9},
                                 {.each = 0.001, .fixed = 3.4}}};
    bool is_back;

    begin(&s, spec);
    while (s.n_rests == 0 && s.n_steps < 100000)
        play(&s, 1);
    play(&s, n_alone);
    s.device[0].fixed += 1;
    play(&s, n_slow);
    is_back = count_members(&s) == 2;
    end(&s);
    return is_back;
}

static void
a_rest_outlasts_slow_steps(void)
{
    ok(!is_recalled("balance", 0, 20), "the first steps alone may be slow");
    ok(is_recalled("balance", 0, 700), "but not for a loss of 0.3 s");
    ok(!is_recalled("balance", 3000, 2000), "saved time makes up for a loss");
    ok(is_recalled("balance", 3000, 4000), "until it is used up");
    ok(!is_recalled("auto", 0, 20), "auto has the same patience");
}

static void
only_the_useless_rest(void)
{
    struct world s = {
        .device = {
            {.each = 2}, {.each = 2}, {.each = 2}, {.each = 2, .fixed = 400}}};

    begin(&s, "balance");
    play(&s, 20);
    ok(count_members(&s) == 3 && !s.seat[3].is_member,
       "three workers go on without a fourth");
    s.device[3].fixed = 0;
    play(&s, 4000);
    ok(count_members(&s) == 4 && s.seat[3].share == 32,
       "which takes its share again when it has recovered");
    end(&s);
}

/* A program has a useless worker.  It tells of a trial in its first n_trial
 * steps, and cuts after n_whole.  Returns the steps up to the rest. */
static uint32_t
count_steps_to_rest(const char *spec, uint32_t n_trial, uint32_t n_whole)
{
    struct world s = {.device = {{.each = 10}, {.each = 400}}, .total = 4};

    begin(&s, spec);
    while (!s.seat[1].how.rest && s.n_steps < 100) {
        s.flags = s.n_steps < n_trial ? EBSP_SHARE_TRIAL : 0;
        step(&s, s.n_steps < n_whole ? 2 : 0);
    }
    end(&s);
    return s.n_steps;
}

static void
rests_wait_for_the_program(const char *spec)
{
    is_int(count_steps_to_rest(spec, 60, 30), 61,
           "a rest waits just as long as the program's trial takes");
    ok(count_steps_to_rest(spec, 0, 100) < 8, "and not without a trial");
}

static void
a_known_time_alone_counts(void)
{
    struct world s = {.device = {{.each = 0.3, .copying = 40}}, .sum = 20};

    begin(&s, "balance");
    play(&s, 6);
    s.device[s.n++] = (struct device){.each = 0.3, .copying = 33};
    play(&s, 20);
    ok(s.n_rests == 1 && s.seat[0].is_member,
       "a newcomer soon rests, also if its share takes a little less time");
    end(&s);
}

int
main(void)
{
    shares_fit_speeds_and_limits();
    shares_settle_at_once();
    sizes_are_few();
    a_new_size_has_to_pay();
    a_pause_is_no_price_of_a_size();
    late_corrections();
    unsteady_times();
    whole_mini_batches();
    windows_end_early();
    one_fast_window();
    short_epochs();
    short_windows_count();
    a_useless_worker_rests("balance");
    a_useless_worker_rests("auto");
    some_workers_never_rest();
    hidden_costs_are_found();
    a_probe_finds_a_fixed_time();
    probes_cost_little();
    a_solo_shows_the_time_alone("balance");
    a_solo_shows_the_time_alone("auto");
    a_trial_gets_solos("balance");
    a_trial_gets_solos("auto");
    a_certain_saving_puts_off_no_trial();
    the_slower_worker_never_takes_over();
    a_trial_may_fail();
    a_rest_outlasts_slow_steps();
    only_the_useless_rest();
    rests_wait_for_the_program("balance");
    rests_wait_for_the_program("auto");
    a_known_time_alone_counts();
    return done();
}
