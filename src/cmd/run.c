/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp run: the coordinator of a user's own training loop.  See ebsp-run(1). */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/cluster.h"
#include "cmd/options/program.h"
#include "cmd/options/views.h"
#include "cmd/options/words.h"
#include "cmd/session.h"
#include "core/checkpoint/rescue.h"
#include "core/job/plugin.h"
#include "core/job/program_env.h"
#include "live/run/prepare.h"

#include <stdio.h>

struct options {
    struct session_options session;
    struct program_options program;
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;

    (void)arg;
    switch (key) {
    case ARGP_KEY_INIT:
        session_set_inputs(&o->session, state);
        state->child_inputs[SESSION_CHILDREN] = &o->program;
        return 0;
    case ARGP_KEY_END:
        program_options_pass_on(&o->program, &o->session.run.cluster);
        if (!o->program.argv && !o->session.run.resume)
            argp_error(
                state,
                "expected a command, as in: ebsp run -n 2 -- python3 train.py");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {
    {&program_cluster_argp, 0, NULL, 0}, {&views_argp, 0, NULL, 0},
    {&program_job_argp, 0, NULL, 0},     {&program_run_argp, 0, NULL, 0},
    {&emulate_argp, 0, NULL, 0},         {&session_argp, 0, NULL, 0},
    {&program_argp, 0, NULL, 0},         {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .parser = parse,
    .children = children,
    .args_doc = "-- COMMAND...\n--resume RUN [-- COMMAND...]",
    .doc = "Train with a program of your own, such as a PyTorch script, as the "
           "workers."
           "\vExit status: 1 the program has failed; the others as of ebsp "
           "train.  See ebsp-run(1), ebsp-python(7), ebsp-client(3).",
};

/* An option that only "ebsp train" has. */
static int
refuse_option(const struct word *w, struct err *err)
{
    const struct word_option *known;
    struct word_table train;

    word_table_init(&train, cmd_train.argp);
    known = w->is_short ? NULL : word_table_long(&train, w->name, w->name_len);
    if (!known)
        return 0;
    return err_set(err, ERR_USAGE,
                   "--%s: network, data and epochs are the program's business; "
                   "its own options stand behind its name",
                   known->real->name);
}

/* The first argument begins the command, also without "--". */
static int
take_command(struct program_options *o, int *argc, char **argv, struct err *err)
{
    struct word_table table;
    struct words words = WORDS_INIT(&table, *argc, argv);
    struct word w;

    word_table_init(&table, &argp);
    while (!o->argv && words_next(&words, &w)) {
        if (!w.name) {
            o->argv = argv + w.at;
            *argc = w.at;
        } else if (!w.option && refuse_option(&w, err) != 0) {
            return -1;
        }
    }
    return 0;
}

static void
print_plan(const struct train *t)
{
    const struct hosts *h = &t->cluster.hosts;
    char shown[STR_SHOWN];

    printf("command  %s\n", t->job.program.text);
    printf("folder   %s\n", str_show(shown, t->job.program.dir));
    printf("policy   %s\n", str_show(shown, t->policy.spec));
    if (t->options->is_policy_open && t->job.program.is_lockstep)
        puts("         or bsp, if the script calls ebsp.join");
    else if (t->options->is_policy_open && t->job.program.joins_trainers)
        puts("         or balance, if the script has a trainer");
    printf("workers  %u on%s", t->job.workers,
           h->n || h->takes_joiners ? "" : " this machine");
    for (size_t i = 0; i < h->n; i++)
        printf("%s %s", i ? "," : "", str_show(shown, h->v[i].name));
    if (h->takes_joiners)
        printf("%s joiners", h->n ? " and" : "");
    putchar('\n');
    if (t->servers > 0)
        printf("servers  %u\n", t->servers);
}

static int
load_job(const struct options *o, struct job *j, struct err *err)
{
    const struct session_options *s = &o->session;
    char *path = NULL;
    int r;

    if (s->run.resume && !(path = session_find_job(s, err)))
        return -1;
    r = job_load_program(j, path, o->program.argv, s->overrides.v,
                         s->overrides.n, err);
    mem_free(path);
    return r;
}

static bool
has_script(const struct program *p, const char *dir)
{
    for (size_t i = 0; p->argv[i]; i++)
        if (*p->argv[i] != '/' && fs_has(dir, p->argv[i]) &&
            program_is_script(p->argv[i]))
            return true;
    return false;
}

static bool
lacks_folder(const struct options *o, const struct job *j)
{
    char *dir = fs_home(j->program.dir);
    bool lacks = dir && !fs_is_dir(dir) && !o->program.dir &&
                 (*o->program.send || cluster_has_local_host(j));

    mem_free(dir);
    return lacks;
}

/* A run directory that a worker has left names a folder of the lost machine.
 * If this one needs that folder and lacks it, the program runs in the current
 * folder, or else where it ran on that worker's host. */
static int
move_rescued(struct options *o, struct job *j, struct err *err)
{
    const char *run = o->session.run.resume;
    char *dir = run && lacks_folder(o, j) ? rescue_read_program_dir(run) : NULL;
    struct program_options moved = {.send = {*o->program.send}};
    char shown[STR_SHOWN];
    int r;

    if (!dir)
        return 0;
    if (fs_is_dir(dir) && !*moved.send && !has_script(&j->program, "."))
        moved.dir = dir;
    job_release(j);
    r = program_options_override_dir(&moved, &o->session.overrides, err);
    mem_free(dir);
    if (r != 0 || load_job(o, j, err) != 0)
        return -1;
    if (!o->session.run.quiet)
        fprintf(stderr,
                "ebsp run: note: this machine lacks the run's folder, so the "
                "program runs in %s; --chdir names another\n",
                str_show(shown, j->program.dir));
    return 0;
}

static int
choose_balance(struct options *o, struct err *err)
{
    return overrides_add(&o->session.overrides, "policy", "balance",
                         "the script's trainer") == 0
               ? 0
               : err_nomem(err);
}

/* Replaces the job by one under balance if the command seems to have no line,
 * and if the options allow that policy.  The overrides stay as they are. */
static int
guess_policy(struct options *o, struct train *t, struct err *err)
{
    struct err ignored = ERR_INIT;
    struct policy_lib lib = {0};
    bool fits;

    if (!t->options->is_policy_open || train_get_old_dir(t) ||
        !t->job.program.joins_trainers ||
        !program_env_may_join_by_itself(&t->job.program, t->program_env.data))
        return 0;
    if (choose_balance(o, err) != 0)
        return -1;
    job_release(&t->job);
    fits = load_job(o, &t->job, &ignored) == 0 &&
           job_open_policy(&t->job, &lib, &ignored) == 0;
    policy_lib_close(&lib);
    overrides_drop_last(&o->session.overrides);
    if (fits)
        return 0;
    job_release(&t->job);
    return load_job(o, &t->job, err);
}

/* Workers that skip each other's steps must draw their samples in the same
 * order.  A script that imports ebsp keeps its own random numbers. */
static int
guess_seeds(struct train *t, struct err *err)
{
    struct program *p = &t->job.program;

    if (t->options->is_policy_open || p->is_lockstep || !p->joins_trainers ||
        json_object_get(t->job.doc.root, "same_seeds") || p->model.t.n > 0 ||
        !program_env_may_join_by_itself(p, t->program_env.data))
        return 0;
    return program_set_same_seeds(&t->job, err);
}

static int
run_program(struct options *o, struct train *t, struct err *err)
{
    int r;

    t->program_env.max = JSON_MAX_BYTES;
    if (load_job(o, &t->job, err) != 0 || move_rescued(o, &t->job, err) != 0 ||
        program_env_describe(&t->job.program, &t->program_env, err) != 0)
        return -1;
    o->session.run.is_policy_open = program_is_policy_open(&t->job);
    if (guess_policy(o, t, err) != 0)
        return -1;
    r = session_check(&o->session, t, err);
    if (r != 0)
        return r;
    if (o->session.dry_run) {
        print_plan(t);
        return 0;
    }
    if (guess_seeds(t, err) != 0)
        return -1;
    if (!o->session.run.unstarted)
        session_announce(&o->session, t);
    return prepare_servers(t, err) == 0 ? train_run(t, err) : -1;
}

/* The script joins in another way than its files have suggested, and the
 * workers are set up for the wrong policy.  So the run is planned and started
 * again. */
static int
run_again(struct options *o, struct train *t, struct err *err)
{
    bool has_line = t->job.program.is_lockstep;
    const char *policy = has_line ? "bsp" : "balance";

    if (!o->session.run.quiet)
        fprintf(stderr,
                "ebsp run: note: the script %s, so it starts again "
                "under the policy %s; -p %s saves the first start\n",
                has_line ? "calls ebsp" : "needs lockstep", policy, policy);
    session_begin_again(&o->session, t);
    if (!has_line && choose_balance(o, err) != 0)
        return -1;
    return run_program(o, t, err);
}

/* The program's traceback ends the message, and is too long for a struct err.
 */
static void
print_failure(const struct train *t, struct err *err)
{
    char text[4 * sizeof err->text];

    fprintf(stderr, "ebsp run: %s\n%s",
            str_escape_lines(text, sizeof text, err->text), t->last_lines.data);
    *err->text = '\0';
}

static int
run(int argc, char **argv, struct err *err)
{
    struct options o = {0};
    struct train t;
    int r;

    session_init(&o.session, &t, "ebsp run");
    r = take_command(&o.program, &argc, argv, err);
    if (r == 0)
        r = cmd_parse(&argp, argc, argv, &o, err);
    if (r == 0)
        r = session_begin(&o.session, err);
    if (r == 0)
        r = program_options_override(&o.program, &o.session.overrides, err);
    if (r == 0)
        r = run_program(&o, &t, err);
    while (r == 0 && t.unstarted)
        r = run_again(&o, &t, err);
    if (r < 0 && t.last_lines.len > 0)
        print_failure(&t, err);
    program_options_release(&o.program);
    session_end(&o.session, &t);
    return r > 0 ? 0 : r;
}

const struct cmd cmd_run = {
    .name = "run",
    .args = "[options] -- COMMAND...",
    .summary = "train with a program of your own as the workers",
    .argp = &argp,
    .run = run,
};
