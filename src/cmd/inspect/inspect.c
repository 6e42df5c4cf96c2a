/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp inspect: prints the layers of a job, a model file, a checkpoint or a
 * run. */
#include "cmd/inspect/inspect.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/open_model.h"
#include "cmd/options/overrides.h"
#include "cmd/print_layers.h"
#include "core/job/start.h"

#include <errno.h>

enum { OPT_JSON = 0x100, OPT_TIME };

struct options {
    const char *path;
    struct overrides overrides;
    bool json, time;
};

static const struct argp_option options[] = {
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"time", OPT_TIME, NULL, 0,
     "measure each layer of a training step against the processor's limit",
     GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "print JSON", GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;

    if (key == ARGP_KEY_INIT) {
        state->child_inputs[0] = &o->overrides;
        return 0;
    }
    if (key == OPT_JSON) {
        o->json = true;
        return 0;
    }
    if (key == OPT_TIME) {
        o->time = true;
        return 0;
    }
    return cmd_argument(key, arg, state, &o->path,
                        "a job, model, checkpoint or run");
}

static const struct argp_child children[] = {{&job_argp, 0, NULL, 0},
                                             {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "JOB_OR_CHECKPOINT",
    .doc = "Print the layers of a job (JSON), a model (safetensors), a "
           "checkpoint or the best or newest one of a run."
           "\vSee ebsp-inspect(1).",
};

const char *const inspect_kind_names[] = {"weight", "bias", "statistic"};

/* Prints name, kind, shape, norm and range of each tensor. */
static void
print_tensors(FILE *to, const struct model *m)
{
    const struct segtab *t = job_get_segments(&m->job);

    fprintf(to, "\n%-32s %-10s %-18s", "tensor", "kind", "shape");
    if (m->params)
        fprintf(to, " %12s %12s %12s", "norm", "least", "greatest");
    fputc('\n', to);
    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];
        struct tensor_range r = model_get_range(m, s);
        char shape[64] = "", name[STR_SHOWN];
        size_t len = 0;

        for (int d = 0; d < s->n_dims; d++)
            len += (size_t)snprintf(shape + len, sizeof shape - len, "%s%lld",
                                    d ? "x" : "", (long long)s->dim[d]);
        fprintf(to, "%-32s %-10s %-18s", str_show(name, s->name),
                inspect_kind_names[s->kind], shape);
        if (m->params)
            fprintf(to, " %12.5g %12.5g %12.5g", r.norm, r.least, r.greatest);
        fputc('\n', to);
    }
}

static void
print(const struct model *m, const struct timing *times)
{
    char a[STR_SHOWN], b[STR_SHOWN];

    printf("job    %s (%s)\n", str_show(a, m->job.name),
           str_show(b, m->job.doc.name));
    if (m->file)
        printf("model  %s\n", str_show(a, m->file));
    if (times) {
        inspect_print_time(m->job.graph, times);
        return;
    }
    if (m->job.graph) {
        putchar('\n');
        print_layers(stdout, m->job.graph);
        print_stages(stdout, &m->job);
    }
    if (m->file || !m->job.graph)
        print_tensors(stdout, m);
}

static int
open_model(struct model *m, const char *path, const struct overrides *o,
           struct err *err)
{
    struct log log = {.console = stderr, .console_level = LOG_WARN};

    if (cmd_is_pretrained(path))
        return o->n == 0 ? cmd_open_model(m, path, 0, err)
                         : model_refuse_override(path, o->v, err);
    if (model_open(m, path, o->v, o->n, &log, err) == 0)
        return 0;
    if (err->code == ERR_SYS && !fs_exists(path) && errno == ENOENT) {
        err_clear(err);
        if (start_refuse_without_prefix(path, ERR_SYS, err) == 0)
            installed_missing(INSTALLED_JOBS, path, ERR_SYS, err);
    }
    return -1;
}

static int
inspect(struct model *m, const struct options *o, struct err *err)
{
    struct timing p = {.layer = NULL}, *times = o->time ? &p : NULL;
    int r = times ? inspect_measure(&m->job, times, err) : 0;

    if (r == 0 && o->json)
        r = inspect_print_json(m, times, err);
    else if (r == 0)
        print(m, times);
    timing_release(&p);
    return r;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct options o = {.path = NULL};
    struct model m = {.file = NULL};
    int r = cmd_parse(&argp, argc, argv, &o, err);

    if (r == 0)
        r = open_model(&m, o.path, &o.overrides, err);
    if (r == 0) {
        r = inspect(&m, &o, err);
        model_release(&m);
    }
    overrides_release(&o.overrides);
    return r;
}

const struct cmd cmd_inspect = {
    .name = "inspect",
    .args = "JOB_OR_CHECKPOINT",
    .summary = "print the layers of a job or a checkpoint",
    .argp = &argp,
    .run = run,
};
