/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp advise: which policy for these machines?  See ebsp-advise(1). */
#include "cmd/advise/advise.h"
#include "cmd/options/cluster.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "cmd/cmd.h"
#include "cmd/load_job.h"
#include "cmd/options/numbers.h"
#include "core/job/models/models.h"
#include "core/policy/watchdog.h"
#include "study/experiment/scenario.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#define MAX_WORKERS 10000

enum { OPT_TRACE = 0x100, OPT_DATA_DIR, OPT_JSON, OPT_SCENARIO, OPT_FIXED };

struct options {
    struct check_options check;
    const char *trace, *scenario;
    uint64_t workers;
    double fixed; /* negative: not given */
};

static const struct argp_option options[] = {
    {"workers", 'n', "N", 0,
     "workers; default those of the hosts, the run, or "
     "the job",
     1},
    {"trace", OPT_TRACE, "RUN", 0,
     "times of this run (or its events.jsonl) instead of measuring", 2},
    {"scenario", OPT_SCENARIO, "SCENARIO", 0,
     "machines of this file or installed scenario instead of measuring", 3},
    {"fixed", OPT_FIXED, "SHARE", 0,
     "share of an iteration's time that does not depend on its samples; "
     "default the scenario's, or 0.1",
     4},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with the data sets; default beside the job", GROUP_JOB},
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "everything, for programs", GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;
    struct check_options *c = &o->check;

    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &c->cluster;
        state->child_inputs[1] = &c->overrides;
        state->child_inputs[2] = &c->emulate;
        return 0;
    case 'n':
        cmd_count(state, "workers", arg, 1, MAX_WORKERS, &o->workers);
        return overrides_flag(&c->overrides, "workers", "workers", arg);
    case OPT_TRACE:
        o->trace = arg;
        return 0;
    case OPT_SCENARIO:
        o->scenario = arg;
        return 0;
    case OPT_FIXED:
        cmd_real(state, "fixed", arg, NUMBER_SHARE, 0, 1, &o->fixed);
        return 0;
    case OPT_DATA_DIR:
        c->data_dir = arg;
        return overrides_flag(&c->overrides, "data_dir", "data-dir", arg);
    case OPT_JSON:
        c->json = true;
        return 0;
    case ARGP_KEY_END:
        if (o->trace && c->cluster.hosts)
            argp_error(state, "expected --hosts or --trace, not both");
        if (o->scenario && (o->trace || c->cluster.hosts))
            argp_error(state, "expected --scenario or %s, not both",
                       o->trace ? "--trace" : "--hosts");
        break;
    default:
        break;
    }
    return cmd_job(key, arg, state, &c->job, "lenet5-digits");
}

static const struct argp_child children[] = {{&cluster_argp, 0, NULL, 0},
                                             {&job_argp, 0, NULL, 0},
                                             {&emulate_argp, 0, NULL, 0},
                                             {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "JOB",
    .doc = "Measure the machines, or read the times of a run, simulate a "
           "ladder of policies with them, and recommend the one that should "
           "reach an accuracy soonest."
           "\vSee ebsp-advise(1), ebsp-bench(1).",
};

/* Compares the job with the run's, in the keys that the cost of an iteration
 * depends on. */
static int
compare_jobs(struct advise *a, const char *run, struct err *err)
{
    static const char *const keys[] = {"input", "layers", "batch", "threads",
                                       "tensors"};
    const char *slash = strrchr(run, '/');
    char *path = fs_is_dir(run)
                     ? fs_join(run, "job.json")
                     : mem_printf("%.*sjob.json",
                                  slash ? (int)(slash - run) + 1 : 0, run);
    struct json_doc theirs = {0};
    int r = 0;

    if (path && fs_exists(path)) {
        r = json_doc_load(&theirs, path, err);
        for (size_t i = 0; r == 0 && i < ARRAY_LEN(keys); i++) {
            const json_t *x = json_object_get(theirs.root, keys[i]);
            const json_t *y = json_object_get(a->job.doc.root, keys[i]);

            if ((x || y) && !json_equal(x, y))
                a->foreign = true;
        }
    }
    json_doc_release(&theirs);
    mem_free(path);
    return r;
}

/* Lets the hosts compute a few mini-batches, as ebsp check does. */
static int
measure(struct advise *a, const struct check_options *o, struct err *err)
{
    struct check c;
    int r = check_machines(&c, o, err);

    a->signal = c.signal;
    if (r == 0) {
        check_first_error(&c, err);
        r = err->code == ERR_OK ? 0 : -1;
    }
    if (r == 0)
        r = profile_take_check(&a->profile, &c, &a->crowded, err);
    check_release(&c);
    return r;
}

static int
take_scenario(struct advise *a, const struct options *o, struct err *err)
{
    struct scenario s;
    uint32_t n = (uint32_t)o->workers;
    int r;

    if (scenario_load(&s, o->scenario, err) != 0)
        return -1;
    r = profile_take_scenario(&a->profile, n || s.workers ? n : a->job.workers,
                              &s, err);
    scenario_release(&s);
    return r;
}

static int
get_profile(struct advise *a, const struct options *o, struct err *err)
{
    a->source = o->scenario ? o->scenario : o->trace;
    if (a->job.pipeline.n_stages)
        return err_set(err, ERR_CONFIG,
                       "%s: a job with \"pipeline\" runs only under the policy "
                       "swarm: \"ebsp simulate --train\" predicts its time",
                       a->job.doc.name);
    if (!a->job.graph && (!a->source || !job_get_segments(&a->job)->n))
        return err_set(err, ERR_CONFIG,
                       "%s: only a run measures a program: try \"ebsp run -r "
                       "RUN --max-seconds 60 -- PROGRAM\", then \"ebsp advise "
                       "RUN/job.json --trace RUN\"",
                       a->job.doc.name);
    if (o->scenario)
        return take_scenario(a, o, err);
    if (!o->trace)
        return measure(a, &o->check, err);
    return profile_load(&a->profile, (uint32_t)o->workers, o->trace, UINT64_MAX,
                        err);
}

/* Warns that the options for emulation have no effect: they change the job, but
 * the speeds are never taken from the job. */
static void
warn_of_emulation(const struct emulate_options *o)
{
    for (size_t i = 0; i < ARRAY_LEN(o->said); i++)
        if (o->said[i]) {
            fprintf(stderr,
                    "ebsp advise: warning: --slow, --pace and --net do not "
                    "change the advice: put them into a --scenario, or train "
                    "with them and give that run to --trace\n");
            return;
        }
}

static int
advise(struct advise *a, const struct options *o, struct err *err)
{
    int r = cmd_fetch_model(o->check.job, &o->check.overrides, err);

    if (r == 0)
        r = job_load_any(&a->job, o->check.job, o->check.overrides.v,
                         o->check.overrides.n, err);
    if (r == 0 && a->job.models)
        r = models_refuse(&a->job, err);
    if (r == 0)
        r = get_profile(a, o, err);
    if (r != 0)
        return r;
    if (job_set_workers(&a->job, a->profile.n, a->source ? a->source : "hosts",
                        err) != 0)
        return -1;
    /* This cannot be done earlier: with global_batch, the size of a mini-batch
     * depends on the number of workers. */
    if (o->trace && compare_jobs(a, o->trace, err) != 0)
        return -1;
    warn_of_emulation(&o->check.emulate);
    if (o->fixed >= 0)
        a->profile.fixed = o->fixed;
    if (advice_make(&a->advice, &a->job, &a->profile, err) != 0)
        return -1;
    if (o->check.json)
        return advise_print_json(a, err);
    advise_print(stdout, a);
    return 0;
}

static int
run(int argc, char **argv, struct err *err)
{
    static const struct watchdog_limits limits = WATCHDOG_LIMITS;
    struct options o = {.check = {.cluster = CLUSTER_OPTIONS_INIT},
                        .fixed = -1};
    struct advise a = {.source = NULL};
    int r = cmd_parse(&argp, argc, argv, &o, err);

    if (r == 0)
        r = cluster_override(&o.check.cluster, &o.check.overrides, err);
    if (r == 0)
        r = emulate_override(&o.check.emulate, &o.check.overrides, err);
    if (r == 0)
        r = watchdog_start(&limits, err);
    if (r == 0)
        r = advise(&a, &o, err);
    advice_release(&a.advice);
    profile_release(&a.profile);
    job_release(&a.job);
    overrides_release(&o.check.overrides);
    emulate_release(&o.check.emulate);
    if (a.signal) { /* end by the same signal, so that the caller sees it */
        signal(a.signal, SIG_DFL);
        raise(a.signal);
    }
    return r > 0 ? 0 : r;
}

const struct cmd cmd_advise = {
    .name = "advise",
    .args = "[options] JOB",
    .summary = "recommend a policy for these machines",
    .argp = &argp,
    .run = run,
};
