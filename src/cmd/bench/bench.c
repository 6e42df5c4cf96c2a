/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp bench: a matrix of runs.  See ebsp-bench(1). */
#include "cmd/bench/bench.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/machine.h"
#include "base/str.h"
#include "cmd/bench/sync.h"
#include "cmd/cmd.h"
#include "cmd/load_job.h"
#include "cmd/options/numbers.h"
#include "cmd/print_tuning.h"
#include "core/rundir/outputs.h"
#include "core/rundir/rundir.h"
#include "hosts/cluster/cluster.h"
#include "study/experiment/pool.h"
#include "study/experiment/subject.h"

#include <errno.h>
#include <math.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define MAX_SEEDS   10000
#define MAX_PACE_MS 1e6
#define MAX_LOSS    1e30

enum {
    OPT_BASELINE = 0x100,
    OPT_SEEDS,
    OPT_SCENARIO,
    OPT_CONVENTION,
    OPT_TARGET,
    OPT_TARGET_LOSS,
    OPT_VIRTUAL,
    OPT_PACE,
    OPT_DATA_DIR,
    OPT_JSON
};

static const struct argp_option options[] = {
    {"policies", 'p', "SPEC,SPEC...", 0,
     "policies to compare; may be repeated; default the job's", 1},
    {"policy", 'p', NULL, OPTION_ALIAS, NULL, 1},
    {"baseline", OPT_BASELINE, "SPEC", 0,
     "what the others are compared with; default the first policy", 2},
    {"seeds", OPT_SEEDS, "N", 0, "runs of each, with as many seeds; default 3",
     3},
    {"seed", 's', "S", 0, "the first seed; default the job's", 4},
    {"scenario", OPT_SCENARIO, "SCENARIO,...", 0,
     "unequal machines: files or names of installed scenarios; may be repeated",
     5},
    {"convention", OPT_CONVENTION, "job|samples|updates,...", 0,
     "learning rate: job (default), samples (the same for each sample) or "
     "updates (per update of the server, as often published)",
     8},
    {"target-accuracy", OPT_TARGET, "A", 0,
     "measure the time until test accuracy A (0..1) (job: target_accuracy)", 9},
    {"target", OPT_TARGET, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 9},
    {"target-loss", OPT_TARGET_LOSS, "L", 0,
     "measure the time until test loss L instead, or until training loss L if "
     "a program tells no test loss",
     9},
    {"virtual", OPT_VIRTUAL, NULL, 0, "train in virtual time", 10},
    {"jobs", 'j', "N", 0,
     "with --virtual, N runs at a time; default one per processor", 11},
    {"workers", 'n', "N", 0,
     "workers; default those of the scenario, else of the job", 6},
    {"pace", OPT_PACE, "MS", 0,
     "milliseconds of an iteration of factor 1; default the scenario's", 7},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with the data sets; default beside the job", GROUP_JOB},
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"output", 'o', "DIR", 0, "keep everything here; default bench-NAME",
     GROUP_OUTPUT},
    {"out", 'o', NULL, OPTION_ALIAS, NULL, GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "print bench.json instead of tables",
     GROUP_OUTPUT},
    {"quiet", 'q', NULL, 0, "nothing on standard error", GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static int
add_scenario(struct bench_options *o, const char *path)
{
    const char **more = mem_resize(o->scenario, o->n_scenarios,
                                   o->n_scenarios + 1, sizeof *more);

    if (!more)
        return ENOMEM;
    o->scenario = more;
    more[o->n_scenarios++] = path;
    return 0;
}

/* Adds the scenarios of "a,b", or the one file that has this name.  Cuts arg
 * at the commas. */
static int
split_scenarios(struct bench_options *o, char *arg)
{
    char *comma = fs_exists(arg) ? NULL : strchr(arg, ',');
    int r;

    if (!comma)
        return add_scenario(o, arg);
    *comma = '\0';
    r = add_scenario(o, arg);
    return r == 0 ? split_scenarios(o, comma + 1) : r;
}

static void
split_policies(struct bench_options *o, const char *arg,
               struct argp_state *state)
{
    struct err why = ERR_INIT;

    if (experiment_split_policies(arg, &o->policy, &o->n_policies, &why) != 0)
        argp_error(state, "--%s", why.text);
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct bench_options *o = state->input;

    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &o->overrides;
        state->child_inputs[1] = &o->cluster;
        state->child_inputs[2] = &o->program;
        return 0;
    case 'p':
        split_policies(o, arg, state);
        return 0;
    case OPT_BASELINE:
        o->baseline = arg;
        return 0;
    case OPT_SEEDS:
        cmd_count(state, "seeds", arg, 1, MAX_SEEDS, &o->seeds);
        return 0;
    case 's':
        cmd_count(state, "seed", arg, 0, INT64_MAX - MAX_SEEDS, &o->seed);
        o->has_seed = true;
        return 0;
    case OPT_SCENARIO:
        return split_scenarios(o, arg);
    case OPT_CONVENTION:
        o->conventions = arg;
        return 0;
    case OPT_TARGET:
        cmd_positive(state, "target-accuracy", arg, NUMBER_SHARE, 1,
                     &o->target);
        return 0;
    case OPT_TARGET_LOSS:
        cmd_positive(state, "target-loss", arg, NUMBER_PLAIN, MAX_LOSS,
                     &o->target_loss);
        return 0;
    case OPT_VIRTUAL:
        o->is_virtual = true;
        return 0;
    case 'j':
        cmd_count(state, "jobs", arg, 1, POOL_MAX, &o->jobs);
        return 0;
    case 'n':
        cmd_count(state, "workers", arg, 1, JOB_MAX_WORKERS, &o->workers);
        return 0;
    case OPT_PACE:
        cmd_positive(state, "pace", arg, NUMBER_MS, MAX_PACE_MS, &o->pace_ms);
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return overrides_flag(&o->overrides, "data_dir", "data-dir", arg);
    case 'o':
        o->out = arg;
        return 0;
    case OPT_JSON:
        o->json = true;
        return 0;
    case 'q':
        o->quiet = true;
        return 0;
    default:
        return program_options_parse_job(&o->program, key, arg, state, &o->job,
                                         "lenet5-digits -p bsp,asp --virtual");
    }
}

static const struct argp_child children[] = {{&job_argp, 0, NULL, 0},
                                             {&cluster_words_argp, 0, NULL, 0},
                                             {&program_argp, 0, NULL, 0},
                                             {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "JOB\n-- COMMAND...",
    .doc = "Compare policies over seeds and scenarios, in live runs or in "
           "virtual time.  In place of a job it takes the command of your own "
           "program, as ebsp run does."
           "\vInterrupt it at any time: the same command continues.  In the "
           "words of COMMAND, {seed} becomes the seed of a run, and {run} its "
           "directory.\n\n"
           "`ebsp bench sync' is another benchmark: what push, apply and pull "
           "cost when nothing is computed (ebsp bench sync --help).  A job "
           "file of that name is ./sync.\n\nSee ebsp-bench(1).",
};

/* ---- from options to an experiment --------------------------------------- */

static int
find_baseline(struct experiment *s, const char *spec, struct err *err)
{
    struct experiment one = {.n_policies = 0}; /* for its canonical spec */
    int r;

    if (!spec)
        return 0;
    r = experiment_add_policy(&one, spec, err);
    for (s->baseline = 0; r == 0 && s->baseline < s->n_policies; s->baseline++)
        if (!strcmp(s->policy[s->baseline].spec, one.policy[0].spec))
            break;
    if (r == 0 && s->baseline == s->n_policies)
        r = err_set(err, ERR_USAGE,
                    "--baseline %s: it is not among the policies", spec);
    experiment_release(&one);
    return r;
}

static int
set_target(struct experiment *s, const struct bench_options *o, struct err *err)
{
    s->target_loss = o->target_loss;
    if (o->target_loss == 0)
        s->target = isnan(o->target) ? s->job.target_accuracy : o->target;
    else if (!isnan(o->target))
        return err_set(err, ERR_USAGE,
                       "give either --target-accuracy or --target-loss");
    return 0;
}

static int
load_job(struct experiment *s, const struct bench_options *o, struct err *err)
{
    const char *name = o->job ? o->job : "the command line";
    int r = s->command ? subject_command.load(s, s->override, s->n_overrides,
                                              &s->job, err)
                       : cmd_load_job(&s->job, o->job, &o->overrides, err);

    if (r != 0)
        return -1;
    if (s->job.max_seconds > 0)
        return err_set(err, ERR_USAGE,
                       "%s: max_seconds: a bench trains to the end; with "
                       "--set max_seconds=0 this job does",
                       name);
    if (json_object_get(s->job.doc.root, "emulate") && !o->quiet)
        fprintf(stderr,
                "ebsp bench: note: what %s emulates itself is left out; "
                "scenarios say what is emulated\n",
                name);
    return 0;
}

static int
make_experiment(struct experiment *s, const struct bench_options *o,
                struct err *err)
{
    s->is_virtual = o->is_virtual;
    s->job_path = o->job;
    s->command = o->program.argv;
    s->override = o->overrides.v;
    s->n_overrides = o->overrides.n;
    s->data_dir = o->data_dir;
    s->workers = (uint32_t)o->workers;
    s->pace_ms = o->pace_ms;
    s->n_seeds = (uint32_t)o->seeds;
    if (load_job(s, o, err) != 0 || set_target(s, o, err) != 0)
        return -1;
    s->first_seed = o->has_seed ? o->seed : s->job.seed;
    for (size_t i = 0; i < o->n_policies; i++)
        if (experiment_add_policy(s, o->policy[i], err) != 0)
            return -1;
    if (o->n_policies == 0 && experiment_add_policy(s, s->job.policy, err) != 0)
        return -1;
    for (size_t i = 0; i < o->n_scenarios; i++)
        if (experiment_add_scenario(s, o->scenario[i], err) != 0)
            return -1;
    if (o->n_scenarios == 0 && experiment_add_scenario(s, NULL, err) != 0)
        return -1;
    if (experiment_read_conventions(s, o->conventions ? o->conventions : "job",
                                    err) != 0)
        return -1;
    return find_baseline(s, o->baseline, err) == 0
               ? experiment_make_cells(s, err)
               : -1;
}

/* A benchmark may replace its own results, but not its job or a scenario. */
static int
open_folder(struct bench *b, const struct bench_options *o, const char *path,
            struct err *err)
{
    static const char *const results[] = {"bench.json", "bench.csv", NULL};
    struct outputs outputs = OUTPUTS_INIT;
    int r;

    outputs_add_input(&outputs, b->experiment.job.doc.name);
    for (size_t i = 0; i < o->n_scenarios; i++)
        outputs_add_input(&outputs, o->scenario[i]);
    outputs.is_benchmark = true;
    r = outputs_check_in(&outputs, path, results, err);
    outputs_release(&outputs);
    return r == 0 ? folder_open(&b->folder, path, &b->experiment, err) : -1;
}

static int
bench(const struct bench_options *o, struct err *err)
{
    struct tuning_notice notice = {"ebsp bench", ""};
    struct bench b = {.jobs = (unsigned)o->jobs,
                      .train_option = o->cluster.v,
                      .n_train_options = o->cluster.n,
                      .tuning = {.effort = TUNING_QUICK},
                      .folder = {.lock = -1}};
    char *out = NULL, name[RUNDIR_SAFE_CAP];
    int r = make_experiment(&b.experiment, o, err);

    if (r == 0 && !o->is_virtual &&
        cluster_is_spare_task(&b.experiment.job, "ebsp bench", stderr))
        r = 1;
    if (r == 0)
        r = subject_get(&b.experiment)->check(&b, err);
    if (r == 0) {
        rundir_safe_name(b.experiment.job.name, name, sizeof name);
        out = o->out ? mem_strdup(o->out) : mem_printf("bench-%s", name);
        r = out ? open_folder(&b, o, out, err) : err_nomem(err);
    }
    if (r == 0 && o->program.argv && !(b.program_runs = bench_name_runs(&b, o)))
        r = err_errno(err, "the current folder");
    if (!o->quiet)
        print_tuning_as(&b.tuning, &notice);
    if (r == 0)
        r = bench_report(&b, o, err);
    folder_close(&b.folder);
    experiment_release(&b.experiment);
    mem_free(b.program_runs);
    mem_free(out);
    if (b.signal) { /* end by the same signal, so that the caller sees it */
        signal(b.signal, SIG_DFL);
        raise(b.signal);
    }
    return r > 0 ? 0 : r;
}

/* ---- other benchmarks ---------------------------------------------------- */

/* `ebsp bench NAME`; a job file of that name is ./NAME. */
static const struct cmd *const parts[] = {&bench_sync, NULL};

static int
run_part(const struct cmd *part, int argc, char **argv, struct err *err)
{
    char name[64];

    (void)str_printf(name, sizeof name, "%s %s", argv[0], part->name);
    /* cppcheck-suppress autoVariables ; only this call reads it */
    argv[1] = name;
    return part->run(argc - 1, argv + 1, err);
}

static int
set_jobs(struct bench_options *o, struct err *err)
{
    if (o->jobs && !o->is_virtual)
        return err_set(err, ERR_USAGE,
                       "--jobs is for --virtual: live runs at the same time "
                       "would slow each other down");
    if (o->jobs == 0)
        o->jobs = machine_count_cpus();
    if (o->jobs > POOL_MAX)
        o->jobs = POOL_MAX;
    return 0;
}

static int
set_hosts(struct bench_options *o, struct err *err)
{
    if (o->is_virtual && (o->cluster.options.hosts || o->cluster.n > 0))
        return err_set(err, ERR_USAGE,
                       "%s is for live runs: with --virtual, --workers and "
                       "--scenario describe the machines",
                       o->cluster.options.hosts ? "--hosts" : o->cluster.v[0]);
    return cluster_override(&o->cluster.options, &o->overrides, err);
}

static int
run(int argc, char **argv, struct err *err)
{
    struct bench_options o = {.seeds = 3, .target = NAN};
    int r;

    for (size_t i = 0; argc > 1 && parts[i]; i++)
        if (!strcmp(argv[1], parts[i]->name))
            return run_part(parts[i], argc, argv, err);
    argc = program_options_take_command(&o.program, argc, argv);
    r = bench_check_options(&argp, argc, argv, o.program.argv, err);
    if (r == 0)
        r = cmd_parse(&argp, argc, argv, &o, err);
    if (r == 0)
        r = bench_pass_on_program(&o, err);
    if (r == 0)
        r = set_jobs(&o, err);
    if (r == 0)
        r = set_hosts(&o, err);
    if (r == 0)
        r = bench(&o, err);
    for (size_t i = 0; i < o.n_policies; i++)
        mem_free(o.policy[i]);
    mem_free(o.policy);
    mem_free(o.scenario);
    for (size_t i = 0; i < o.cluster.n; i++)
        mem_free(o.cluster.v[i]);
    mem_free(o.cluster.v);
    program_options_release(&o.program);
    overrides_release(&o.overrides);
    return r;
}

const struct cmd cmd_bench = {
    .name = "bench",
    .args = "[options] JOB -p SPEC,...",
    .summary = "compare policies over seeds and scenarios",
    .argp = &argp,
    .parts = parts,
    .run = run,
};
