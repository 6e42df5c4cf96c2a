/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp simulate: runs policies in virtual time. */
#include "cmd/simulate/simulate.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"
#include "core/policy/watchdog.h"
#include "core/speed/speed.h"
#include "study/experiment/experiment.h"

#include <errno.h>
#include <math.h>

enum {
    OPT_SPEEDS = 0x100,
    OPT_TRACE,
    OPT_ITERATIONS,
    OPT_TRAIN,
    OPT_BATCH,
    OPT_LATENCY,
    OPT_BANDWIDTH,
    OPT_BYTES,
    OPT_APPLY,
    OPT_FIXED,
    OPT_DATA_DIR,
    OPT_JSON
};

static const struct argp_option options[] = {
    {"workers", 'n', "N", 0, "workers; default the job's, the trace's, or 4",
     1},
    {"policies", 'p', "SPEC,SPEC...", 0,
     "policies to simulate; may be repeated; default the job's", 2},
    {"policy", 'p', NULL, OPTION_ALIAS, NULL, 2},
    {"speeds", OPT_SPEEDS, "SPEEDS", 0,
     "milliseconds per iteration, for example "
     "'all:lognormal(100,0.3);2:constant(300)'",
     3},
    {"trace", OPT_TRACE, "RUN", 0,
     "times of this run (or its events.jsonl) instead of speeds", 4},
    {"iterations", OPT_ITERATIONS, "I", 0,
     "mini-batches per worker on average; default 1000", 5},
    {"seed", 's', "S", 0, "of everything random; default 1", 7},
    {"batch", OPT_BATCH, "B", 0,
     "samples of a mini-batch; default: the job's, or 1024 that count as one",
     6},
    {"fixed", OPT_FIXED, "SHARE", 0,
     "share of an iteration's time that does not depend on its samples, for "
     "policies that choose them; default 0.1",
     6},
    {NULL, 0, NULL, 0, "Communication:", 8},
    {"latency", OPT_LATENCY, "MS", 0, "of one message", 8},
    {"bandwidth", OPT_BANDWIDTH, "GBIT/S", 0,
     "of the server's link, shared by all workers, each direction; default: "
     "unlimited",
     8},
    {"bytes", OPT_BYTES, "N", 0,
     "of a push and of a pull; default the job's parameters, else 1000000", 8},
    {"apply", OPT_APPLY, "MS", 0, "what an update costs the server", 8},
    {"train", OPT_TRAIN, "JOB", 0, "the same as JOB alone", GROUP_JOB},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with one folder or archive per data set", GROUP_JOB},
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "print JSON", GROUP_OUTPUT},
    {"quiet", 'q', NULL, 0, "no progress", GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static void
split_policies(struct simulate_options *o, const char *arg,
               struct argp_state *state)
{
    struct err why = ERR_INIT;

    if (experiment_split_policies(arg, &o->policy, &o->n_policies, &why) != 0)
        argp_error(state, "--%s", why.text);
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct simulate_options *o = state->input;
    uint64_t v;

    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &o->overrides;
        return 0;
    case 'n':
        cmd_count(state, "workers", arg, 1, SIMULATE_MAX_WORKERS, &v);
        o->n = (uint32_t)v;
        return 0;
    case 'p':
        split_policies(o, arg, state);
        return 0;
    case OPT_SPEEDS:
        o->speeds = arg;
        return 0;
    case OPT_TRACE:
        o->trace = arg;
        return 0;
    case OPT_ITERATIONS:
        cmd_count(state, "iterations", arg, 1, UINT32_MAX, &o->iterations);
        return 0;
    case 's':
        cmd_count(state, "seed", arg, 0, INT64_MAX, &o->seed);
        o->seed_text = arg;
        return 0;
    case OPT_BATCH:
        cmd_count(state, "batch", arg, 1, 1 << 24, &v);
        o->batch = (uint32_t)v;
        o->batch_text = arg;
        return 0;
    case OPT_FIXED:
        cmd_real(state, "fixed", arg, NUMBER_SHARE, 0, 1, &o->fixed);
        return 0;
    case OPT_LATENCY:
        cmd_real(state, "latency", arg, NUMBER_MS, 0, INFINITY, &o->latency_ms);
        return 0;
    case OPT_BANDWIDTH:
        cmd_real(state, "bandwidth", arg, NUMBER_BARE, 1e-9, INFINITY,
                 &o->gbit_per_s);
        return 0;
    case OPT_BYTES:
        cmd_count(state, "bytes", arg, 1, INT64_MAX, &o->bytes);
        return 0;
    case OPT_APPLY:
        cmd_real(state, "apply", arg, NUMBER_MS, 0, INFINITY, &o->apply_ms);
        return 0;
    case OPT_TRAIN:
        o->train = arg;
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return overrides_flag(&o->overrides, "data_dir", "data-dir", arg);
    case OPT_JSON:
        o->json = true;
        return 0;
    case 'q':
        o->quiet = true;
        return 0;
    case ARGP_KEY_ARG:
        if (o->train)
            argp_error(state, "expected one job, got \"%s\" too", arg);
        o->train = arg;
        return 0;
    case ARGP_KEY_END:
        if (!o->speeds == !o->trace)
            argp_error(state, "expected either --speeds or --trace");
        if (o->n_policies == 0 && !o->train)
            argp_error(state, "expected a policy (-p)");
        if ((o->data_dir || o->overrides.n) && !o->train)
            argp_error(state, "--data-dir, --set and the like go with a job");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&job_argp, 0, NULL, 0},
                                             {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "[JOB]",
    .doc = "Simulate policies in virtual time with the plugins and the host "
           "code of a real run, or train with real gradients under simulated "
           "time (JOB)."
           "\vThe same seed gives the same output, byte for byte.  See "
           "ebsp-simulate(1).",
};

static int
run(int argc, char **argv, struct err *err)
{
    static const struct watchdog_limits limits = WATCHDOG_LIMITS;
    struct simulate_options o = {
        .iterations = 1000, .batch = 1, .fixed = SPEED_FIXED, .seed = 1};
    int r = cmd_parse(&argp, argc, argv, &o, err);

    if (r == 0 && o.train && o.batch_text &&
        overrides_flag(&o.overrides, "batch", "batch", o.batch_text) != 0)
        r = err_nomem(err);
    if (r == 0 && o.train && o.seed_text &&
        overrides_flag(&o.overrides, "seed", "seed", o.seed_text) != 0)
        r = err_nomem(err);
    if (r == 0)
        r = watchdog_start(&limits, err);
    if (r == 0)
        r = simulate(&o, err);
    overrides_release(&o.overrides);
    for (size_t i = 0; i < o.n_policies; i++)
        mem_free(o.policy[i]);
    mem_free(o.policy);
    return r;
}

const struct cmd cmd_simulate = {
    .name = "simulate",
    .args = "[options] -p SPEC,...",
    .summary = "compare policies in virtual time",
    .argp = &argp,
    .run = run,
};
