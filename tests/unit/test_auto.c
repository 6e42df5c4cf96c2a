/* SPDX-License-Identifier: Apache-2.0 */
/* The policy auto on four made-up machines, of which the first has no link and
 * the others share one.  The times are exact, so each run is always the same.
 */
#include "base/err.h"
#include "base/log.h"
#include "core/policy/host.h"
#include "core/policy/lib.h"
#include "plugins.h"
#include "tap.h"

#include <ebsp/policy.h>

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define N      4
#define BATCH  8 /* of one worker */
#define VALUES 100000
#define MBIT   125000.0 /* bytes per second */

struct world {
    /* What a test sets. */
    double rate;         /* of the link, in bytes per second */
    double sample_ns[N]; /* 0: 2 ms */
    uint64_t values;     /* 0: VALUES */
    uint64_t burst;      /* bytes of an exchange that take no time */
    int64_t latency_ns;
    uint64_t codec_bytes;
    bool is_lockstep;
    bool is_lead_remote; /* the first machine has that link, too */
    struct log *log;

    struct policy_lib lib;
    struct policy_host *host;
    struct err err;
    int64_t now_ns;
    struct {
        bool is_running;
        int64_t done_ns;
        struct policy_host_release how;
        struct policy_host_push push;
    } w[N];
    uint64_t n_rounds, n_plans;
    uint32_t n_pushes; /* in the last update */
    uint64_t hash;     /* of all releases */
};

static int
on_release(void *ctx, uint32_t i, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct world *s = ctx;
    uint64_t batch = how->batch ? how->batch : BATCH;
    double sample_ns = s->sample_ns[i] > 0 ? s->sample_ns[i] : 2e6;
    uint64_t bytes = how->bits        ? 2 * s->values * how->bits / 8
                     : s->codec_bytes ? s->codec_bytes
                                      : 2 * s->values * sizeof(float);
    uint32_t n_links = s->n_pushes > 1 ? s->n_pushes - 1 : N - 1;
    int64_t ahead_ns =
        llround(sample_ns * (double)(batch * s->w[i].how.overlap));
    struct policy_host_push *p = &s->w[i].push;

    (void)finished, (void)err;
    *p = (struct policy_host_push){
        .samples = batch * how->steps,
        .steps = how->steps,
        .compute_ns = llround(sample_ns * (double)(batch * how->steps)),
        .bytes = i > 0 || s->is_lead_remote ? bytes : 0};
    if (p->bytes > 0)
        p->transfer_ns =
            2 * s->latency_ns +
            llround(fmax(1, n_links * ((double)bytes - (double)s->burst)) /
                    s->rate * 1e9);
    if (s->is_lockstep) {
        p->share =
            (struct policy_host_share){.total = (uint64_t)N * BATCH,
                                       .least = 1,
                                       .flags = i == 0 ? EBSP_SHARE_LEADS : 0};
    }
    s->w[i].is_running = true;
    s->w[i].done_ns = s->now_ns + p->compute_ns + p->transfer_ns -
                      (ahead_ns < p->transfer_ns ? ahead_ns : p->transfer_ns);
    s->w[i].how = *how;
    s->hash = s->hash * 31 + i + 7 * batch + 1009 * (uint64_t)how->steps +
              100003 * (uint64_t)how->bits;
    return 0;
}

static int
on_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
          bool is_covered, uint32_t task, struct err *err)
{
    struct world *s = ctx;

    (void)weight, (void)samples, (void)is_covered, (void)task, (void)err;
    s->n_rounds++;
    s->n_pushes = pushes;
    return 0;
}

static void
on_note(void *ctx, const char *name, const struct policy_host_value *values,
        size_t n)
{
    struct world *s = ctx;

    (void)values, (void)n;
    s->n_plans += !strcmp(name, "plan");
}

static void
begin(struct world *s, const char *spec)
{
    static const struct policy_host_driver driver = {
        .release = on_release, .commit = on_commit, .note = on_note};
    const struct policy_host_config config = {.lib = &s->lib,
                                              .driver = &driver,
                                              .ctx = s,
                                              .max_workers = N,
                                              .log = s->log};

    s->values = s->values > 0 ? s->values : VALUES;
    if (plugin_open(&s->lib, spec, &s->err) != 0 ||
        !(s->host = policy_host_new(&config, &s->err)))
        return;
    for (uint32_t i = 0; i < N; i++)
        policy_host_join_over(
            s->host, 0, i,
            &(struct policy_host_link){
                .rate = i > 0 || s->is_lead_remote ? (uint64_t)s->rate : 0,
                .latency_ns = i > 0 ? s->latency_ns : 0,
                .values = s->values,
                .bytes = s->codec_bytes},
            &s->err);
    policy_host_start(s->host, 0, &s->err);
}

static void
play(struct world *s, uint64_t rounds)
{
    rounds += s->n_rounds;
    while (s->err.code == ERR_OK && s->n_rounds < rounds) {
        struct policy_host_push push;
        uint32_t next = N;

        for (uint32_t i = 0; i < N; i++)
            if (s->w[i].is_running &&
                (next == N || s->w[i].done_ns < s->w[next].done_ns))
                next = i;
        if (next == N)
            return;
        s->now_ns = s->w[next].done_ns;
        s->w[next].is_running = false;
        push = s->w[next].push;
        policy_host_push(s->host, s->now_ns, next, &push, &s->err);
    }
}

static void
end(struct world *s)
{
    if (s->err.code != ERR_OK)
        ok(false, "%s", s->err.text);
    policy_host_free(s->host);
    policy_lib_close(&s->lib);
}

/* Returns the world after 50 rounds. */
static struct world
run(const char *spec, struct world s)
{
    begin(&s, spec);
    play(&s, 50);
    end(&s);
    return s;
}

static void
fast_links_change_nothing(void)
{
    struct world s = {.rate = 100000 * MBIT, .sample_ns = {2e6, 5e6, 2e6, 3e6}};

    for (int i = 0; i < 2; i++, s.is_lockstep = true) {
        ok(run("auto", s).hash == run("balance", s).hash,
           "on fast links every order is that of balance");
        is_int(run("auto", s).n_plans, 1, "which is said once");
    }
}

static void
exactness_goes_step_by_step(void)
{
    struct world s = {.rate = 5000 * MBIT, .is_lockstep = true}, r;

    r = run("auto", s);
    ok(r.w[0].how.bits > 4 && r.w[0].how.steps == 1, "first some bits go");
    s.rate = 1000 * MBIT;
    r = run("auto", s);
    ok(r.w[0].how.bits == 4 && r.w[0].how.steps == 1, "then more of them");
    s.rate = 50 * MBIT;
    r = run("auto", s);
    ok(r.w[0].how.bits == 4 && r.w[0].how.steps > 1 && !r.w[1].how.rest &&
           r.w[0].how.contribution == EBSP_PUSH_DELTA,
       "then the workers take local steps");
    s.rate = MBIT / 10;
    r = run("auto", s);
    ok(r.w[1].how.rest && r.w[2].how.rest && r.w[3].how.rest &&
           !r.w[0].how.rest,
       "and in the end all rest but one");
}

static void
scripts_compute_during_the_exchange(void)
{
    struct world s = {.rate = 50 * MBIT, .is_lockstep = true};
    /* Three links move 4 bits for each value in both directions. */
    double exchange_ns = 3 * VALUES / s.rate * 1e9;
    struct policy_host_release how = run("auto", s).w[0].how;

    ok(fabs(how.overlap - exchange_ns / (BATCH * 2e6)) <= 1 &&
           2 * how.overlap <= how.steps,
       "an overlap lasts about as long as the exchange: %u of %u steps",
       how.overlap, how.steps);
    begin(&s, "auto");
    play(&s, 50);
    s.rate = 100000 * MBIT;
    play(&s, 100);
    ok(s.w[0].how.steps == 1 && s.w[0].how.overlap == 0 &&
           s.w[0].how.contribution == EBSP_PUSH_GRADIENT,
       "it ends when the link recovers");
    end(&s);
    is_int(run("auto", (struct world){.rate = 50 * MBIT}).w[0].how.overlap, 0,
           "a job has none, because its shares make up for links");
}

static void
a_script_alone_needs_no_link(void)
{
    struct world s = {
        .rate = MBIT / 10, .is_lockstep = true, .is_lead_remote = true};
    struct world r = run("auto", s);

    ok(r.w[1].how.rest && r.w[0].how.steps == 1 && r.w[0].how.overlap == 0,
       "the only worker of a script takes single steps on any rate");
}

static void
a_far_worker_leaves_with_exact_numbers(void)
{
    struct world s = {
        .rate = 1000 * MBIT, .latency_ns = 100000000, .is_lockstep = true};
    struct policy_host_release how = run("auto:most_steps=1", s).w[1].how;

    ok(how.rest && how.bits == 0, "fewer bits would not shorten its latency");
    s.rate = MBIT;
    is_int(run("auto:most_steps=1", s).w[1].how.bits, 4,
           "and a low rate still needs them");
}

static void
one_machine_begins_alone(void)
{
    struct world s = {.rate = MBIT / 10};

    begin(&s, "auto");
    play(&s, 1);
    is_int(s.now_ns, 2000000 * BATCH, "the first round waits for no slow link");
    play(&s, 1000);
    ok(s.n_pushes == 1 && s.w[0].how.batch == N * BATCH &&
           s.w[0].how.bits == 0 && s.w[0].how.steps == 1,
       "one machine computes all samples, exactly");
    ok(s.now_ns <= 1001LL * N * BATCH * 2000000, "and is never held up");
    end(&s);
}

static void
limits_hold(void)
{
    struct world s = {.rate = 2 * MBIT}, r;

    is_int(run("auto:leave_out=0", s).n_pushes, N, "leave_out=0 keeps all");
    ok(run("auto:max=16", s).n_pushes >= 2, "the samples must find room");
    r = run("auto:leave_out=0,fewest_bits=16,most_steps=3", s);
    ok(r.w[1].how.bits == 16 && r.w[1].how.steps == 3, "options limit a plan");
    s.codec_bytes = VALUES;
    r = run("auto:leave_out=0", s);
    ok(r.w[1].how.bits == 0 && r.w[1].how.steps > 1, "the job's codecs stay");
}

static void
changes_are_followed(void)
{
    struct world s = {.rate = 100000 * MBIT};

    begin(&s, "auto");
    play(&s, 20);
    s.rate = 100 * MBIT;
    play(&s, 1);
    s.rate = 100000 * MBIT;
    play(&s, 20);
    is_int(s.n_plans, 1, "one slow exchange changes nothing");
    s.rate = 100 * MBIT;
    play(&s, 20);
    is_int(s.w[0].how.bits, 4, "a link that stays slow does");
    s.rate = MBIT / 10;
    play(&s, 20);
    is_int(s.n_pushes, 1, "machines go when it gets worse");
    s.rate = 100000 * MBIT;
    play(&s, 1000);
    ok(s.n_pushes == N && s.w[0].how.bits == 0 && s.w[0].how.steps == 1,
       "and all is exact again when it has recovered");
    end(&s);
}

static void
noise_causes_no_flapping(void)
{
    uint64_t most = 0;

    for (int i = 0; i < 40; i++) {
        double rate = 2 * MBIT * pow(1.3, i);
        struct world s = {.rate = rate};

        begin(&s, "auto");
        for (int k = 0; k < 50; k++) {
            s.rate = rate * (k % 2 ? 1.15 : 0.85);
            play(&s, 10);
        }
        most = s.n_plans > most ? s.n_plans : most;
        end(&s);
    }
    /* Two at the start, and then each waits twice as long as the last. */
    ok(most <= 2 + 7, "a rate that swings 50 times gives few plans: %llu",
       (unsigned long long)most);
}

static void
bursts_cause_no_flapping(void)
{
    struct world s = {
        .rate = 5 * MBIT, .values = 20000, .burst = 30000, .is_lockstep = true};

    begin(&s, "auto");
    play(&s, 50);
    s.n_plans = 0;
    play(&s, 500);
    is_int(s.n_plans, 0, "exchanges that fit into a burst change no plan");
    end(&s);
}

/* On a busy machine an exchange takes a hundred times as long now and then. */
static void
hiccups_cause_no_flapping(void)
{
    struct world s = {.rate = 10000 * MBIT,
                      .values = 10000,
                      .sample_ns = {1e5, 1e5, 1e5, 1e5},
                      .is_lockstep = true};

    begin(&s, "auto:leave_out=0");
    for (int k = 0; (double)s.now_ns < 20e9 && s.err.code == ERR_OK; k++) {
        s.rate = (k % 2 ? 100 : 10000) * MBIT;
        play(&s, k % 2 ? 10 : 100);
    }
    ok(s.n_plans <= 10, "20 seconds of short steps have few plans: %llu",
       (unsigned long long)s.n_plans);
    end(&s);
}

static void
a_very_short_exchange_stays_exact(void)
{
    struct world s = {.rate = 10000 * MBIT,
                      .values = 10000,
                      .sample_ns = {1e4, 1e4, 1e4, 1e4},
                      .is_lockstep = true};

    ok(run("auto:leave_out=0", s).w[0].how.steps == 1,
       "an exchange of 0.2 ms draws no local steps");
}

/* In lockstep a worker that rests leaves the policy. */
static void
the_line_names_workers_that_rest(void)
{
    char *lines = NULL;
    size_t n;
    struct log log = {.console = open_memstream(&lines, &n),
                      .console_level = LOG_NOTE};
    struct world s = {.rate = 100000 * MBIT,
                      .sample_ns = {[3] = 1e9},
                      .is_lockstep = true,
                      .log = &log};

    begin(&s, "auto");
    for (int i = 0; i < 50 && !s.w[3].how.rest; i++)
        play(&s, 1);
    s.w[3].is_running = false;
    policy_host_leave(s.host, s.now_ns, 3, &s.err);
    fseek(log.console, 0, SEEK_SET);
    s.rate = 1000 * MBIT;
    play(&s, 50);
    end(&s);
    fclose(log.console);
    ok(strstr(lines, "without worker 3 (-p balance:bits=") &&
           strstr(lines, " on the other machines)"),
       "the line of a later plan names a worker that rests");
    free(lines);
}

int
main(void)
{
    fast_links_change_nothing();
    exactness_goes_step_by_step();
    scripts_compute_during_the_exchange();
    a_script_alone_needs_no_link();
    a_far_worker_leaves_with_exact_numbers();
    one_machine_begins_alone();
    limits_hold();
    changes_are_followed();
    noise_causes_no_flapping();
    bursts_cause_no_flapping();
    hiccups_cause_no_flapping();
    a_very_short_exchange_stays_exact();
    the_line_names_workers_that_rest();
    return done();
}
