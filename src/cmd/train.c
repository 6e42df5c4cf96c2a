/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp train: the coordinator.  See ebsp-train(1). */
#include "base/buf.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/data_open.h"
#include "cmd/options/cluster.h"
#include "cmd/options/emulate.h"
#include "cmd/options/overrides.h"
#include "cmd/options/views.h"
#include "cmd/plan.h"
#include "cmd/session.h"
#include "experiment/advice.h"
#include "job/tuning.h"
#include "ledger/init_from.h"
#include "run/servers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct train_options {
    struct session_options session;
    const char *job, *data_dir;
    struct tuning tuning;
    bool retune; /* --tune or --exact was given */
};

enum { OPT_DATA_DIR = 0x100, OPT_TUNE, OPT_EXACT };

static const struct argp_option options[] = {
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
        if (state->arg_num > 0)
            argp_error(state, "expected one job, got \"%s\" too", arg);
        o->job = arg;
        return 0;
    case ARGP_KEY_END:
        if (!o->job && !o->session.run.resume)
            cmd_no_job(state, "lenet5-digits");
        if (o->job && o->session.run.resume)
            argp_error(state,
                       "--resume uses the run's own job: unexpected "
                       "argument \"%s\"",
                       o->job);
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
    char *path;
    int r;

    if (!o->session.run.resume)
        return job_load_named(j, o->job, o->session.overrides.v,
                              o->session.overrides.n, err);
    path = session_find_job(&o->session, err);
    r = path ? job_load(j, path, o->session.overrides.v, o->session.overrides.n,
                        err)
             : -1;
    mem_free(path);
    return r;
}

static void
print_slow(void *ctx)
{
    (void)ctx;
    fflush(stdout); /* the plan first, when both go to the same file */
    fprintf(stderr, "ebsp train: measuring which convolutions are fastest "
                    "(--tune off: do not)\n");
}

/* A resumed run keeps its ways, even where nothing was measured.  Options
 * come before the ways in a saved job. */
static struct tuning_task *
begin_tuning(const struct train_options *o, struct job *j, struct err *err)
{
    const struct tuning off = {.effort = TUNING_OFF};
    struct tuning tuning = o->tuning;

    tuning.slow = o->session.run.quiet ? NULL : print_slow;
    if (o->session.run.resume) /* --supervise may have set it */
        return tuning_begin(j, &off, err);
    if (o->retune && tuning_remove(j, err) != 0)
        return NULL;
    return tuning_begin(j, &tuning, err);
}

static int
dry_run(const struct train_options *o, struct train *t, struct err *err)
{
    enum tuning_source source;
    struct tuning_task *tuning;
    int r;

    if (plan_print(stdout, &t->job, t->data, &t->cluster.hosts, t->has_peers,
                   err) != 0)
        return -1;
    if (!o->session.run.verbose)
        return 0;
    servers_print(stdout, &t->cluster, &t->job, t->servers);
    tuning = begin_tuning(o, &t->job, err);
    r = tuning ? tuning_end(tuning, &source, err) : -1;
    tuning_free(tuning);
    return r == 0 ? plan_print_ways(stdout, &t->job, source, err) : -1;
}

/* Reports what keeps parameter servers from speeding up the run: the network
 * traffic then loads one machine. */
static void
warn_of_obstacle(const struct train *t)
{
    if (!t->options->quiet)
        (void)servers_print_obstacle(
            stderr, "ebsp train: note: parameter servers: ", &t->cluster,
            &t->job);
}

/* Drops parameter servers on hosts that workers cannot connect to. */
static int
try_servers(struct train *t, struct err *err)
{
    char note[SERVERS_CAP_NOTE];

    if (servers_try_links(&t->cluster, &t->job, &t->servers, note, err) != 0)
        return -1;
    if (*note && !t->options->quiet)
        fprintf(stderr, "ebsp train: note: parameter servers: %s\n", note);
    return 0;
}

/* More workers than one average more samples in an update, unless they share
 * them: the network then learns less in an epoch. */
static void
warn_of_fewer_updates(const struct job *j)
{
    double more = (double)j->workers * j->batch /
                  (j->global_batch ? j->global_batch : j->batch);

    if (!json_doc_origin(&j->doc, "workers") || more < 1.5)
        return; /* the job file itself chooses workers and mini-batch */
    if (j->global_batch)
        fprintf(stderr,
                "ebsp train: note: %u workers need a sample each: an update "
                "of all has %.3g times the samples of global_batch, and an "
                "epoch as many times fewer updates\n",
                j->workers, more);
    else
        fprintf(stderr,
                "ebsp train: note: an update of all %u workers has %u samples, "
                "so an epoch has up to %.3g times fewer updates than with one "
                "worker; \"global_batch\": %u in place of \"batch\" keeps what "
                "is learned\n",
                j->workers, j->workers * j->batch, more, j->batch);
}

static void
warn_of_batchnorm(const struct train *t)
{
    if (!t->options->quiet && t->job.workers > 1 &&
        advice_starves_batchnorm(&t->job, t->job.policy))
        fprintf(stderr, "ebsp train: note: %s\n",
                advice_warning_text(ADVICE_SMALL_BATCHNORM));
}

/* Checks the model that the run begins with, and says what of it is not
 * used. */
static int
check_start(const struct train_options *o, const struct train *t,
            struct err *err)
{
    struct log log = {.console = stderr, .console_level = LOG_WARN};
    struct init_notes notes = {.log = &log,
                               .encoding = t->data ? t->data->encoding : NULL,
                               .text = BUF_INIT(1 << 20)};
    char shown[4096];
    int r =
        o->session.run.resume ? 0 : init_from_read(&t->job, NULL, &notes, err);
    const char *line = notes.text.data;

    while (r == 0 && !o->session.run.quiet && line && *line) {
        size_t n = strcspn(line, "\n");

        fprintf(stderr, "ebsp train: note: %s\n",
                str_escape(shown, sizeof shown, line, n));
        line += n + (line[n] == '\n');
    }
    buf_release(&notes.text);
    return r;
}

/* A dry run goes on without them. */
static int
open_data(const struct train_options *o, struct train *t, struct err *err)
{
    struct err missing = ERR_INIT;
    char shown[STR_SHOWN];
    int r = o->session.dry_run || o->session.run.quiet
                ? job_open_data(&t->job, NULL, &t->data, &t->augment,
                                o->session.dry_run ? &missing : err)
                : cmd_open_data(&t->job, &t->data, &t->augment, err);

    if (r != 0 && !o->session.dry_run)
        return -1;
    if (r == 0 && *t->data->note)
        fprintf(stderr, "ebsp train: warning: %s: %s\n", t->data->source,
                t->data->note);
    if (r == 0 && !o->session.run.quiet && !o->session.run.resume)
        warn_of_fewer_updates(&t->job);
    if (check_start(o, t, err) != 0)
        return -1;
    if (r != 0)
        fprintf(stderr, "ebsp train: warning: %s\n",
                str_show(shown, missing.text));
    return 0;
}

/* Convolutions are measured while the data are read. */
static int
prepare(const struct train_options *o, struct train *t, struct err *err)
{
    struct tuning_task *tuning = begin_tuning(o, &t->job, err);
    enum tuning_source source;
    int r = tuning ? open_data(o, t, err) : -1;

    if (r == 0) {
        session_announce(&o->session, t);
        warn_of_obstacle(t);
        warn_of_batchnorm(t);
        r = tuning_end(tuning, &source, err);
    }
    tuning_free(tuning);
    return r == 0 ? try_servers(t, err) : -1;
}

/* Checks everything before it starts any process. */
static int
run_job(const struct train_options *o, struct train *t, struct err *err)
{
    if (load_job(o, &t->job, err) != 0 ||
        job_set_data_dir(&t->job, o->data_dir, err) != 0 ||
        session_check(&o->session, t, err) != 0)
        return -1;
    if (o->session.dry_run)
        return open_data(o, t, err) == 0 ? dry_run(o, t, err) : -1;
    return prepare(o, t, err) == 0 ? train_run(t, err) : -1;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct train_options o = {.tuning = {.effort = TUNING_QUICK}};
    struct train t;
    int r;

    session_init(&o.session, &t, "ebsp train");
    r = cmd_parse(&argp, argc, argv, &o, err);
    if (r == 0)
        r = session_begin(&o.session, err);
    if (o.session.run.resume) /* restarted: it has its own parameters */
        (void)overrides_drop(&o.session.overrides, "init_from");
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
