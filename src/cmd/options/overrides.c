/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/overrides.h"
#include "cmd/cmd.h"

#include "base/mem.h"
#include "base/number.h"

#include <errno.h>
#include <math.h>
#include <string.h>

/* ---- options ------------------------------------------------------------- */

enum {
    OPT_EPOCHS = 0x400, /* apart from the keys of the subcommands */
    OPT_DATA,
    OPT_THREADS,
    OPT_SERVERS,
    OPT_LR_SCALING,
    OPT_SET,
    OPT_INIT_FROM,
    OPT_MAX_SECONDS,
    OPT_TARGET,
    OPT_CHECKPOINT_EVERY,
    OPT_CHECKPOINT_MINUTES,
    OPT_ON_LOSS,
    OPT_MIN_WORKERS,
    OPT_MAX_WORKERS,
    OPT_MAX_RESTARTS,
    OPT_MAX_BAD
};

static const struct argp_option job_options[] = {
    {"data", OPT_DATA, "PATH", 0,
     "file or folder with the data (job: data.path)", GROUP_JOB},
    {"epochs", OPT_EPOCHS, "E", 0,
     "passes over the training data (job: epochs)", GROUP_JOB},
    /* The options from here on also apply to a program. */
    {NULL, 0, NULL, 0, "The job:", GROUP_JOB},
    {"servers", OPT_SERVERS, "K", 0,
     "processes that hold the parameters, a part each: a number, hosts (one "
     "per host), or auto (the same where it is known to be worth it); default "
     "auto (job: servers)",
     GROUP_JOB},
    {"threads", OPT_THREADS, "T", 0, "threads per worker (job: threads)",
     GROUP_JOB},
    {"lr-scaling", OPT_LR_SCALING, "none|linear|sqrt", 0,
     "how an update that averages k pushes scales the learning rate",
     GROUP_JOB},
    {"set", OPT_SET, "KEY.PATH=VALUE", 0,
     "override any value of the job, for example checkpoint_keep=5; may be "
     "repeated",
     GROUP_JOB},
    {NULL, 0, NULL, 0, NULL, 0},
};

static const struct argp_option run_options[] = {
    {"init-from", OPT_INIT_FROM, "RUN_OR_MODEL", 0,
     "begin with the parameters of a trained model: a run, a checkpoint, a "
     "model file, or hf:OWNER/NAME from the Hugging Face hub (job: "
     "init_from)",
     GROUP_JOB},
    /* The options from here on also apply to a program. */
    {"workers", 'n', "N", 0, "worker processes to start (job: workers)", 1},
    {"policy", 'p', "SPEC", 0,
     "synchronization policy, for example bsp or ssp:staleness=3 (job: policy)",
     2},
    {"seed", 's', "S", 0, "of everything random (job: seed)", GROUP_JOB},
    {"max-seconds", OPT_MAX_SECONDS, "T", 0, "stop training after T seconds",
     GROUP_JOB},
    {"target-accuracy", OPT_TARGET, "A", 0,
     "stop when test accuracy A (0..1) is reached; exit status 10 when it is "
     "not",
     GROUP_JOB},
    {NULL, 0, NULL, 0, "Failures:", GROUP_FAILURES},
    {"checkpoint-every", OPT_CHECKPOINT_EVERY, "E", 0,
     "take a checkpoint every E epochs (job: checkpoint_every)",
     GROUP_FAILURES},
    {"checkpoint-minutes", OPT_CHECKPOINT_MINUTES, "M", 0,
     "take a checkpoint when the last one is M minutes old; default 10, 0: "
     "never (job: checkpoint_minutes)",
     GROUP_FAILURES},
    {"on-worker-loss", OPT_ON_LOSS, "replace|drop|abort", 0,
     "what happens when a worker is lost", GROUP_FAILURES},
    {"min-workers", OPT_MIN_WORKERS, "N", 0,
     "with fewer workers the run ends, exit status 8", GROUP_FAILURES},
    {"max-workers", OPT_MAX_WORKERS, "N", 0,
     "how many there can ever be, with those added while it runs",
     GROUP_FAILURES},
    {"max-restarts", OPT_MAX_RESTARTS, "N", 0,
     "how often each worker is replaced", GROUP_FAILURES},
    {"max-bad-pushes", OPT_MAX_BAD, "N", 0,
     "pushes with NaN, infinity or an outlying norm that are rejected before "
     "their worker is removed",
     GROUP_FAILURES},
    {NULL, 0, NULL, 0, NULL, 0},
};
/* Options that set one key of the job; the job checks the value. */
static const struct flag {
    int key;
    const char *name, *path;
} flags[] = {
    {'n', "workers", "workers"},
    {'p', "policy", "policy"},
    {'s', "seed", "seed"},
    {OPT_DATA, "data", "data.path"},
    {OPT_EPOCHS, "epochs", "epochs"},
    {OPT_THREADS, "threads", "threads"},
    {OPT_SERVERS, "servers", "servers"},
    {OPT_LR_SCALING, "lr-scaling", "lr_scaling"},
    {OPT_INIT_FROM, "init-from", "init_from"},
    {OPT_TARGET, "target-accuracy", "target_accuracy"},
    {OPT_CHECKPOINT_EVERY, "checkpoint-every", "checkpoint_every"},
    {OPT_CHECKPOINT_MINUTES, "checkpoint-minutes", "checkpoint_minutes"},
    {OPT_ON_LOSS, "on-worker-loss", "faults.on_worker_loss"},
    {OPT_MIN_WORKERS, "min-workers", "faults.min_workers"},
    {OPT_MAX_WORKERS, "max-workers", "faults.max_workers"},
    {OPT_MAX_RESTARTS, "max-restarts", "faults.max_restarts"},
    {OPT_MAX_BAD, "max-bad-pushes", "faults.max_bad_pushes"},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct overrides *o = state->input;

    if (key == OPT_SET)
        return overrides_set(o, arg, state);
    if (key == OPT_MAX_SECONDS)
        return overrides_seconds(o, "max_seconds", "max-seconds", arg);
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].key == key)
            return overrides_flag(o, flags[i].path, flags[i].name, arg);
    return ARGP_ERR_UNKNOWN;
}

const struct argp job_argp = {.options = job_options, .parser = parse};
const struct argp run_argp = {.options = run_options, .parser = parse};
const struct argp program_job_argp = {.options = job_options + 2,
                                      .parser = parse};
const struct argp program_run_argp = {.options = run_options + 1,
                                      .parser = parse};

/* ---- the overrides ------------------------------------------------------- */

/* Takes ownership of the strings. */
static int
add(struct overrides *o, char *path, char *value, char *origin)
{
    struct job_override *more = mem_resize(o->v, o->n, o->n + 1, sizeof *more);

    if (more)
        o->v = more;
    if (!more || !path || !value || !origin) {
        mem_free(path);
        mem_free(value);
        mem_free(origin);
        return ENOMEM;
    }
    more[o->n++] = (struct job_override){path, value, origin};
    return 0;
}

int
overrides_flag(struct overrides *o, const char *key, const char *flag,
               const char *value)
{
    return add(o, mem_strdup(key), mem_strdup(value),
               mem_printf("--%s=%s", flag, value));
}

int
overrides_seconds(struct overrides *o, const char *key, const char *flag,
                  const char *value)
{
    double seconds;

    /* A value that is not a time is passed on, and the job refuses it as it
     * does for other flags. */
    if (number_get_real(value, NUMBER_SECONDS, 0, INFINITY, &seconds, NULL) !=
        0)
        return overrides_flag(o, key, flag, value);
    return add(o, mem_strdup(key), mem_printf("%.17g", seconds),
               mem_printf("--%s=%s", flag, value));
}

int
overrides_add(struct overrides *o, const char *key, const char *value,
              const char *origin)
{
    return add(o, mem_strdup(key), mem_strdup(value), mem_strdup(origin));
}

int
overrides_set(struct overrides *o, const char *arg, struct argp_state *state)
{
    static const char columns[] = "data.columns."; /* a name may have a '=' */
    const char *eq = strncmp(arg, columns, sizeof columns - 1) == 0
                         ? strrchr(arg, '=')
                         : strchr(arg, '=');

    if (!eq || eq == arg)
        argp_error(state, "--set: expected KEY.PATH=VALUE, got \"%s\"", arg);
    return add(o, mem_printf("%.*s", (int)(eq - arg), arg), mem_strdup(eq + 1),
               mem_printf("--set %s", arg));
}

static void
release(struct job_override *o)
{
    mem_free(o->path);
    mem_free(o->value);
    mem_free(o->origin);
}

bool
overrides_drop(struct overrides *o, const char *key)
{
    size_t n = 0, before = o->n;

    for (size_t i = 0; i < o->n; i++)
        if (strcmp(o->v[i].path, key) == 0)
            release(&o->v[i]);
        else
            o->v[n++] = o->v[i];
    o->n = n;
    return n < before;
}

void
overrides_drop_last(struct overrides *o)
{
    release(&o->v[--o->n]);
}

void
overrides_release(struct overrides *o)
{
    for (size_t i = 0; i < o->n; i++)
        release(&o->v[i]);
    mem_free(o->v);
    *o = (struct overrides){0};
}
