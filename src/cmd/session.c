/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/session.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/spool.h"
#include "base/os/ticker.h"
#include "cmd/cmd.h"
#include "cmd/options/cluster.h"
#include "cmd/options/numbers.h"
#include "cmd/session_result.h"
#include "core/rundir/rundir.h"
#include "hosts/check/slots.h"
#include "live/run/models.h"
#include "live/run/preflight.h"
#include "live/run/requeue.h"
#include "live/run/tunnels.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define MAX_RESTARTS 1000000

/* ---- options ------------------------------------------------------------- */

enum {
    OPT_JSON = 0x700, /* apart from the keys of the subcommands */
    OPT_DRY_RUN,
    OPT_SUPERVISE,
    OPT_MAX_COORDINATOR_RESTARTS,
    OPT_RESUME,
    OPT_INVITE,
    OPT_ADVERTISE,
    OPT_TRANSPORT,
    OPT_ECHO,
    OPT_FIXED
};

static const struct argp_option options[] = {
    {"run-dir", 'r', "DIR", 0,
     "what the run leaves behind goes here; default "
     "runs/NAME-DATE-TIME",
     4},
    {"supervise", OPT_SUPERVISE, NULL, 0,
     "continue by itself when the coordinator crashes", GROUP_FAILURES},
    {"max-coordinator-restarts", OPT_MAX_COORDINATOR_RESTARTS, "N", 0,
     "with --supervise: so often at most, default 3", GROUP_FAILURES},
    {"resume", OPT_RESUME, "RUN", 0,
     "continue the run in this directory from its newest checkpoint", 5},
    {"invite", OPT_INVITE, "FILE", 0,
     "write an invitation for \"ebsp join\" on any machine; -n is then how "
     "many "
     "workers to wait for, those of --hosts among them",
     GROUP_MACHINES},
    {"advertise", OPT_ADVERTISE, "HOST[:PORT]", 0,
     "the address in invitations, if a port is forwarded to this machine",
     GROUP_MACHINES},
    {"transport", OPT_TRANSPORT, "auto|tcp", 0,
     "auto (workers on this machine share memory with the coordinator) or tcp; "
     "default auto, but tcp with --tls=always",
     GROUP_MACHINES},
    {"echo", OPT_ECHO, NULL, 0,
     "measure: workers answer at once with a fraction of the parameters "
     "instead of a gradient",
     GROUP_EMULATION},
    {"fixed", OPT_FIXED, "SHARE", 0,
     "this share of the pace is the fixed cost of a pass, which no size of a "
     "mini-batch changes (job: emulate.fixed)",
     GROUP_EMULATION},
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"dry-run", OPT_DRY_RUN, NULL, 0, "print the plan, start nothing",
     GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "print summary.json on standard output",
     GROUP_OUTPUT},
    {"quiet", 'q', NULL, 0, "no progress, no result", GROUP_OUTPUT},
    {"verbose", 'v', NULL, 0, "log on standard error; twice: more",
     GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse_fixed(struct session_options *o, const char *arg,
            struct argp_state *state)
{
    char text[32];
    double share;

    cmd_real(state, "fixed", arg, NUMBER_SHARE, 0, 1, &share);
    snprintf(text, sizeof text, "%.15g", share);
    return overrides_flag(&o->overrides, "emulate.fixed", "fixed", text);
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct session_options *o = state->input;

    switch (key) {
    case OPT_TRANSPORT:
        o->run.no_sharing = strcmp(arg, "tcp") == 0;
        if (!o->run.no_sharing && strcmp(arg, "auto") != 0)
            argp_error(state, "--transport: expected auto or tcp, got \"%s\"",
                       arg);
        return 0;
    case OPT_INVITE:
        if (!*arg || strcmp(arg, "-") == 0)
            argp_error(state, "--invite: expected a file, got \"%s\"", arg);
        o->run.invite = arg;
        return 0;
    case OPT_ADVERTISE:
        o->run.advertise = arg;
        return 0;
    case OPT_ECHO:
        o->run.echo = true;
        return 0;
    case OPT_FIXED:
        return parse_fixed(o, arg, state);
    case 'r':
        o->run.run_dir = arg;
        return 0;
    case OPT_RESUME:
        o->run.resume = arg;
        return 0;
    case OPT_SUPERVISE:
        o->supervise = true;
        return 0;
    case OPT_MAX_COORDINATOR_RESTARTS:
        cmd_count(state, "max-coordinator-restarts", arg, 0, MAX_RESTARTS,
                  &o->max_coordinator_restarts);
        return 0;
    case OPT_DRY_RUN:
        o->dry_run = o->run.cluster.is_dry = true;
        return 0;
    case OPT_JSON:
        o->json = true;
        return 0;
    case 'q':
        o->run.quiet = true;
        return 0;
    case 'v':
        o->run.verbose++;
        return 0;
    case ARGP_KEY_END:
        if (o->run.resume && !*o->run.resume)
            argp_error(state, "--resume: expected a run directory, got \"\"");
        if (o->run.resume && o->run.run_dir)
            argp_error(state, "--resume continues in its own run directory");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp session_argp = {.options = options, .parser = parse};

void
session_init(struct session_options *o, struct train *t, const char *command)
{
    *o = (struct session_options){.run = {.cluster = CLUSTER_OPTIONS_INIT,
                                          .handlers = &o->handlers,
                                          .ctx = o},
                                  .max_coordinator_restarts = 3,
                                  .supervised = SUPERVISED_INIT};
    o->run.command = o->supervised.command = command;
    *t = (struct train){.options = &o->run, .views = VIEWS_INIT};
}

void
session_set_inputs(struct session_options *o, struct argp_state *state)
{
    void *input[SESSION_CHILDREN] = {&o->run.cluster, &o->run.views,
                                     &o->overrides,   &o->overrides,
                                     &o->emulate,     o};

    memcpy(state->child_inputs, input, sizeof input);
}

/* ---- a new run, or one that goes on -------------------------------------- */

static int
print_summary(const char *run, struct err *err)
{
    char *path = fs_join(run, "summary.json");
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = path ? fs_read(path, &text, err) : err_nomem(err);

    if (r == 0)
        fwrite(text.data, 1, text.len, stdout);
    buf_release(&text);
    mem_free(path);
    return r;
}

/* Resumes the run in a job that Slurm has restarted.  Returns 1 if the run is
 * complete already. */
static int
take_requeued(struct session_options *o, struct err *err)
{
    enum requeue found;

    if (o->run.resume || o->dry_run || !slurm_is_restarted(getenv))
        return 0;
    if (!o->run.run_dir) {
        fprintf(stderr,
                "%s: note: Slurm has started this job again; "
                "with --run-dir the run would go on\n",
                o->run.command);
        return 0;
    }
    if (requeue_find(o->run.run_dir, &found, err) != 0)
        return -1;
    if (found == REQUEUE_DONE) {
        fprintf(stderr, "%s: %s is done already\n", o->run.command,
                o->run.run_dir);
        return o->json && print_summary(o->run.run_dir, err) != 0 ? -1 : 1;
    }
    if (found == REQUEUE_GOES_ON) {
        fprintf(stderr, "%s: Slurm has started this job again: %s continues\n",
                o->run.command, o->run.run_dir);
        o->run.resume = o->run.run_dir;
        o->run.run_dir = NULL;
    }
    return 0;
}

static void
on_note(void *ctx, const char *line)
{
    (void)ctx;
    fprintf(stderr, "%s\n", line);
}

/* The default policy does not train what a script trains alone. */
static void
tell_of_default(const struct session_options *o, const struct job *j)
{
    if (o->run.is_policy_open && !j->program.is_lockstep && j->workers > 1 &&
        !o->run.quiet)
        fprintf(stderr,
                "%s: note: the default policy bsp multiplies the mini-batch "
                "by %u, the number of workers; -p balance does not\n",
                o->run.command, j->workers);
}

static void
on_begin(void *ctx, const struct train *t, const char *run)
{
    const struct session_options *o = ctx;

    tell_of_default(o, &t->job);
    supervised_report_begin(&o->supervised, run);
}

int
session_begin(struct session_options *o, struct err *err)
{
    int r = cluster_override(&o->run.cluster, &o->overrides, err);

    o->run.owns_stdout = o->json;
    o->handlers.on_note = on_note;
    o->handlers.on_begin = on_begin;
    if (o->json)
        o->handlers.on_result = session_print_json;
    else if (!o->run.quiet)
        o->handlers.on_result = session_print_result;
    if (r == 0)
        r = emulate_override(&o->emulate, &o->overrides, err);
    if (r == 0)
        r = take_requeued(o, err);
    if (r == 0 && o->supervise && !o->dry_run)
        r = supervise((uint32_t)o->max_coordinator_restarts, &o->supervised,
                      err);
    if (r == 0)
        spool_begin();
    if (r == 0 && *o->supervised.run) { /* restarted by supervise */
        o->run.resume = o->supervised.run;
        o->run.run_dir = NULL;
        o->run.is_restarted = true;
    }
    o->run.cluster.resumed = o->run.resume;
    o->run.cluster.is_supervised = o->supervised.report_fd >= 0;
    o->run.cluster.takes_joiners =
        o->run.invite || (o->run.resume && roster_exists(o->run.resume));
    return r;
}

char *
session_find_job(const struct session_options *o, struct err *err)
{
    char *path;

    if (rundir_check(o->run.resume, err) != 0) {
        err_wrap(err, "resume");
        return NULL;
    }
    path = fs_join(o->run.resume, "job.json");
    if (!path)
        err_nomem(err);
    return path;
}

/* ---- before any process -------------------------------------------------- */

/* Without remote workers nothing is encrypted, so --insecure has no effect. */
static void
warn_of_no_use(const struct train *t)
{
    if (t->options->cluster.insecure && !*t->cluster.remote)
        fprintf(stderr,
                "%s: note: --insecure changes nothing: no "
                "worker is on another machine\n",
                t->options->command);
}

/* Supervision without checkpoints restarts from the beginning. */
static void
warn_of_loss(const struct session_options *o, const struct job *j)
{
    if (o->supervise && !*o->supervised.run && !(j->checkpoint_every > 0) &&
        !(j->checkpoint_minutes > 0))
        fprintf(
            stderr,
            "%s: warning: checkpoint_every is 0, and so is "
            "checkpoint_minutes: after a crash the run begins from the start\n",
            o->run.command);
}

/* Only an explicit --max-workers lets an option name a rank that comes later.
 * Within the default room for growth such a rank is probably a typing error. */
static uint32_t
count_named_ranks(const struct job *j)
{
    return j->faults.max_workers ? faults_max_workers(&j->faults, j->workers)
                                 : j->workers;
}

int
session_check(const struct session_options *o, struct train *t, struct err *err)
{
    if (cluster_is_spare_task(&t->job, o->run.command, stderr))
        return 1;
    if (!o->run.quiet)
        ticker_allow_notes();
    if (cluster_init(&t->cluster, &o->run.cluster, &t->job, err) != 0)
        return -1;
    tunnels_show_notes(t);
    if (slots_settle(&t->cluster, &t->job, err) != 0 ||
        emulate_check(&o->emulate, count_named_ranks(&t->job), err) != 0)
        return -1;
    return preflight_check(t, err);
}

void
session_announce(const struct session_options *o, const struct train *t)
{
    char before[32];

    snprintf(before, sizeof before, "%s: ", o->run.command);
    if (!o->run.quiet)
        cluster_print_allocation(stderr, before, &t->cluster, &t->job);
    warn_of_loss(o, &t->job);
    warn_of_no_use(t);
}

/* ---- the end of the run -------------------------------------------------- */

static void
release_train(struct train *t)
{
    dataset_free(t->data);
    run_models_release(t);
    policy_lib_close(&t->policy);
    cluster_release(&t->cluster);
    roster_release(&t->roster);
    views_stop(&t->views, NULL);
    job_release(&t->job);
    buf_release(&t->program_env);
    buf_release(&t->last_lines);
}

void
session_begin_again(struct session_options *o, struct train *t)
{
    mem_free(o->unstarted);
    o->run.unstarted = o->unstarted = t->unstarted;
    o->run.resume = NULL;
    release_train(t);
    *t = (struct train){.options = &o->run, .views = VIEWS_INIT};
}

void
session_end(struct session_options *o, struct train *t)
{
    release_train(t);
    mem_free(o->unstarted);
    overrides_release(&o->overrides);
    emulate_release(&o->emulate);
    spool_end();
    if (t->signal) { /* so that the caller sees it */
        fflush(stdout);
        signal(t->signal, SIG_DFL);
        raise(t->signal);
    }
}
