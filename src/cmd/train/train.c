/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp train: the coordinator.  See ebsp-train(1). */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cmd/cmd.h"
#include "cmd/data_open.h"
#include "cmd/load_job.h"
#include "cmd/options/cluster.h"
#include "cmd/options/emulate.h"
#include "cmd/options/overrides.h"
#include "cmd/options/views.h"
#include "cmd/print_tuning.h"
#include "cmd/session.h"
#include "cmd/train/plan.h"
#include "cmd/train/task.h"
#include "core/job/models/models.h"
#include "live/run/models.h"
#include "live/run/prepare.h"
#include "live/run/servers.h"
#include "study/experiment/advice.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct train_options {
    struct session_options session;
    const char *job[MODELS_MAX], *data_dir;
    size_t n_jobs;
    struct tuning tuning;
    bool retune; /* --tune or --exact was given */
};

enum {
    OPT_DATA_DIR = 0x100,
    OPT_TUNE,
    OPT_EXACT,
    OPT_DEVICE,
    OPT_EVAL_DEVICE,
    OPT_BFLOAT16
};

static const struct argp_option options[] = {
    {"device", OPT_DEVICE, "NAME", 0,
     "compute with PyTorch on this device, such as cuda; default native",
     GROUP_JOB},
    {"eval-device", OPT_EVAL_DEVICE, "NAME", 0,
     "evaluate on this one; default: the GPU of the workers here, else native",
     GROUP_JOB},
    {"bfloat16", OPT_BFLOAT16, NULL, 0,
     "let devices compute in bfloat16, by autocast", GROUP_JOB},
    {"tune", OPT_TUNE, "off|quick|full", 0,
     "measure how convolutions are fastest: off, quick or full; default quick",
     GROUP_JOB},
    {"exact", OPT_EXACT, NULL, 0,
     "only direct convolutions, whose rounding errors are the smallest",
     GROUP_JOB},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with one folder or archive per data set; default beside the job",
     GROUP_JOB},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
read_tune(struct tuning *t, const char *arg, struct argp_state *state)
{
    static const char *const efforts[] = {"off", "quick", "full"};

    for (size_t i = 0; i < ARRAY_LEN(efforts); i++)
        if (!strcmp(arg, efforts[i])) {
            t->effort = (enum tuning_effort)i;
            return 0;
        }
    argp_error(state, "--tune: expected off, quick or full, got \"%s\"", arg);
    return EINVAL;
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct train_options *o = state->input;

    switch (key) {
    case ARGP_KEY_INIT:
        session_set_inputs(&o->session, state);
        return 0;
    case OPT_DEVICE:
        return overrides_flag(&o->session.overrides, "device", "device", arg);
    case OPT_EVAL_DEVICE:
        return overrides_flag(&o->session.overrides, "eval_device",
                              "eval-device", arg);
    case OPT_BFLOAT16:
        return overrides_add(&o->session.overrides, "bfloat16", "true",
                             "--bfloat16");
    case OPT_TUNE:
        o->retune = true;
        return read_tune(&o->tuning, arg, state);
    case OPT_EXACT:
        o->retune = true;
        o->tuning.exact = true;
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return overrides_flag(&o->session.overrides, "data_dir", "data-dir",
                              arg);
    case ARGP_KEY_ARG:
        if (o->n_jobs == MODELS_MAX)
            argp_error(state, "expected at most %d jobs", MODELS_MAX);
        else
            o->job[o->n_jobs++] = arg;
        return 0;
    case ARGP_KEY_END:
        if (o->n_jobs == 0 && !o->session.run.resume)
            cmd_no_job(state, "lenet5-digits");
        if (o->n_jobs > 0 && o->session.run.resume)
            argp_error(state,
                       "--resume uses the run's own job: unexpected "
                       "argument \"%s\"",
                       o->job[0]);
        if (o->session.run.resume && o->retune)
            argp_error(state, "--resume RUN keeps how the run is computed; "
                              "--tune and --exact are too much");
        if (o->session.run.resume &&
            overrides_drop(&o->session.overrides, "init_from"))
            argp_error(state, "--resume RUN goes on with its own parameters; "
                              "init_from is for a new run");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {
    {&cluster_argp, 0, NULL, 0}, {&views_argp, 0, NULL, 0},
    {&job_argp, 0, NULL, 0},     {&run_argp, 0, NULL, 0},
    {&emulate_argp, 0, NULL, 0}, {&session_argp, 0, NULL, 0},
    {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "JOB\n--resume RUN",
    .doc = "Train the network of a job with several worker processes."
           "\vExit status: 0 done; 2 usage; 3 job, model or data invalid; 5 "
           "system or network; 6 protocol or authentication; 7 plugin or "
           "policy; 8 workers lost; 9 diverged; 10 target accuracy not "
           "reached.  See ebsp-train(1), ebsp-job(5), ebsp-run(5).",
};

static int
load_job(const struct train_options *o, struct job *j, struct err *err)
{
    const struct overrides *set = &o->session.overrides;
    char *path;
    int r;

    if (!o->session.run.resume)
        return cmd_load_models(j, o->job, o->n_jobs, set, err);
    path = session_find_job(&o->session, err);
    r = path ? models_load(j, &(const char *){path}, 1, set->v, set->n, err)
             : -1;
    mem_free(path);
    return r;
}

/* Prints the notes of every session, and those that only a network has. */
static void
announce(void *session, const struct train *t)
{
    session_announce(session, t);
    if (t->options->quiet)
        return;
    if (t->is_model)
        fprintf(stderr, "%s: ", t->job.name);
    task_print(stderr, t->data);
    /* Without parameter servers all traffic loads one machine. */
    (void)servers_print_obstacle(
        stderr, "ebsp train: note: parameter servers: ", &t->cluster, &t->job);
    if (t->job.workers > 1 && advice_starves_batchnorm(&t->job, t->job.policy))
        fprintf(stderr, "ebsp train: note: %s\n",
                advice_warning_text(ADVICE_SMALL_BATCHNORM));
}

static int
dry_run(const void *ctx, struct train *t, struct err *err)
{
    const struct prepare_options *o = ctx;
    enum tuning_source source;

    if (prepare_dry_run(t, o, err) != 0 ||
        plan_print(stdout, &t->job, t->data, &t->cluster.hosts, t->has_peers,
                   err) != 0)
        return -1;
    if (!t->options->verbose)
        return 0;
    servers_print(stdout, &t->cluster, &t->job, t->servers);
    if (prepare_tune(t, o, &source, err) != 0)
        return -1;
    return plan_print_ways(stdout, &t->job, source, err);
}

static int
prepare_one(const void *ctx, struct train *t, struct err *err)
{
    return prepare_run(t, ctx, err);
}

/* Checks everything before it starts any process. */
static int
run_job(const struct train_options *o, struct train *t, struct err *err)
{
    struct tuning_notice notice = {"ebsp train", " (--tune off: do not)"};
    struct log log = {.console = stderr, .console_level = LOG_WARN};
    struct prepare_options prepare = {
        .tuning = o->tuning, .retune = o->retune, .log = &log};
    int r;

    if (load_job(o, &t->job, err) != 0 ||
        job_set_data_dir(&t->job, o->data_dir, err) != 0)
        return -1;
    r = session_check(&o->session, t, err);
    if (r != 0)
        return r;
    if (!o->session.run.quiet)
        print_tuning_as(&prepare.tuning, &notice);
    if (o->session.dry_run)
        return run_models_prepare(t, dry_run, &prepare, err);
    if (!o->session.run.quiet)
        prepare.open_data = cmd_open_data;
    return run_models_prepare(t, prepare_one, &prepare, err) == 0
               ? train_run(t, err)
               : -1;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct train_options o = {.tuning = {.effort = TUNING_QUICK}};
    struct train t;
    bool is_new;
    int r;

    session_init(&o.session, &t, "ebsp train");
    o.session.handlers.on_announce = announce;
    r = cmd_parse(&argp, argc, argv, &o, err);
    is_new = !o.session.run.resume;
    if (r == 0)
        r = session_begin(&o.session, err);
    if (is_new && o.session.run.resume) { /* restarted: it has copies of both */
        (void)overrides_drop(&o.session.overrides, "init_from");
        (void)overrides_drop(&o.session.overrides, "distill.teacher");
    }
    if (r == 0)
        r = run_job(&o, &t, err);
    session_end(&o.session, &t);
    return r > 0 ? 0 : r;
}

const struct cmd cmd_train = {
    .name = "train",
    .args = "[options] JOB",
    .summary = "train a network with several worker processes",
    .argp = &argp,
    .run = run,
};
