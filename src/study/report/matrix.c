/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/matrix.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rate.h"
#include "base/str.h"
#include "study/report/atomic_file.h"
#include "study/report/gnuplot.h"
#include "study/report/matrix_impl.h"

#include <math.h>
#include <string.h>

#define FILE_NAME "bench.json"
#define FORMAT    1

const struct matrix_figure matrix_accuracy = {
    .name = "accuracy",
    .target = "target_accuracy",
    .final = "final_accuracy",
    .best = "best_accuracy",
    .curve = "curve",
    .value = "accuracy",
    .words = "accuracy",
    .column = "final",
    .scale = 100,
    .decimals = 2,
};
const struct matrix_figure matrix_loss = {
    .name = "loss",
    .target = "target_loss",
    .final = "final_loss",
    .best = "best_loss",
    .curve = "curve",
    .value = "loss",
    .words = "loss",
    .column = "loss",
    .scale = 1,
    .decimals = 4,
};
const struct matrix_figure matrix_training_loss = {
    .name = "training_loss",
    .target = "target_loss",
    .final = "final_training_loss",
    .best = "best_training_loss",
    .curve = "training_curve",
    .value = "loss",
    .words = "training loss",
    .column = "train loss",
    .scale = 1,
    .decimals = 4,
};

bool
matrix_is(const char *dir)
{
    char *path = fs_join(dir, FILE_NAME);
    bool is = path && fs_exists(path);

    mem_free(path);
    return is;
}

int
matrix_read(struct matrix *m, const char *dir, struct err *err)
{
    char *path = fs_join(dir, FILE_NAME);
    struct jcur root;
    int64_t format = 0;
    int r;

    memset(m, 0, sizeof *m);
    m->dir = mem_strdup(dir);
    r = path && m->dir ? json_doc_load(&m->doc, path, err) : err_nomem(err);
    if (r == 0) {
        root = jcur_root(&m->doc);
        if (!json_is_object(root.v))
            r = err_set(err, ERR_CONFIG, "%s: expected an object", path);
        else
            r = jcur_int(&root, "format", FORMAT, FORMAT, &format, err);
    }
    mem_free(path);
    if (r != 0)
        matrix_release(m);
    return r;
}

void
matrix_release(struct matrix *m)
{
    json_doc_release(&m->doc);
    mem_free(m->dir);
    memset(m, 0, sizeof *m);
}

/* ---- access -------------------------------------------------------------- */

size_t
matrix_count(const struct matrix *m, const char *axis)
{
    return json_array_size(json_object_get(m->doc.root, axis));
}

const char *
matrix_policy(const struct matrix *m, size_t i)
{
    const char *s = json_string_value(
        json_array_get(json_object_get(m->doc.root, "policies"), i));

    return s ? s : "";
}

bool
matrix_get_setting(const struct matrix *m, size_t i, struct matrix_setting *s)
{
    size_t per = matrix_count(m, "conventions");
    const char *convention;

    if (per == 0 || i >= matrix_count(m, "scenarios") * per)
        return false;
    s->about =
        json_array_get(json_object_get(m->doc.root, "scenarios"), i / per);
    s->scenario = json_get_text(s->about, "name");
    convention = json_string_value(
        json_array_get(json_object_get(m->doc.root, "conventions"), i % per));
    s->convention = convention ? convention : "";
    return true;
}

bool
matrix_has_cell(const json_t *cell, const struct matrix_setting *s,
                const char *policy)
{
    return !strcmp(json_get_text(cell, "scenario"), s->scenario) &&
           !strcmp(json_get_text(cell, "convention"), s->convention) &&
           !strcmp(json_get_text(cell, "policy"), policy);
}

const json_t *
matrix_group(const struct matrix *m, const struct matrix_setting *s,
             const char *policy)
{
    const json_t *v;
    size_t i;

    json_array_foreach(json_object_get(m->doc.root, "groups"), i, v)
    {
        if (matrix_has_cell(v, s, policy))
            return v;
    }
    return NULL;
}

static bool
has_metric(const struct matrix *m, const struct matrix_setting *s,
           const char *metric)
{
    for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
        const json_t *g = matrix_group(m, s, matrix_policy(m, k));

        if (isfinite(matrix_number_of(g, metric, "mean")))
            return true;
    }
    return false;
}

bool
matrix_has_peers(const struct matrix *m, const struct matrix_setting *s)
{
    return has_metric(m, s, "distance");
}

const struct matrix_figure *
matrix_get_figure(const struct matrix *m, const struct matrix_setting *s)
{
    const char *name = json_get_text(m->doc.root, "figure");

    if (!strcmp(name, matrix_training_loss.name))
        return &matrix_training_loss;
    /* Older benchmarks name no figure. */
    if (!strcmp(name, matrix_loss.name) ||
        (has_metric(m, s, matrix_loss.final) &&
         !has_metric(m, s, matrix_accuracy.final)))
        return &matrix_loss;
    return &matrix_accuracy;
}

bool
matrix_lacks_figure(const json_t *group, const struct matrix_figure *f)
{
    return json_get_number(group, "runs") >
               json_get_number(group, "diverged") &&
           isnan(matrix_number_of(group, f->final, "mean")) &&
           isnan(matrix_number_of(group, f->best, "mean"));
}

double
matrix_number_of(const json_t *v, const char *key, const char *member)
{
    return json_get_number(json_object_get(v, key), member);
}

/* ---- page ---------------------------------------------------------------- */

static void
count(struct page *p, size_t n, const char *one, const char *many)
{
    fprintf(p->f, "%zu %s", n, n == 1 ? one : many);
}

static void
head(struct page *p, const struct matrix *m)
{
    struct matrix_setting s;

    fputs("<header>\n<p class=\"kicker\">ebsp benchmark</p>\n<h1>", p->f);
    html_text(p, json_get_text(m->doc.root, "job"));
    fputs("</h1>\n<p>", p->f);
    count(p, matrix_count(m, "policies"), "policy", "policies");
    fputs(", ", p->f);
    count(p, matrix_count(m, "seeds"), "seed", "seeds");
    fputs(", ", p->f);
    count(p, matrix_count(m, "scenarios"), "scenario", "scenarios");
    fputs("; ", p->f);
    html_text(p, json_get_text(m->doc.root, "mode"));
    fputs(" time \xc2\xb7 ", p->f);
    html_text(p, m->dir);
    fputs("</p>\n<nav aria-label=\"Contents\"><ul>", p->f);
    for (size_t i = 0; matrix_get_setting(m, i, &s); i++) {
        fprintf(p->f, "<li><a href=\"#s%zu\">", i);
        html_text(p, s.scenario);
        if (matrix_count(m, "conventions") > 1) {
            fputs(", ", p->f);
            html_text(p, s.convention);
        }
        fputs("</a></li>", p->f);
    }
    fputs("</ul></nav>\n</header>\n<main>\n", p->f);
}

void
matrix_write(const struct matrix *m, FILE *f, struct err *why)
{
    struct page p = {.f = f, .can_plot = gnuplot_is_there()};
    char title[200];

    snprintf(title, sizeof title, "%.150s \xc2\xb7 ebsp benchmark",
             json_get_text(m->doc.root, "job"));
    html_begin(&p, title);
    head(&p, m);
    html_missing_plots(&p);
    figures_matrix(&p, m);
    fputs("</main>\n", f);
    html_end(&p);
    html_why(&p, why);
}

/* ---- text ---------------------------------------------------------------- */

static void
text_number(FILE *f, double v, double scale, int decimals)
{
    if (isfinite(v))
        fprintf(f, " %10.*f", decimals, v * scale);
    else
        fprintf(f, " %10s", "-");
}

static void
text_consensus(FILE *f, const json_t *g)
{
    double distance = matrix_number_of(g, "distance", "mean");

    text_number(f, matrix_number_of(g, "own_accuracy", "mean"), 100, 2);
    if (isfinite(distance))
        fprintf(f, " %10.3g", distance);
    else
        fprintf(f, " %10s", "-");
}

static int
get_policy_width(const struct matrix *m)
{
    size_t width = 32;

    for (size_t k = 0; k < matrix_count(m, "policies"); k++)
        if (strlen(matrix_policy(m, k)) > width)
            width = strlen(matrix_policy(m, k));
    return width < 80 ? (int)width : 80;
}

void
matrix_write_text(const struct matrix *m, FILE *f)
{
    struct matrix_setting s;
    char text[STR_SHOWN];
    int width = get_policy_width(m);

    for (size_t i = 0; matrix_get_setting(m, i, &s); i++) {
        bool has_peers = matrix_has_peers(m, &s);
        const struct matrix_figure *by = matrix_get_figure(m, &s);

        str_escape(text, sizeof text, s.scenario, strlen(s.scenario));
        fprintf(f, "%s%s", i ? "\n" : "", text);
        str_escape(text, sizeof text, s.convention, strlen(s.convention));
        fprintf(f, ", %s\n%-*s %10s %10s %10s %10s %10s", text, width, "policy",
                "target, s", "speedup", by->column, "samples/s", "waiting");
        if (has_peers)
            fprintf(f, " %10s %10s", "own", "distance");
        fputc('\n', f);
        for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
            const char *policy = matrix_policy(m, k);
            const json_t *g = matrix_group(m, &s, policy);
            double rate = matrix_number_of(g, "samples_per_second", "mean");

            fprintf(f, "%s", str_cell(text, policy, width));
            text_number(f, matrix_number_of(g, "target_seconds", "mean"), 1, 2);
            text_number(f,
                        matrix_number_of(json_object_get(g, "against"),
                                         "speedup", "mean"),
                        1, 2);
            text_number(f, matrix_number_of(g, by->final, "mean"), by->scale,
                        by->decimals);
            text_number(f, rate, 1, rate_decimals(rate, 1));
            text_number(f, matrix_number_of(g, "waiting_share", "mean"), 100,
                        1);
            if (has_peers)
                text_consensus(f, g);
            fputc('\n', f);
        }
    }
}

/* ---- data ---------------------------------------------------------------- */

/* The keys of a curve's points in the columns of numbers; NULL: empty. */
static const struct curve_columns {
    const struct matrix_figure *figure;
    const char *key[5];
} curve_columns[] = {
    {&matrix_loss, {"seconds", "samples", "loss", "accuracy", NULL}},
    {&matrix_training_loss, {"seconds", "samples", NULL, NULL, "loss"}},
};

static void
put_curve(FILE *f, const json_t *cell, const struct curve_columns *of)
{
    static const char *const names[] = {"scenario", "convention", "policy"};
    const json_t *point;
    size_t i;

    json_array_foreach(json_object_get(cell, of->figure->curve), i, point)
    {
        for (size_t k = 0; k < ARRAY_LEN(names); k++) {
            atomic_file_put_cell(f, json_get_text(cell, names[k]));
            fputc(',', f);
        }
        fprintf(f, "%.0f", json_get_number(cell, "seed"));
        for (size_t k = 0; k < ARRAY_LEN(of->key); k++) {
            double v = of->key[k] ? json_get_number(point, of->key[k]) : NAN;

            if (isfinite(v))
                fprintf(f, ",%.10g", v);
            else
                fputc(',', f);
        }
        fputc('\n', f);
    }
}

int
matrix_write_csv(const struct matrix *m, const char *dir, struct err *err)
{
    char *path = fs_join(dir, MATRIX_CSV);
    const json_t *cell;
    struct atomic_file d;
    size_t i;
    int r;

    if (!path)
        return err_nomem(err);
    r = fs_mkdir(dir, true, err);
    if (r == 0)
        r = atomic_file_open(&d, path, err);
    mem_free(path);
    if (r != 0)
        return -1;
    fputs("scenario,convention,policy,seed,seconds,samples,loss,accuracy,"
          "training_loss\n",
          d.f);
    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        for (size_t k = 0; k < ARRAY_LEN(curve_columns); k++)
            put_curve(d.f, cell, &curve_columns[k]);
    }
    return atomic_file_keep(&d, err);
}
