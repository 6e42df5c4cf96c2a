/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/rate.h"
#include "cmd/data_open.h"
#include "cmd/load_job.h"
#include "cmd/print_json.h"
#include "cmd/simulate/models.h"
#include "cmd/simulate/simulate.h"
#include "core/job/models/models.h"
#include "core/policy/lib.h"
#include "study/experiment/evaluations.h"
#include "study/experiment/experiment.h"
#include "study/sim/learner.h"
#include "study/sim/sim.h"
#include "study/sim/trace.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

/* Without --batch a mini-batch counts as one sample.  For policies that divide
 * it, it has so many parts. */
#define PARTS 1024

/* The result of one policy. */
struct outcome {
    char *spec;
    struct sim_result r;
    struct evaluation eval; /* --train */
    double error;           /* --train: of a regression, else NAN */
    uint64_t hash;          /* --train */
    json_t *curve;          /* --train: evaluations, owned */
    json_t *suspicion;      /* --train with "aggregate": by rank, owned */
    json_t *models;         /* of a job with "models", owned; else NULL */
};

struct simulation {
    const struct simulate_options *o;
    struct job job;  /* --train */
    bool has_warned; /* of its data */
    struct sim_config config;
    struct speeds speeds;
    struct outcome *outcome;
};

static int
load_job(struct simulation *s, struct err *err)
{
    const struct simulate_options *o = s->o;

    if (cmd_load_models(&s->job, &o->train, 1, &o->overrides, err) != 0)
        return -1;
    if (job_set_data_dir(&s->job, o->data_dir, err) != 0)
        return -1;
    return o->n ? job_set_workers(&s->job, o->n, "--workers", err) : 0;
}

static int
prepare(struct simulation *s, struct err *err)
{
    const struct simulate_options *o = s->o;
    struct sim_config *c = &s->config;
    uint64_t bytes = o->bytes ? o->bytes : 1000000;

    c->n = o->n ? o->n : o->trace ? 0 : 4; /* 0: as in the trace */
    c->seed = o->seed;
    c->batch = o->batch_text ? o->batch : PARTS;
    c->fixed = o->fixed;
    if (o->train) {
        if (load_job(s, err) != 0)
            return -1;
        c->n = s->job.workers;
        c->seed = s->job.seed;
        c->batch = s->job.batch;
        if (!o->bytes)
            bytes = models_count_params(&s->job) * 4;
    }
    c->net = (struct sim_net){
        .latency_ns = speed_clamp(o->latency_ms * 1e6),
        .bytes_per_s = o->gbit_per_s * 1e9 / 8,
        .push_bytes = bytes,
        .pull_bytes = bytes,
        .apply_ns = speed_clamp(o->apply_ms * 1e6),
    };
    if ((o->speeds ? speeds_parse(&s->speeds, c->n, o->speeds, c->seed, err)
                   : speeds_load_trace(&s->speeds, c->n, o->trace, err)) != 0)
        return -1;
    c->n = s->speeds.n;
    c->iterations = o->iterations * c->n;
    return 0;
}

static json_t *
describe_suspicion(const struct ledger *l)
{
    json_t *all = l->suspicion.n_ranks > 0 ? json_array() : NULL;

    for (uint32_t i = 0; all && i < l->job->workers; i++) {
        double mean = suspicion_get_mean(&l->suspicion, i);

        json_array_append_new(all, isnan(mean) ? json_null() : json_real(mean));
    }
    return all;
}

static int
train_one(struct simulation *s, struct outcome *out, struct err *err)
{
    struct sim_config c = s->config;
    struct evaluations e;
    int r = -1;

    c.learner = learner_new(&s->job, err);
    if (!c.learner)
        return -1;
    if (!s->has_warned)
        cmd_warn_of_data("simulate", learner_get_data(c.learner));
    s->has_warned = true;
    c.on_update = evaluations_on_update;
    c.ctx = &e;
    if (evaluations_init(&e, c.learner, &s->job, err) == 0 &&
        sim_run(&c, &out->r, err) == 0 &&
        learner_recalibrate(c.learner, err) == 0 &&
        learner_evaluate(c.learner, &out->eval, err) == 0) {
        out->error =
            evaluation_get_error(learner_get_data(c.learner), out->eval.loss);
        out->hash = ledger_params_hash(learner_get_ledger(c.learner));
        out->suspicion = describe_suspicion(learner_get_ledger(c.learner));
        r = 0;
    }
    out->curve = e.points;
    learner_free(c.learner);
    return r;
}

static int
simulate_one(struct simulation *s, const char *spec, struct outcome *out,
             struct err *err)
{
    struct log log = {.console = stderr, .console_level = LOG_WARN};
    struct policy_lib lib;
    int64_t start = clock_now_ns();
    double took;
    int r;

    if (policy_lib_open(&lib, spec, err) != 0)
        return -1;
    s->config.policy = &lib;
    s->config.log = &log;
    s->config.speeds = &s->speeds;
    speeds_rewind(&s->speeds, s->config.seed);
    out->spec = mem_strdup(lib.spec);
    if (!out->spec)
        r = err_nomem(err);
    else if (s->job.models)
        r = simulate_models(&s->job, &s->config, &out->r, &out->models,
                            &out->hash, err);
    else if (s->o->train)
        r = train_one(s, out, err);
    else
        r = sim_run(&s->config, &out->r, err);
    if (!s->o->batch_text && !s->o->train)
        out->r.samples = (out->r.samples + PARTS - 1) / PARTS;
    if (r != 0)
        err_wrap(err, "%s", spec);
    policy_lib_close(&lib);
    took = (double)(clock_now_ns() - start) / 1e9;
    if (r == 0 && !s->o->quiet)
        fprintf(stderr, "%s: %" PRIu64 " events in %.3f s, %.0f events/s\n",
                out->spec, out->r.events, took, (double)out->r.events / took);
    return r;
}

static void
print_score(const struct outcome *o)
{
    const json_t *last =
        json_array_get(o->curve, json_array_size(o->curve) - 1);
    const json_t *own = json_object_get(last, "own_accuracy");
    char error[32];

    if (isnan(o->eval.accuracy))
        printf("  %9.4f  %10s", o->eval.loss,
               evaluation_error_text(error, o->error));
    else
        printf("  %7.2f%%", 100 * o->eval.accuracy);
    if (json_is_number(own))
        printf(" (own %.2f%%)", 100 * json_number_value(own));
}

static void
print_table(const struct simulation *s)
{
    bool train = s->o->train != NULL;
    const char *score = isnan(s->outcome->eval.accuracy)
                            ? "  test loss  test error"
                            : "  accuracy";

    printf("%-36s %12s %9s %9s %9s %6s %5s %11s %11s%s\n", "policy",
           "samples/s", "seconds", "waiting", "staleness", "max", "gap",
           "superstep", "iterations", train && !s->job.models ? score : "");
    for (size_t i = 0; i < s->o->n_policies || (i == 0 && train); i++) {
        const struct outcome *o = &s->outcome[i];
        const struct sim_result *r = &o->r;
        double rate = r->seconds > 0 ? (double)r->samples / r->seconds : 0;
        char step[24] = "-", iterations[24] = "-";

        if (r->supersteps) {
            snprintf(step, sizeof step, "%.1f ms", r->superstep_ms);
            snprintf(iterations, sizeof iterations, "%.1f",
                     r->superstep_iterations);
        }
        printf("%-36s %12.*f %9.2f %8.2f%% %9.2f %6" PRIu64 " %5" PRIu64
               " %11s %11s",
               o->spec, rate_decimals(rate, 1), rate, r->seconds,
               100 * r->waiting_share, r->mean_staleness, r->max_staleness,
               r->max_gap, step, iterations);
        if (train && !o->models)
            print_score(o);
        putchar('\n');
        simulate_print_models(o->models);
    }
}

static json_t *
outcome_json(const struct simulation *s, const struct outcome *o)
{
    const struct sim_result *r = &o->r;
    json_t *bins = json_array(), *v;
    int last = POLICY_HOST_HISTOGRAM - 1;
    char hash[24];

    while (last > 0 && r->histogram[last] == 0)
        last--;
    for (int i = 0; i <= last; i++)
        json_array_append_new(bins, json_integer((json_int_t)r->histogram[i]));
    v = json_pack(
        "{s:s, s:I, s:f, s:I, s:I, s:I, s:I, s:f, s:f, s:f, s:f, s:I, s:I, "
        "s:o, s:I, s:f, s:f, s:f}",
        "policy", o->spec, "workers", (json_int_t)s->config.n, "seconds",
        r->seconds, "iterations", (json_int_t)r->iterations, "samples",
        (json_int_t)r->samples, "updates", (json_int_t)r->updates,
        "dropped_pushes", (json_int_t)r->dropped, "iterations_per_second",
        r->seconds > 0 ? (double)r->iterations / r->seconds : 0.0,
        "samples_per_second",
        r->seconds > 0 ? (double)r->samples / r->seconds : 0.0, "waiting_share",
        r->waiting_share, "mean_staleness", r->mean_staleness, "max_staleness",
        (json_int_t)r->max_staleness, "max_gap", (json_int_t)r->max_gap,
        "staleness_histogram", bins, "supersteps", (json_int_t)r->supersteps,
        "superstep_ms", r->superstep_ms, "superstep_iterations",
        r->superstep_iterations, "longest_superstep_ms",
        r->longest_superstep_ms);
    json_object_set_new(v, "link_share", json_real(r->link_share));
    json_object_set_new(v, "bytes_pushed",
                        json_integer((json_int_t)r->bytes_pushed));
    json_object_set_new(v, "bytes_pulled",
                        json_integer((json_int_t)r->bytes_pulled));
    json_object_set_new(v, "bytes_exchanged",
                        json_integer((json_int_t)r->bytes_exchanged));
    snprintf(hash, sizeof hash, "%016" PRIx64, o->hash);
    if (v && o->models) {
        json_object_set_new(v, "params_hash", json_string(hash));
        json_object_set(v, "models", o->models);
    } else if (v && s->o->train) {
        json_object_set_new(v, "test_accuracy",
                            result_number(o->eval.accuracy));
        json_object_set_new(v, "test_loss", json_real(o->eval.loss));
        if (isfinite(o->error))
            json_object_set_new(v, "test_error", json_real(o->error));
        if (!isnan(o->eval.worst))
            json_object_set_new(v, "test_worst", json_real(o->eval.worst));
        json_object_set_new(v, "params_hash", json_string(hash));
        json_object_set(v, "evaluations", o->curve);
    }
    if (o->suspicion)
        json_object_set(v, "suspicion", o->suspicion);
    if (s->job.faults.verify > 0)
        json_object_set_new(v, "workers_caught",
                            json_integer((json_int_t)r->caught));
    return v;
}

static json_t *
all_json(const struct simulation *s, size_t n)
{
    json_t *all = json_array();

    for (size_t i = 0; all && i < n; i++)
        if (json_array_append_new(all, outcome_json(s, &s->outcome[i])) != 0) {
            json_decref(all);
            all = NULL;
        }
    return all;
}

int
simulate(const struct simulate_options *o, struct err *err)
{
    struct simulation s = {.o = o};
    size_t n = o->n_policies ? o->n_policies : 1;
    int r = prepare(&s, err);

    s.outcome = mem_alloc(n, sizeof *s.outcome);
    if (r == 0 && !s.outcome)
        r = err_nomem(err);
    for (size_t i = 0; r == 0 && i < n; i++)
        r = simulate_one(&s, o->n_policies ? o->policy[i] : s.job.policy,
                         &s.outcome[i], err);
    if (r == 0 && o->json)
        r = print_json(all_json(&s, n), 2, err);
    else if (r == 0)
        print_table(&s);
    for (size_t i = 0; s.outcome && i < n; i++) {
        mem_free(s.outcome[i].spec);
        json_decref(s.outcome[i].curve);
        json_decref(s.outcome[i].suspicion);
        json_decref(s.outcome[i].models);
    }
    mem_free(s.outcome);
    speeds_release(&s.speeds);
    job_release(&s.job);
    return r;
}
