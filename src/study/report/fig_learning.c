/* SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "study/report/figures.h"

#include <math.h>

#define NOISY_POINTS 120 /* points of a thinned noisy curve */

enum { AXIS_TIME, AXIS_SAMPLES, AXIS_BYTES };

/* One pair of axes. */
struct view {
    const char *title, *about, *y;
    const struct curve *(*get)(const struct run_data *a);
    double scale;
    bool is_noisy; /* one value per push: draws means and their range */
    const struct curve *(*dashed)(const struct run_data *a); /* or NULL */
};

static const struct curve *
get_accuracy(const struct run_data *a)
{
    return &a->accuracy;
}

static const struct curve *
get_error(const struct run_data *a)
{
    return &a->error;
}

static const struct curve *
get_train_loss(const struct run_data *a)
{
    return &a->train_loss;
}

static const struct curve *
get_test_loss(const struct run_data *a)
{
    return &a->test_loss;
}

static bool
has_points(const struct run_data *a, size_t n,
           const struct curve *(*get)(const struct run_data *a))
{
    for (size_t i = 0; i < n; i++)
        if (get(&a[i])->n > 0)
            return true;
    return false;
}

/* A run records only the sum of its bytes; they are spread over its samples. */
static double
get_x(const struct run_data *a, const struct curve_point *q, int axis)
{
    const struct run_data_facts *f = &a->facts;

    if (axis != AXIS_BYTES)
        return q->x[axis];
    return f->samples > 0
               ? q->x[AXIS_SAMPLES] / f->samples *
                     (f->bytes_pushed + f->bytes_pulled + f->bytes_exchanged) /
                     1e6
               : NAN;
}

static double
last_x(const struct run_data *a, size_t n, const struct view *v, int axis)
{
    double last = 0;

    for (size_t i = 0; i < n; i++) {
        const struct curve *c = v->get(&a[i]);

        if (c->n)
            last = fmax(last, get_x(&a[i], &c->point[c->n - 1], axis));
    }
    return last;
}

/* The least positive value, if losses fall by orders of magnitude and need a
 * logarithmic axis, on which 0 is drawn at this value; else -INFINITY. */
static double
steep_floor(const struct run_data *a, size_t n, const struct view *v)
{
    double least = INFINITY, most = 0;

    for (size_t i = 0; i < 2 * n && v->is_noisy; i++) {
        const struct curve *c = i < n ? v->get(&a[i]) : v->dashed(&a[i - n]);

        for (size_t k = 0; k < c->n; k++) {
            double y = curve_mean(&c->point[k]);

            if (y < 0)
                return -INFINITY;
            if (y > 0)
                least = fmin(least, y);
            most = fmax(most, y);
        }
    }
    return most > 30 * least ? least : -INFINITY;
}

static void
put_curve(struct buf *b, const char *name, const struct run_data *a, size_t i,
          const struct curve *c, const struct view *v, int axis, double unit,
          double least)
{
    plot_data(b, name, i);
    for (size_t k = 0; k < c->n; k++) {
        const struct curve_point *q = &c->point[k];

        buf_addf(b, "%.7g %.7g %.7g %.7g\n", get_x(&a[i], q, axis) / unit,
                 fmax(curve_mean(q), least) * v->scale,
                 fmax(q->min, least) * v->scale,
                 fmax(q->max, least) * v->scale);
    }
    plot_data_end(b);
}

/* Writes the datasets $a (curve) and $d (dashed) of each run, then the plot
 * command. */
static int
put_curves(struct buf *b, const struct run_data *a, size_t n,
           const struct view *v, int axis, double unit, double least,
           struct err *err)
{
    const char *comma = "plot ";

    for (size_t i = 0; i < n; i++) {
        const struct curve *c = v->get(&a[i]);
        struct curve thin = {.n = 0};

        if (v->is_noisy && c->n > NOISY_POINTS) {
            if (curve_thin(c, NOISY_POINTS, &thin, err) != 0)
                return -1;
            c = &thin;
        }
        if (c->n)
            put_curve(b, "a", a, i, c, v, axis, unit, least);
        curve_release(&thin);
        if (v->dashed && v->dashed(&a[i])->n)
            put_curve(b, "d", a, i, v->dashed(&a[i]), v, axis, unit, least);
    }
    for (size_t i = 0; i < n; i++) {
        const struct curve *c = v->get(&a[i]);

        if (c->n && n == 1 && v->is_noisy) {
            buf_addf(b,
                     "%s$a%zu using 1:3:4 with filledcurves fs transparent "
                     "solid 0.16 noborder ",
                     comma, i);
            plot_line(b, i, 1);
            comma = ", ";
        }
        if (c->n) {
            buf_addf(b, "%s$a%zu using 1:2 with %s ", comma, i,
                     !v->is_noisy && c->n <= 40 ? "linespoints pt 7 ps 0.5"
                                                : "lines");
            plot_line(b, i, n > 4 ? 1.5 : 2);
            comma = ", ";
        }
        if (v->dashed && v->dashed(&a[i])->n) {
            buf_addf(b, "%s$d%zu using 1:2 with lines lc rgb ", comma, i);
            plot_colour(b, PLOT_SERIES + (int)(i % HTML_COLOURS));
            buf_adds(b, " lw 1.5 dt 3");
            comma = ", ";
        }
    }
    buf_adds(b, "\n");
    return 0;
}

static void
table(struct page *p, const struct run_data *a, size_t n, const struct view *v,
      const char *what)
{
    const char *const heads[] = {"run", "seconds", "samples", what, NULL};
    char text[HTML_NUMBER];

    html_data(p, v->is_noisy ? "Means of several values; all of them with "
                               "<code>--csv</code>."
                             : "");
    html_table(p, heads);
    for (size_t i = 0; i < n; i++) {
        const struct curve *c = v->get(&a[i]);
        struct curve thin = {.n = 0};

        if (c->n > FIGURE_ROWS &&
            curve_thin(c, FIGURE_ROWS, &thin, &p->why) == 0)
            c = &thin;
        for (size_t k = 0; k < c->n; k++) {
            const struct curve_point *q = &c->point[k];

            html_row(p);
            html_name(p, a[i].label);
            html_cell(p, html_fixed(text, q->x[0]));
            html_cell(p, html_count(text, q->x[1]));
            html_cell(p, html_fixed(text, curve_mean(q) * v->scale));
        }
        curve_release(&thin);
    }
    html_table_end(p);
}

static void
put_note(struct page *p, const struct run_data *a, size_t n,
         const struct view *v)
{
    fprintf(p->f, "<p class=\"note\">Lines: mean over pushes%s.",
            n == 1 ? ", with their range" : "");
    if (has_points(a, n, v->dashed))
        fprintf(p->f, " Dashed: %s loss.",
                a->is_validated ? "validation" : "test");
    fputs("</p>\n", p->f);
}

static void
draw(struct page *p, const struct run_data *a, size_t n, const struct view *v,
     int axis)
{
    static const char *const names[] = {"time", "samples", "bytes"};
    struct figure f = {.width = 560, .height = 330};
    struct buf b = BUF_INIT(PLOT_MAX);
    char title[64], about[256], x[64];
    double unit = 1, last = last_x(a, n, v, axis);
    double least = steep_floor(a, n, v);

    if (last <= 0)
        return;
    if (axis == AXIS_BYTES)
        snprintf(x, sizeof x, "MB over connections, at the mean rate");
    else if (axis == AXIS_TIME)
        snprintf(x, sizeof x, "%s of training", plot_time_unit(last, &unit));
    else
        snprintf(x, sizeof x, "%s", plot_sample_unit(last, &unit));
    snprintf(title, sizeof title, "%s against %s", v->title, names[axis]);
    snprintf(about, sizeof about, "%s, %s, over %s: %zu %s.", title, v->about,
             x, n, n == 1 ? "run" : "runs");
    f.title = title;
    f.about = about;
    plot_begin(&b, &f, x, v->y);
    if (isfinite(least))
        buf_adds(&b, "set logscale y\nset format y '%g'\n");
    else if (v->scale == 100) /* a percentage */
        buf_adds(&b, "set yrange [*:*<100]\n");
    buf_addf(&b, "set xrange [0:%.7g]\n", last / unit);
    if (put_curves(&b, a, n, v, axis, unit, least, &p->why) != 0)
        b.bad = true;
    html_figure(p, &f, &b);
    buf_release(&b);
    figures_legend(p, a, n);
    if (v->is_noisy)
        put_note(p, a, n, v);
    table(p, a, n, v, v->y);
    html_figure_end(p);
}

void
figures_learning(struct page *p, const struct run_data *a, size_t n)
{
    bool is_validated = n > 0 && a[0].is_validated;
    bool has_test_loss = has_points(a, n, get_test_loss);
    const char *losses =
        is_validated
            ? "of the mini-batches of the workers, and of the validation data"
            : "of the mini-batches of the workers, and of the test data";
    const struct view views[] = {
        {.title = is_validated ? "Validation accuracy" : "Test accuracy",
         .about = "evaluated beside the training",
         .y = "accuracy, %",
         .get = get_accuracy,
         .scale = 100},
        {.title = is_validated ? "Validation error" : "Test error",
         .about = "in the unit of the targets",
         .y = "error",
         .get = get_error,
         .scale = 1},
        {.title = has_test_loss ? "Loss" : "Training loss",
         .about = has_test_loss ? losses : "of the mini-batches of the workers",
         .y = "loss",
         .get = get_train_loss,
         .scale = 1,
         .is_noisy = true,
         .dashed = get_test_loss},
    };

    html_section(p, "learning", "Learning");
    for (size_t i = 0; i < ARRAY_LEN(views); i++)
        for (int axis = 0; axis < 2; axis++)
            draw(p, a, n, &views[i], axis);
    for (size_t i = 0; i < ARRAY_LEN(views); i++)
        if (!views[i].is_noisy)
            draw(p, a, n, &views[i], AXIS_BYTES);
    html_section_end(p);
}
