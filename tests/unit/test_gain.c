/* SPDX-License-Identifier: Apache-2.0 */
/* The estimate of a run's gain, on made-up machines whose truth is known. */
#include "base/clock.h"
#include "base/err.h"
#include "base/rng.h"
#include "core/job/job.h"
#include "live/coordinator/gain/meter.h"
#include "live/worker/agent/call_times.h"
#include "tap.h"

#include <ebsp/client.h>

#include <math.h>

#define RESTS (-1)

struct machine {
    double pass_s, sample_s, step_s;
    double extra_s, away_s; /* in the next step only */
};

struct run {
    struct machine machine[2];
    struct gain_step step; /* without seconds and samples */
    double exchange_s, jitter;
    bool times_all; /* also the first steps of a size */
    struct rng rng;
    struct gain_meter meter;
    double seconds;
};

static double
time_of(const struct run *r, const struct machine *m, double samples)
{
    double total = (double)r->step.total, passes = r->step.batches;

    if (r->step.is_whole)
        passes = fmax(samples / total, 1);
    samples = fmax(samples, r->step.is_whole ? total : passes);
    return m->step_s + passes * m->pass_s + samples * m->sample_s;
}

/* Makes n steps in which the workers have so many samples.  The first two are
 * not timed. */
static void
make_steps(struct run *r, int n, int first, int second)
{
    const int samples[] = {first, second};

    for (int i = 0; i < n; i++) {
        struct gain_part part[2] = {{0}};
        struct gain_step step = r->step;
        double longest = 0;

        for (uint32_t k = 0; k < 2; k++) {
            struct machine *m = &r->machine[k];
            double noise = 1 + r->jitter * (2 * rng_unit(&r->rng) - 1);

            if (samples[k] == RESTS)
                continue;
            part[k] = (struct gain_part){
                .rank = k,
                .samples = (uint64_t)samples[k],
                .is_timed = i >= 2 || r->times_all,
                .train_s = time_of(r, m, samples[k]) * noise + m->extra_s,
                .away_s = m->away_s,
                .slowness = 1};
            m->extra_s = m->away_s = 0;
            longest = fmax(longest, part[k].train_s + part[k].away_s);
            step.samples += part[k].samples;
        }
        step.seconds = longest + r->exchange_s;
        r->seconds += step.seconds;
        gain_meter_begin(&r->meter, &step);
        for (uint32_t k = 0; k < 2; k++) {
            part[k].present_s = step.seconds;
            part[k].wait_s = longest - part[k].train_s - part[k].away_s;
            if (samples[k] != RESTS && gain_meter_add(&r->meter, &part[k]) != 0)
                abort();
        }
        gain_meter_end(&r->meter);
    }
}

/* Ends the run, which worker `rank` would have made in alone_s. */
static struct gain
expect(struct run *r, uint32_t rank, double alone_s, double tolerance,
       const char *what)
{
    struct gain g = gain_meter_estimate(&r->meter);
    double truth = alone_s / r->seconds;

    ok(g.rank == rank && !g.is_bound && fabs(g.times / truth - 1) <= tolerance,
       "%s: %.3f of worker %u for %.3f", what, g.times, g.rank, truth);
    gain_meter_release(&r->meter);
    return g;
}

static struct run
cut(double pass_s, double sample_s)
{
    return (struct run){
        .machine = {{.pass_s = 2.5 * pass_s, .sample_s = 2.5 * sample_s},
                    {.pass_s = pass_s, .sample_s = sample_s}},
        .step = {.batches = 1, .total = 128}};
}

static struct run
accumulating(uint64_t total, bool is_whole)
{
    return (struct run){
        .machine = {{.pass_s = 0.1}, {.pass_s = 0.25}},
        .step = {.batches = 14, .total = total, .is_whole = is_whole}};
}

static void
test_cut(void)
{
    struct run r = cut(0, 0.001);
    struct gain g;

    make_steps(&r, 5, 64, 64);
    make_steps(&r, 45, 37, 91);
    expect(&r, 1, 50 * 0.128, 1e-6, "time in proportion to the samples");

    r = cut(0.1, 0.001);
    make_steps(&r, 5, 64, 64);
    make_steps(&r, 45, 37, 91);
    g = expect(&r, 1, 50 * 0.228, 1e-6, "a large fixed cost");
    ok(g.times < 1 && fabs(g.lost[GAIN_REPEATED] - 0.36) < 0.01,
       "which the slow worker repeats");

    r = cut(0.05, 0.001);
    r.jitter = 0.05;
    rng_init(&r.rng, 1);
    make_steps(&r, 5, 64, 64);
    make_steps(&r, 45, 37, 91);
    expect(&r, 1, 50 * 0.178, 0.1, "times that vary by 5 percent");

    r = cut(0.05, 0.001);
    make_steps(&r, 5, 64, 64);
    make_steps(&r, 45, 37, 91);
    r.machine[1].pass_s *= 2;
    r.machine[1].sample_s *= 2;
    make_steps(&r, 50, 37, 91);
    expect(&r, 1, 150 * 0.178, 0.02, "the fastest becomes slower");

    r = cut(0.05, 0.001);
    make_steps(&r, 50, 64, 64);
    g = gain_meter_estimate(&r.meter);
    ok(g.is_bound && g.times > 50 * 0.178 / r.seconds,
       "one size gives only a bound");
    make_steps(&r, 950, RESTS, 128);
    expect(&r, 1, 1000 * 0.178, 1e-6, "while a worker rests");

    r = cut(0, 0.001);
    r.jitter = 0.15;
    rng_init(&r.rng, 1);
    r.machine[1].sample_s *= 1.5;
    make_steps(&r, 3, 64, 64);
    r.machine[1].sample_s /= 1.5;
    make_steps(&r, 97, 37, 91);
    g = gain_meter_estimate(&r.meter);
    ok(g.is_bound && g.times >= 0.98 * 100 * 0.128 / r.seconds,
       "slow first steps leave the bound true");
    gain_meter_release(&r.meter);
}

static void
make_solos(struct run *r, int n)
{
    double seconds = r->seconds;

    r->step.is_solo = true;
    make_steps(r, n, 128, 0);
    r->step.is_solo = false;
    r->seconds = seconds;
}

/* The launches are the limit, so only the machine's load changes the times.
 */
static void
test_false_slopes(void)
{
    const double loads[] = {0.11, 0.08, 0.085, 0.08};
    struct run r = cut(0, 0.001);

    make_steps(&r, 10, 64, 64);
    make_steps(&r, 10, 32, 96);
    ok(!gain_meter_estimate(&r.meter).is_bound, "two sizes give an estimate");
    r.machine[1].sample_s /= 2;
    make_steps(&r, 1, 0, 128);
    ok(gain_meter_estimate(&r.meter).is_bound, "one faster solo refutes it");
    gain_meter_release(&r.meter);

    r = cut(0, 0.01);
    r.machine[0].sample_s = 0;
    for (int i = 0; i < 12; i++) {
        r.machine[0].pass_s = loads[i % 4];
        make_steps(&r, 20, i % 2 ? 48 : 64, i % 2 ? 80 : 64);
    }
    ok(gain_meter_estimate(&r.meter).is_bound, "so do sizes that disagree");
    gain_meter_release(&r.meter);
}

static void
test_solos(void)
{
    struct run r = cut(0.04, 0.001);

    r.machine[0] = r.machine[1];
    make_steps(&r, 10, 64, 64);
    make_solos(&r, 6);
    expect(&r, 0, 10 * 0.168, 1e-6, "solos show the time alone, and cost none");

    r = cut(0, 0.001);
    r.machine[0].sample_s = 0.00102;
    make_steps(&r, 10, 64, 64);
    make_solos(&r, 6);
    expect(&r, 0, 10 * 128 * 0.00102, 1e-6,
           "they go before a bound that is slightly lower");

    r = cut(0.01, 0.001);
    for (int epoch = 0; epoch < 10; epoch++) {
        r.times_all = false;
        make_steps(&r, 5, 64, 64);
        make_steps(&r, 20, 37, 91);
        r.times_all = true;
        make_steps(&r, 1, 0, 1);
    }
    expect(&r, 1, 10 * (25 * 0.138 + 0.011), 0.05,
           "a last mini-batch of one sample is no step alone");
}

static void
test_changes_that_mislead(void)
{
    struct run r = cut(0, 0.001);
    struct gain g;

    r.machine[1].step_s = 0.15;
    make_steps(&r, 30, 64, 64);
    r.machine[1].step_s = 0;
    make_steps(&r, 20, RESTS, 128);
    expect(&r, 1, 50 * 0.128, 0.03, "work that only shared steps have");

    r = cut(0, 0.0015);
    make_steps(&r, 3, 64, 64);
    r.machine[1].sample_s = 0.001;
    make_steps(&r, 97, 48, 80);
    g = gain_meter_estimate(&r.meter);
    ok(g.is_bound && g.times > 100 * 0.128 / r.seconds,
       "a machine that gets faster as its share grows shows no fixed cost");
    gain_meter_release(&r.meter);

    r = cut(0.02, 0);
    r.machine[0].pass_s = 0.0201;
    make_steps(&r, 50, 64, 64);
    make_steps(&r, 50, 96, 32);
    make_steps(&r, 800, 128, RESTS);
    g = gain_meter_estimate(&r.meter);
    ok(fabs(g.lost[GAIN_REPEATED] - 0.1) < 0.01,
       "a worker that is alone repeats no fixed cost");
    gain_meter_release(&r.meter);
}

static void
test_accumulation(void)
{
    struct run r = accumulating(1, false);
    struct gain g;

    make_steps(&r, 10, 14, 0);
    g = expect(&r, 0, 14, 1e-6, "mini-batches of 1 cannot be cut");
    ok(fabs(g.lost[GAIN_WAITING] - 0.3) < 1e-6 &&
           fabs(g.lost[GAIN_UNUSED] - 0.5) < 1e-6,
       "one worker waits, and the passes of the other do not count");

    r = accumulating(1, false);
    make_steps(&r, 10, 0, 14);
    expect(&r, 1, 35, 1e-6, "a worker without a sample is no standard");

    r = accumulating(4, true);
    r.exchange_s = 0.25;
    make_steps(&r, 10, 40, 16);
    g = expect(&r, 0, 14, 1e-6, "whole mini-batches");
    ok(fabs(g.lost[GAIN_EXCHANGE] - 0.2) < 1e-6, "the rest is the exchange");

    r = accumulating(4, true);
    r.machine[0].step_s = 0.5;
    make_steps(&r, 5, 28, 28);
    make_steps(&r, 15, 40, 16);
    expect(&r, 0, 20 * 1.9, 1e-6, "and a slow optimizer");

    r = accumulating(4, true);
    r.machine[0].step_s = 1;
    r.jitter = 0.02;
    rng_init(&r.rng, 1);
    make_steps(&r, 5, 28, 28);
    make_steps(&r, 15, 40, 16);
    expect(&r, 0, 20 * 2.4, 0.03, "which shows through a little noise");

    r = accumulating(4, true);
    make_steps(&r, 8, 40, 16);
    r.step.is_whole = false;
    make_steps(&r, 92, 28, 28);
    expect(&r, 0, 140, 0.01, "whole ones show what cut ones cost");
}

/* Its first steps compare gradients, so four passes take as long as five. */
static void
test_single_slow_step(void)
{
    struct run r = {.machine = {{.pass_s = 0.13}, {.pass_s = 0.325}},
                    .step = {.batches = 7, .total = 1, .is_whole = true},
                    .times_all = true};

    r.machine[0].extra_s = 0.13;
    make_steps(&r, 1, 4, 3);
    make_steps(&r, 30, 5, 2);
    expect(&r, 0, 31 * 7 * 0.13, 0.05, "one slow step shows no fixed cost");
}

/* One timed step with three mini-batches is all that tells the fixed cost. */
static void
test_short_noisy_runs(void)
{
    int n_wrong = 0;

    for (uint64_t seed = 0; seed < 500; seed++) {
        struct run r = accumulating(1, true);
        double times;

        r.step.batches = 6;
        r.jitter = 0.08;
        rng_init(&r.rng, seed);
        make_steps(&r, 3, 3, 3);
        make_steps(&r, 9, 4, 2);
        times = gain_meter_estimate(&r.meter).times;
        n_wrong += fabs(times * r.seconds / (12 * 0.6) - 1) > 0.1;
        gain_meter_release(&r.meter);
    }
    ok(n_wrong <= 5, "noise is no slow optimizer: %d of 500 are a tenth off",
       n_wrong);
}

/* Steps that are slow by chance before a change of the shares look like a fixed
 * cost, which makes their worker seem the fastest. */
static void
test_alike_workers(void)
{
    struct run r = cut(0, 0.001);

    r.machine[0].sample_s = 0.001;
    r.machine[0].step_s = 0.003;
    make_steps(&r, 3, 32, 32);
    r.machine[0].step_s = 0;
    make_steps(&r, 97, 64, 64);
    expect(&r, 0, (3 * 64 + 97 * 128) * 0.001, 0.03, "two that are alike");

    r = cut(0, 0.001);
    r.machine[0].sample_s = 0.0011;
    make_steps(&r, 3, 32, 32);
    make_steps(&r, 97, 64, 64);
    expect(&r, 1, (3 * 64 + 97 * 128) * 0.001, 1e-6, "one is a tenth slower");
}

static void
test_other_work(void)
{
    static const struct {
        double away_s[2];
        const char *what;
    } evaluations[] = {{{7, 0}, "the fastest evaluates"},
                       {{0, 17.5}, "the slowest evaluates"},
                       {{7, 30}, "both evaluate all"}};
    struct run r;

    for (size_t i = 0; i < sizeof evaluations / sizeof *evaluations; i++) {
        r = accumulating(1, true);
        make_steps(&r, 9, 10, 4);
        r.machine[0].away_s = evaluations[i].away_s[0];
        r.machine[1].away_s = evaluations[i].away_s[1];
        make_steps(&r, 1, 10, 4);
        expect(&r, 0, 14 + 7, 1e-6, evaluations[i].what);
    }

    r = cut(0, 0.001);
    r.machine[1].extra_s = 30;
    make_steps(&r, 5, 64, 64);
    r.machine[1].extra_s = 20;
    make_steps(&r, 45, 37, 91);
    expect(&r, 1, 30 + 50 * 0.128, 1e-6, "alone it compiles for one size only");

    r = cut(0, 0.001);
    r.machine[1].extra_s = 30;
    make_steps(&r, 5, 64, 64);
    r.machine[1].extra_s = 0;
    make_steps(&r, 5, 37, 91);
    gain_meter_restart(&r.meter);
    r.seconds = 0;
    make_steps(&r, 45, 37, 91);
    expect(&r, 1, 45 * 0.128, 1e-6, "a restart leaves out the earlier steps");

    r = accumulating(1, true);
    make_steps(&r, 10, 10, 4);
    gain_meter_undo(&r.meter, 70);
    ok(fabs(expect(&r, 0, 7, 1e-6, "half is undone").lost[GAIN_UNUSED] - 0.5) <
           1e-6,
       "and did not count");

    r = cut(0, 0.001);
    make_steps(&r, 2, 64, 64);
    ok(gain_meter_estimate(&r.meter).times == 0,
       "nothing without a timed step");
    gain_meter_release(&r.meter);
}

static void
test_words(void)
{
    struct gain g = {.times = 1.314, .rank = 2, .lost = {0.1, 0.02, 0, 0.3}};
    struct json_doc doc = {.root = gain_to_json(&g)};
    struct jcur root = jcur_root(&doc);
    struct gain_text t;

    ok(gain_read(&g, &root, NULL) == 0, "the object is read back");
    json_decref(doc.root);
    t = gain_describe(&g);
    is_str(t.line[0], "1.31 times as fast as worker 2 alone (estimated)",
           "the gain");
    is_str(t.line[1],
           "of the workers' time: waiting 10%, all-reduce 2%, evaluation 0%, "
           "passes that did not count 30%, repeated fixed costs 0%",
           "the rest");
    g.is_bound = true;
    is_str(gain_describe(&g).line[0],
           "too little is known of worker 2 alone to estimate the gain",
           "a bound is not shown");
    g.times = 0.7;
    is_str(gain_describe(&g).line[0],
           "hardly faster than worker 2 alone, or slower",
           "but a low one is an answer");
    is_int(gain_describe(&(struct gain){0}).n, 0, "no words without a gain");
}

/* In paces, for a step of two workers with 14 mini-batches of 4. */
static double
emulate(double fixed, uint32_t flags, uint64_t samples)
{
    struct msg_collect m = {
        .flags = flags, .batches = 14, .total = 4, .samples = samples};
    struct job j = {.workers = 2, .emulation.fixed = fixed > 0 ? fixed : 0.1};
    double size;

    if (fixed > 0)
        j.doc.root = json_pack("{s:{s:f}}", "emulate", "fixed", fixed);
    size = call_times_get_size(&m, &j);
    json_decref(j.doc.root);
    return round(100 * size * m.batches) / 100;
}

/* Gives each mini-batch to the worker that would finish it first.  The first
 * four are `longer` times as long as the others, and `luck` is the spread of
 * lognormal times.  Returns the time of worker 0 alone. */
static double
make_planned_step(struct run *r, double longer, double luck)
{
    struct gain_part part[2] = {{.rank = 0}, {.rank = 1}};
    struct gain_step step = r->step;
    const struct machine *m = r->machine;
    double alone_s = m->extra_s;

    for (uint32_t i = 0; i < step.batches; i++) {
        double work = i < 4 ? longer : 1;
        double real = work * exp(luck * rng_normal(&r->rng));
        int k = part[1].train_s + work * m[1].pass_s <
                part[0].train_s + work * m[0].pass_s;

        part[k].samples += step.total;
        part[k].work += work;
        part[k].train_s += real * m[k].pass_s;
        step.samples += step.total;
        step.work += work;
        alone_s += real * m[0].pass_s;
    }
    part[0].train_s += m->extra_s;
    step.seconds = fmax(part[0].train_s, part[1].train_s);
    r->seconds += step.seconds;
    gain_meter_begin(&r->meter, &step);
    for (uint32_t k = 0; k < 2; k++) {
        part[k].is_timed = true;
        part[k].present_s = step.seconds;
        if (gain_meter_add(&r->meter, &part[k]) != 0)
            abort();
    }
    gain_meter_end(&r->meter);
    return alone_s;
}

static void
test_planned(double longer, double luck, double pause_s, const char *what)
{
    struct run r = accumulating(4, true);
    double alone_s = 0;

    rng_init(&r.rng, 1);
    for (int i = 0; i < 200; i++) {
        r.machine[0].extra_s = i == 100 ? pause_s : 0;
        alone_s += make_planned_step(&r, longer, luck);
    }
    expect(&r, 0, alone_s, luck > 0 ? 0.03 : 1e-6, what);
}

static void
test_emulation(void)
{
    ok(emulate(0, 0, 42) == 21, "the pace is in proportion by default");
    ok(emulate(0, 0, 0) == 7, "a worker without samples computes one in each");
    ok(emulate(1, 0, 0) == 14, "each cut mini-batch has the fixed cost");
    ok(emulate(0.5, 0, 42) == 17.5, "and the rest is in proportion");
    ok(emulate(1, EBSP_COLLECT_WHOLE, 16) == 4, "only own whole ones have it");
    ok(emulate(1, EBSP_COLLECT_WHOLE, 0) == 1, "a worker without any has one");
}

/* A worker that is twice as slow has loaded for 10 s and computed for 30 s,
 * of which it has made up for 20 s in earlier calls. */
static void
test_calls_in_pass(void)
{
    const int64_t s = NS_PER_S, now_ns = clock_now_ns();
    struct call_times t = {.called_ns = now_ns,
                           .busy_ns = 40 * s,
                           .lead_ns = 20 * s,
                           .in_pass_ns = 5 * s};
    struct msg_collect m = {.batches = 1,
                            .times.data_ns = 10 * s,
                            .exchange_ns = 8 * s,
                            .slowness = 2000};
    struct job j = {.workers = 2};
    struct emulator_order o = call_times_begin_in_pass(&t, &m, &j);
    struct work_times total = {0};

    ok(o.computed_ns + o.compute_ns == now_ns + 10 * s,
       "a call within a pass is held for what is still owed");
    t.called_ns -= 10 * s;
    call_times_send_in_pass(&t);
    t.called_ns = t.sent_ns;
    o = call_times_begin_step(&t, &m, &j);
    ok(o.computed_ns + o.compute_ns <= t.called_ns,
       "the step then owes nothing");
    call_times_send_step(&t, &o, &m, &total);
    ok(m.times.wait_ns == 6 * s &&
           m.times.compute_ns == t.sent_ns - now_ns + 54 * s,
       "the work for such calls does not count as computing");
}

/* Returns the seconds of computing that a policy hears of, for a step of 40 s
 * of which 8 s were work for the all-reduce. */
static int64_t
time_step(uint64_t samples)
{
    struct call_times t = {.called_ns = clock_now_ns(),
                           .busy_ns = 40 * NS_PER_S};
    struct msg_collect m = {.batches = 1,
                            .samples = samples,
                            .total = 64,
                            .exchange_ns = 8 * NS_PER_S};
    struct emulator_order o =
        call_times_begin_step(&t, &m, &(struct job){.workers = 2});

    call_times_send_step(&t, &o, &m, &(struct work_times){0});
    return (m.times.compute_ns - (t.sent_ns - o.computed_ns)) / NS_PER_S;
}

static void
test_time_of_solo(void)
{
    ok(time_step(64) == 32, "a solo shows the time without the all-reduce");
    ok(time_step(48) == 40, "a share does not");
}

static void
test_unseen_cost(void)
{
    for (int is_short = 0; is_short < 2; is_short++) {
        struct run r = cut(0, is_short ? 1e-4 : 1e-3);

        r.step.unseen_s = 3e-3;
        make_steps(&r, 20, RESTS, 128);
        ok(gain_meter_estimate(&r.meter).is_bound == is_short,
           "with passes of %d ms the estimate is %s bound", is_short ? 13 : 128,
           is_short ? "a" : "no");
        gain_meter_release(&r.meter);
    }
}

int
main(void)
{
    test_cut();
    test_solos();
    test_false_slopes();
    test_changes_that_mislead();
    test_accumulation();
    test_planned(30, 0, 0, "the fast worker gets the long mini-batches");
    test_planned(1, 0.8, 0, "a free worker takes over");
    test_planned(1, 0, 60, "a pause in a planned window counts once");
    test_single_slow_step();
    test_short_noisy_runs();
    test_alike_workers();
    test_other_work();
    test_words();
    test_emulation();
    test_calls_in_pass();
    test_time_of_solo();
    test_unseen_cost();
    return done();
}
