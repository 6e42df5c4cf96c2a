/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp report: makes a page about runs, or about a benchmark. */
#include "study/report/report.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "cmd/cmd.h"
#include "core/rundir/outputs.h"
#include "core/rundir/rundir.h"
#include "study/report/atomic_file.h"
#include "study/report/csv.h"
#include "study/report/matrix.h"

#include <stdio.h>
#include <string.h>

enum { OPT_CSV = 0x100, OPT_TEXT };

struct options {
    const char *path[REPORT_MAX_RUNS];
    size_t n;
    const char *output, *csv;
    bool text;
};

static const struct argp_option options[] = {
    {"output", 'o', "FILE", 0,
     "write the page to this file; default report.html in the run, in the "
     "current folder for several",
     1},
    {"csv", OPT_CSV, "DIR", 0, "also write the data to files in this folder",
     2},
    {"text", OPT_TEXT, NULL, 0, "print a summary instead of making a page", 3},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;

    switch (key) {
    case 'o':
        o->output = arg;
        return 0;
    case OPT_CSV:
        o->csv = arg;
        return 0;
    case OPT_TEXT:
        o->text = true;
        return 0;
    case ARGP_KEY_ARG:
        if (o->n == REPORT_MAX_RUNS)
            argp_error(state, "more than %d runs", REPORT_MAX_RUNS);
        else
            o->path[o->n++] = arg;
        return 0;
    case ARGP_KEY_END:
        if (o->n == 0)
            argp_error(state, "expected run directories");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "RUN...\nBENCH",
    .doc = "Make one self-contained page (HTML) with figures and tables of "
           "what runs have reached and where their time went, or of what a "
           "benchmark has found."
           "\vSee ebsp-report(1).",
};

/* The subject of the page: runs, or a benchmark. */
struct subject {
    struct run_data *run;
    struct matrix matrix;
    size_t n_runs; /* 0: it is the benchmark */
};

static void
write_text(const struct subject *s, FILE *f)
{
    if (s->n_runs)
        report_write_text(s->run, s->n_runs, f);
    else
        matrix_write_text(&s->matrix, f);
}

static void
render(const struct subject *s, FILE *f, struct err *why)
{
    if (s->n_runs)
        report_write(s->run, s->n_runs, f, why);
    else
        matrix_write(&s->matrix, f, why);
}

static void
warn(const struct err *why)
{
    fprintf(stderr,
            "ebsp report: warning: %s; the page has tables in the place of "
            "figures\n",
            why->text);
}

static int
write_stdout(const struct subject *s, struct err *err)
{
    struct err why = ERR_INIT;

    render(s, stdout, &why);
    if (fflush(stdout) != 0 || ferror(stdout))
        return err_errno(err, "standard output");
    if (why.code != ERR_OK)
        warn(&why);
    return 0;
}

static int
write_page(const char *path, const struct subject *s, struct err *err)
{
    struct err why = ERR_INIT;
    struct atomic_file d;
    int r = atomic_file_open(&d, path, err);

    if (r == 0) {
        render(s, d.f, &why);
        r = atomic_file_keep(&d, err);
    }
    if (r == 0 && why.code != ERR_OK) {
        warn(&why);
        write_text(s, stdout);
    }
    if (r == 0)
        printf("%s\n", path);
    return r;
}

static int
write_csv(const char *dir, const struct subject *s, struct outputs *outputs,
          struct err *err)
{
    static const char *const curves[] = {MATRIX_CSV, NULL};

    if (s->n_runs)
        return csv_check_outputs(dir, outputs, err) == 0
                   ? csv_write(dir, s->run, s->n_runs, err)
                   : -1;
    return outputs_check_in(outputs, dir, curves, err) == 0
               ? matrix_write_csv(&s->matrix, dir, err)
               : -1;
}

static int
write_all(const struct options *o, const struct subject *s, struct err *err)
{
    const bool is_file = !o->text && !(o->output && !strcmp(o->output, "-"));
    char *page = o->output  ? mem_strdup(o->output)
                 : o->n > 1 ? mem_strdup("report.html")
                            : fs_join(o->path[0], "report.html");
    struct outputs outputs = OUTPUTS_INIT;
    int r = page ? 0 : err_nomem(err);

    for (size_t i = 0; i < o->n; i++)
        outputs_add_run(&outputs, o->path[i]);
    if (r == 0 && is_file)
        r = outputs_check(&outputs, page, err);
    if (r == 0 && o->csv)
        r = write_csv(o->csv, s, &outputs, err);
    if (r == 0 && o->text)
        write_text(s, stdout);
    else if (r == 0)
        r = is_file ? write_page(page, s, err) : write_stdout(s, err);
    outputs_release(&outputs);
    mem_free(page);
    return r;
}

static int
add_one(struct subject *s, const char *path, struct err *err)
{
    if (s->n_runs == REPORT_MAX_RUNS)
        return err_set(err, ERR_USAGE,
                       "more than %d runs and models; name some of the folders "
                       "RUN/models/NAME",
                       REPORT_MAX_RUNS);
    if (run_data_read(&s->run[s->n_runs], path, err) != 0)
        return -1;
    s->n_runs++;
    return 0;
}

/* Each of several models is shown like a run of its own. */
static int
add_run(struct subject *s, const char *run, struct err *err)
{
    char *folder = rundir_model(run, ""), **name = NULL;
    size_t n = 0;
    int r = folder ? 0 : err_nomem(err);

    if (r == 0 && fs_is_dir(folder))
        r = fs_list(folder, &name, &n, err);
    if (r == 0 && n == 0)
        r = add_one(s, run, err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        char *model = rundir_model(run, name[i]);

        r = model ? add_one(s, model, err) : err_nomem(err);
        mem_free(model);
    }
    fs_names_free(name, n);
    mem_free(folder);
    return r;
}

static int
read_subject(const struct options *o, struct subject *s, struct err *err)
{
    if (o->n == 1 && matrix_is(o->path[0]))
        return matrix_read(&s->matrix, o->path[0], err);
    s->run = mem_alloc(REPORT_MAX_RUNS, sizeof *s->run);
    if (!s->run)
        return err_nomem(err);
    for (size_t i = 0; i < o->n; i++) {
        if (matrix_is(o->path[i]))
            return err_set(err, ERR_USAGE,
                           "%s is the folder of a benchmark, which has a "
                           "report of its own",
                           o->path[i]);
        if (add_run(s, o->path[i], err) != 0)
            return -1;
    }
    return run_data_label(s->run, s->n_runs, err);
}

static int
run(int argc, char **argv, struct err *err)
{
    struct subject s = {.n_runs = 0};
    struct options o = {.n = 0};
    int r;

    if (cmd_parse(&argp, argc, argv, &o, err) != 0)
        return -1;
    r = read_subject(&o, &s, err);
    if (r == 0)
        r = write_all(&o, &s, err);
    while (s.n_runs > 0)
        run_data_release(&s.run[--s.n_runs]);
    mem_free(s.run);
    matrix_release(&s.matrix);
    return r;
}

const struct cmd cmd_report = {
    .name = "report",
    .args = "RUN...|BENCH",
    .summary = "make a page with figures of runs or of a benchmark",
    .argp = &argp,
    .run = run,
};
