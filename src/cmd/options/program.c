/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/program.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/gpu_groups.h"
#include "cmd/cmd.h"
#include "core/job/program_env.h"
#include "hosts/cluster/cluster.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    OPT_CHDIR = 0x800, /* apart from the keys of the subcommands */
    OPT_BATCH_NORM,
    OPT_DDP,
    OPT_ENV,
    OPT_GPU_GROUPS,
    OPT_MAX_BATCH,
    OPT_MINI_BATCHES,
    OPT_MOVEMENTS,
    OPT_NO_AUTO_JOIN,
    OPT_NO_CHECKS,
    OPT_NO_PROTECT_FILES,
    OPT_JOIN_LIMIT,
    OPT_SEND,
    OPT_SEND_ENV,
    OPT_SEND_LIMIT,
    OPT_FETCH_LIMIT
};

static const struct argp_option options[] = {
    {NULL, 0, NULL, 0, "The program:", GROUP_PROGRAM},
    {"batch-norm", OPT_BATCH_NORM, "WAY", 0,
     "BatchNorm takes the statistics of all workers (sync) or of its own "
     "(local); default auto (job: batch_norm)",
     GROUP_PROGRAM},
    {"chdir", OPT_CHDIR, "DIR", 0,
     "its folder on every host; default the current one", GROUP_PROGRAM},
    {"ddp", OPT_DDP, NULL, 0,
     "it is a script for torchrun, which runs unchanged", GROUP_PROGRAM},
    {"env", OPT_ENV, "NAME[=VALUE]", 0,
     "a variable that it gets on every host; may be repeated", GROUP_PROGRAM},
    {"gpu-groups", OPT_GPU_GROUPS, "GROUPS", 0,
     "the GPUs of each worker of a host, as in 0+1,2 or all; default one each "
     "(job: gpu_groups)",
     GROUP_PROGRAM},
    {"join-limit", OPT_JOIN_LIMIT, "T", 0,
     "seconds from its start until it has joined; default 600", GROUP_PROGRAM},
    {"max-batch", OPT_MAX_BATCH, "RANK:N", 0,
     "under -p balance this worker (or all, or 2-5) gets at most N samples of "
     "a mini-batch; may be repeated (job: max_batch)",
     GROUP_PROGRAM},
    {"mini-batches", OPT_MINI_BATCHES, "WAY", 0,
     "under -p balance the mini-batches that a trainer or accelerate "
     "accumulates go to the workers whole or cut; with split an unchanged "
     "loop has its modules' calls split instead; default auto (job: "
     "mini_batches)",
     GROUP_PROGRAM},
    {"movements", OPT_MOVEMENTS, "WAY", 0,
     "where whole steps are dealt, add or average how far they move the "
     "model; default auto (job: movements)",
     GROUP_PROGRAM},
    {"no-auto-join", OPT_NO_AUTO_JOIN, NULL, 0,
     "a training joins only if its script calls ebsp for that "
     "(job: auto_join)",
     GROUP_PROGRAM},
    {"no-checks", OPT_NO_CHECKS, NULL, 0,
     "under -p balance nothing checks whether the model is that of the script "
     "alone (job: checks)",
     GROUP_PROGRAM},
    {"no-protect-files", OPT_NO_PROTECT_FILES, NULL, 0,
     "every worker writes the script's files and opens its trackers "
     "(job: protect_files)",
     GROUP_PROGRAM},
    {"send", OPT_SEND, "DIR", 0,
     "copy this folder to the hosts, without what git ignores, and run it "
     "there; may be repeated for further folders and files",
     GROUP_PROGRAM},
    {"send-env", OPT_SEND_ENV, NULL, 0,
     "install the packages of this Python environment on the hosts; implies "
     "--send-ebsp",
     GROUP_PROGRAM},
    {"send-limit", OPT_SEND_LIMIT, "SIZE[:FILES]", 0,
     "the most that --send copies; default " SEND_DEFAULT_LIMIT, GROUP_PROGRAM},
    {"fetch-limit", OPT_FETCH_LIMIT, "SIZE[:FILES]", 0,
     "the most that comes back from each host after --send; "
     "default " FETCH_DEFAULT_LIMIT,
     GROUP_PROGRAM},
    {NULL, 0, NULL, 0, NULL, 0},
};

static const char *
check_limit(struct argp_state *state, const char *option, const char *arg)
{
    struct err err = ERR_INIT;
    struct send_limit limit;

    if (send_limit_parse(&limit, arg, &err) != 0)
        argp_error(state, "--%s: %s", option, err.text);
    return arg;
}

static void
add_sent(struct program_options *o, const char *arg, struct argp_state *state)
{
    size_t n = 0;

    while (o->send[n])
        n++;
    if (n < SEND_MAX_PATHS)
        o->send[n] = arg;
    else
        argp_error(state, "--send: expected at most %d", SEND_MAX_PATHS);
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct program_options *o = state->input;
    struct err err = ERR_INIT;

    switch (key) {
    case OPT_CHDIR:
        o->dir = arg;
        return 0;
    case OPT_SEND:
        add_sent(o, arg, state);
        return 0;
    case OPT_SEND_ENV:
        o->send_env = true;
        return 0;
    case OPT_SEND_LIMIT:
        o->send_limit = check_limit(state, "send-limit", arg);
        return 0;
    case OPT_FETCH_LIMIT:
        o->fetch_limit = check_limit(state, "fetch-limit", arg);
        return 0;
    case OPT_DDP:
        o->is_ddp = true;
        return 0;
    case OPT_NO_AUTO_JOIN:
        o->no_auto_join = true;
        return 0;
    case OPT_NO_CHECKS:
        o->no_checks = true;
        return 0;
    case OPT_NO_PROTECT_FILES:
        o->no_protect_files = true;
        return 0;
    case OPT_ENV:
        if (!o->env)
            o->env = json_array();
        if (json_array_append_new(o->env, json_string(arg)) != 0)
            argp_error(state, "--env: expected UTF-8");
        return 0;
    case OPT_GPU_GROUPS:
        if (gpu_groups_check(arg, GPUS_MAX, &err) != 0)
            argp_error(state, "--gpu-groups: %s", err.text);
        o->gpu_groups = arg;
        return 0;
    case OPT_JOIN_LIMIT:
        o->join_limit = arg;
        return 0;
    case OPT_BATCH_NORM:
        o->batch_norm = arg;
        return 0;
    case OPT_MINI_BATCHES:
        o->mini_batches = arg;
        return 0;
    case OPT_MOVEMENTS:
        o->movements = arg;
        return 0;
    case OPT_MAX_BATCH:
        if (max_batch_add(&o->max_batch, arg, &err) != 0)
            argp_error(state, "--max-batch: %s", err.text);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp program_argp = {.options = options, .parser = parse};

/* A single word behind "--" is a job, unless it can be executed. */
static bool
is_command(char **argv)
{
    return argv[0] &&
           (argv[1] || (!strstr(argv[0], ".json") &&
                        program_env_find_executable(argv[0], NULL) == 0));
}

int
program_options_take_command(struct program_options *o, int argc, char **argv)
{
    int mine = 0;

    while (mine < argc && strcmp(argv[mine], "--") != 0)
        mine++;
    if (mine == argc || !is_command(argv + mine + 1))
        return argc;
    o->argv = argv + mine + 1;
    return mine;
}

error_t
program_options_parse_job(const struct program_options *o, int key, char *arg,
                          struct argp_state *state, const char **job,
                          const char *example)
{
    if (key != ARGP_KEY_END || !o->argv)
        return cmd_job(key, arg, state, job, example);
    if (*job)
        argp_error(state, "expected a job or a command, got both");
    return 0;
}

/* Sets the program's folder. The current folder gets the name that the user's
 * shell shows, because other hosts have that name, too, whereas /home/ada may
 * resolve to different mounts. */
static int
override_dir(const char *dir, struct overrides *to, struct err *err)
{
    char *here = get_current_dir_name(), *path;
    int r = 0;

    if (!here)
        return err_errno(err, "the current folder");
    path = dir ? fs_join(here, dir) : mem_strdup(here);
    if (!path ||
        overrides_add(to, "chdir", path, dir ? "--chdir" : "default") != 0)
        r = err_nomem(err);
    mem_free(path);
    free(here);
    return r;
}

/* A program runs inside the first folder that is sent.  NULL: the current
 * folder. */
static const char *
choose_dir(const struct program_options *o)
{
    char *inside =
        !o->dir && *o->send ? cluster_find_inside(*o->send, ".") : NULL;
    const char *dir = o->dir || inside ? o->dir : *o->send;

    mem_free(inside);
    return dir;
}

static int
override_env(const json_t *env, struct overrides *to, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = json_dump(env, 0, &text, err);

    if (r == 0 && overrides_add(to, "env", text.data, "--env") != 0)
        r = err_nomem(err);
    buf_release(&text);
    return r;
}

/* Without quotes a single GPU would be read as a number. */
static int
override_gpu_groups(const char *groups, struct overrides *to, struct err *err)
{
    char *text = mem_printf("\"%s\"", groups);
    int r = text ? overrides_add(to, "gpu_groups", text, "--gpu-groups") : -1;

    mem_free(text);
    return r == 0 ? 0 : err_nomem(err);
}

int
program_options_override_dir(const struct program_options *o,
                             struct overrides *overrides, struct err *err)
{
    return override_dir(choose_dir(o), overrides, err);
}

static int
override_switches(const struct program_options *o, struct overrides *overrides)
{
    const struct {
        bool is_given;
        const char *key, *value, *option;
    } switches[] = {
        {o->is_ddp, "ddp", "true", "--ddp"},
        {o->no_auto_join, "auto_join", "false", "--no-auto-join"},
        {o->no_checks, "checks", "false", "--no-checks"},
        {o->no_protect_files, "protect_files", "false", "--no-protect-files"},
    };

    for (size_t i = 0; i < ARRAY_LEN(switches); i++)
        if (switches[i].is_given &&
            overrides_add(overrides, switches[i].key, switches[i].value,
                          switches[i].option) != 0)
            return -1;
    return 0;
}

int
program_options_override(const struct program_options *o,
                         struct overrides *overrides, struct err *err)
{
    if (((o->dir || o->argv) &&
         program_options_override_dir(o, overrides, err) != 0) ||
        (o->gpu_groups &&
         override_gpu_groups(o->gpu_groups, overrides, err) != 0) ||
        (o->env && override_env(o->env, overrides, err) != 0))
        return -1;
    if (override_switches(o, overrides) != 0)
        return err_nomem(err);
    if (o->join_limit && overrides_seconds(overrides, "join_limit",
                                           "join-limit", o->join_limit) != 0)
        return err_nomem(err);
    if (o->batch_norm && overrides_flag(overrides, "batch_norm", "batch-norm",
                                        o->batch_norm) != 0)
        return err_nomem(err);
    if (o->movements &&
        overrides_flag(overrides, "movements", "movements", o->movements) != 0)
        return err_nomem(err);
    if (o->mini_batches && overrides_flag(overrides, "mini_batches",
                                          "mini-batches", o->mini_batches) != 0)
        return err_nomem(err);
    if (o->max_batch.text && overrides_flag(overrides, "max_batch", "max-batch",
                                            o->max_batch.text) != 0)
        return err_nomem(err);
    return 0;
}

void
program_options_pass_on(const struct program_options *o,
                        struct cluster_options *to)
{
    to->send = *o->send ? o->send : NULL;
    to->send_env = o->send_env;
    to->send_ebsp |= o->send_env;
    to->send_limit = o->send_limit;
    to->fetch_limit = o->fetch_limit;
}

void
program_options_release(struct program_options *o)
{
    json_decref(o->env);
    max_batch_release(&o->max_batch);
}
