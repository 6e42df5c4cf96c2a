/* SPDX-License-Identifier: Apache-2.0 */
/* Figures of a benchmark, by scenario. */
#include "study/report/matrix_impl.h"

#include "base/mem.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define MAX_LABEL  28
#define FEW_POINTS 12 /* up to this many evaluations are marked */

static void
legend(struct page *p, const struct matrix *m)
{
    html_legend(p);
    for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
        fputs("<li>", p->f);
        html_swatch(p, k);
        html_text(p, matrix_policy(m, k));
        fputs("</li>", p->f);
    }
    html_legend_end(p);
}

/* ---- the table ----------------------------------------------------------- */

/* Writes the mean, and half of its interval, which is symmetric. */
static void
interval(struct page *p, const json_t *v,
         const char *(*show)(char *to, double v))
{
    char text[HTML_NUMBER];
    double mean = json_get_number(v, "mean");
    double half = (json_get_number(v, "high") - json_get_number(v, "low")) / 2;

    if (half < 1e-9 * fabs(mean)) /* rounding error of equal values */
        half = 0;
    fprintf(p->f, "<td>%s", show(text, mean));
    if (isfinite(half))
        fprintf(p->f, " <span class=\"range\">\xc2\xb1\xc2\xa0%s</span>",
                show(text, half));
    fputs("</td>", p->f);
}

static const char *
show_ratio(char *to, double v)
{
    if (!isfinite(v))
        return html_fixed(to, v);
    snprintf(to, HTML_NUMBER, "%.2f\xc3\x97", v);
    return to;
}

static const char *
show_points(char *to, double v)
{
    if (!isfinite(v))
        return html_fixed(to, v);
    snprintf(to, HTML_NUMBER, "%+.2f", 100 * v);
    return to;
}

/* What the policies are judged by. */
static const struct measure {
    const struct matrix_figure *of;
    const char *final_head, *difference_head, *best_head;
    const char *axis, *range, *unit, *time_title;
    const char *curve_title, *note; /* the second stands below its curves */
    const char *(*show)(char *to, double v);
    const char *(*show_difference)(char *to, double v);
} measures[] = {
    {&matrix_accuracy, "final accuracy", "difference, points", "best accuracy",
     "accuracy, %", "[*:*<100]", "&#8239;%", "Time to the target accuracy",
     "Test accuracy", NULL, html_percent, show_points},
    {&matrix_loss, "final loss", "difference", "best loss", "loss", "[*:*]",
     " (loss)", "Time to the target loss", "Test loss", NULL, html_fixed,
     html_fixed},
    {&matrix_training_loss, "final training loss", "difference",
     "best training loss", "training loss", "[*:*]", " (training loss)",
     "Time to the target training loss", "Training loss",
     "Each point is the mean over a twentieth of the run's samples, and stands "
     "at the end of that part.",
     html_fixed, html_fixed},
};

static const struct measure *
find_measure(const struct matrix_figure *of)
{
    const struct measure *by = measures;

    while (by->of != of)
        by++;
    return by;
}

static const struct measure *
get_measure(const struct matrix *m, const struct matrix_setting *s)
{
    return find_measure(matrix_get_figure(m, s));
}

/* The benchmarks of earlier releases call a policy better or worse even where
 * an end of the interval is shown as no difference at all. */
static const char *
get_verdict(const json_t *v, const char *(*show)(char *to, double v))
{
    const char *stored = json_get_text(v, "verdict");
    double equal = show == show_ratio ? 1 : 0;
    char text[HTML_NUMBER];

    if (strcmp(stored, "better") != 0 && strcmp(stored, "worse") != 0)
        return stored;
    return strtod(show(text, json_get_number(v, "low")), NULL) > equal ||
                   strtod(show(text, json_get_number(v, "high")), NULL) < equal
               ? stored
               : "within noise";
}

/* Writes a ratio or difference to the baseline, with its interval and
 * verdict. */
static void
against(struct page *p, const json_t *group, const char *key,
        const char *(*show)(char *to, double v))
{
    const json_t *all = json_object_get(group, "against");
    const json_t *v = json_object_get(all, key);
    char text[HTML_NUMBER];
    double low = json_get_number(v, "low"), high = json_get_number(v, "high");

    if (!json_is_object(all)) {
        fputs("<td>baseline</td>", p->f);
        return;
    }
    fprintf(p->f, "<td>%s", show(text, json_get_number(v, "mean")));
    if (isfinite(low) && isfinite(high)) {
        fprintf(p->f, " <span class=\"range\">%s", show(text, low));
        fprintf(p->f, " to %s</span>", show(text, high));
    }
    fputs(" <span class=\"range\">", p->f);
    html_text(p, get_verdict(v, show));
    fputs("</span></td>", p->f);
}

static void
put_count(struct page *p, const json_t *g, const char *key)
{
    char text[HTML_NUMBER];

    if (json_get_number(g, key) > 0)
        fprintf(p->f, " <span class=\"range\">%s %s</span>",
                html_count(text, json_get_number(g, key)), key);
}

/* Writes the number of runs, and how many of them have reached the target. */
static void
runs(struct page *p, const json_t *g, const struct measure *by, bool has_target)
{
    char text[HTML_NUMBER];

    fputs("<td>", p->f);
    if (has_target)
        fprintf(p->f, "%s of ",
                html_count(text, json_get_number(g, "reached")));
    fputs(html_count(text, json_get_number(g, "runs")), p->f);
    put_count(p, g, "diverged");
    put_count(p, g, "failed");
    put_count(p, g, "missing");
    if (matrix_lacks_figure(g, by->of))
        fprintf(p->f, " <span class=\"range\">told no %s</span>",
                by->of->words);
    fputs("</td>", p->f);
}

static void
table(struct page *p, const struct matrix *m, const struct matrix_setting *s)
{
    const struct measure *by = get_measure(m, s);
    const char *const heads[] = {
        "policy",      "reached",         "time to target",
        "speedup",     by->final_head,    by->difference_head,
        by->best_head, "samples/s",       "throughput",
        "waiting",     "staleness, mean", "bytes",
        NULL};
    const char *const no_target[] = {"policy",
                                     "runs",
                                     by->final_head,
                                     by->difference_head,
                                     by->best_head,
                                     "samples/s",
                                     "throughput",
                                     "waiting",
                                     "staleness, mean",
                                     "bytes",
                                     NULL};
    bool has_target =
        isfinite(json_get_number(m->doc.root, by->of->target)) != 0;

    fputs("<div class=\"wide results\">", p->f);
    html_table(p, has_target ? heads : no_target);
    for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
        const char *policy = matrix_policy(m, k);
        const json_t *g = matrix_group(m, s, policy);

        html_row(p);
        fputs("<th scope=\"row\">", p->f);
        html_swatch(p, k);
        html_text(p, policy);
        fputs("</th>", p->f);
        runs(p, g, by, has_target);
        if (has_target) {
            interval(p, json_object_get(g, "target_seconds"), html_seconds);
            against(p, g, "speedup", show_ratio);
        }
        interval(p, json_object_get(g, by->of->final), by->show);
        against(p, g, by->of->final, by->show_difference);
        interval(p, json_object_get(g, by->of->best), by->show);
        interval(p, json_object_get(g, "samples_per_second"), html_count);
        against(p, g, "samples_per_second", show_ratio);
        interval(p, json_object_get(g, "waiting_share"), html_percent);
        interval(p, json_object_get(g, "mean_staleness"), html_fixed);
        interval(p, json_object_get(g, "bytes"), html_bytes);
    }
    html_table_end(p);
    fputs("</div>\n", p->f);
}

static const char *
show_distance(char *to, double v)
{
    if (!isfinite(v))
        return html_fixed(to, v);
    snprintf(to, HTML_NUMBER, "%.3g", v);
    return to;
}

static void
consensus_table(struct page *p, const struct matrix *m,
                const struct matrix_setting *s)
{
    static const char *const heads[] = {
        "policy", "final accuracy", "own accuracy", "consensus distance", NULL};

    fputs("<div class=\"wide results\">", p->f);
    html_table(p, heads);
    for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
        const json_t *g = matrix_group(m, s, matrix_policy(m, k));

        if (isnan(matrix_number_of(g, "distance", "mean")))
            continue;
        html_row(p);
        html_name(p, matrix_policy(m, k));
        interval(p, json_object_get(g, "final_accuracy"), html_percent);
        interval(p, json_object_get(g, "own_accuracy"), html_percent);
        interval(p, json_object_get(g, "distance"), show_distance);
    }
    html_table_end(p);
    fputs("</div>\n", p->f);
}

/* ---- curves -------------------------------------------------------------- */

static double
last_x(const struct matrix *m, const struct matrix_setting *s,
       const struct measure *by, const char *axis)
{
    const json_t *cell, *point;
    double last = 0;
    size_t i, k;

    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        if (!matrix_has_cell(cell, s, json_get_text(cell, "policy")))
            continue;
        json_array_foreach(json_object_get(cell, by->of->curve), k, point)
            last = fmax(last, json_get_number(point, axis));
    }
    return last;
}

/* Evaluations of the cell that has most: few points are marked, as a single one
 * makes no line. */
static size_t
most_points(const struct matrix *m, const struct matrix_setting *s,
            const struct measure *by)
{
    const json_t *cell;
    size_t i, most = 0;

    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        size_t n = json_array_size(json_object_get(cell, by->of->curve));

        if (matrix_has_cell(cell, s, json_get_text(cell, "policy")) && n > most)
            most = n;
    }
    return most;
}

/* Writes one data set per policy, with empty lines between seeds. */
static bool
put_policy(struct buf *b, const struct matrix *m,
           const struct matrix_setting *s, const struct measure *by,
           size_t policy, const char *axis, double unit)
{
    const json_t *cell, *point;
    bool any = false;
    size_t i, k;

    plot_data(b, "c", policy);
    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        if (!matrix_has_cell(cell, s, matrix_policy(m, policy)))
            continue;
        json_array_foreach(json_object_get(cell, by->of->curve), k, point)
        {
            double x = json_get_number(point, axis);
            double y = json_get_number(point, by->of->value);

            if (!isfinite(x) || !isfinite(y))
                continue;
            buf_addf(b, "%.7g %.7g\n", x / unit, by->of->scale * y);
            any = true;
        }
        buf_adds(b, "\n");
    }
    plot_data_end(b);
    return any;
}

static void
curve_table(struct page *p, const struct matrix *m,
            const struct matrix_setting *s, const struct measure *by)
{
    const char *const heads[] = {"policy",       "seed", "status",    "seconds",
                                 by->final_head, "best", "to target", NULL};
    const json_t *cell;
    char text[HTML_NUMBER];
    size_t i;

    html_data(p, "The cells; their curves with <code>--csv</code>.");
    html_table(p, heads);
    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        if (!matrix_has_cell(cell, s, json_get_text(cell, "policy")))
            continue;
        html_row(p);
        html_name(p, json_get_text(cell, "policy"));
        html_cell(p, html_count(text, json_get_number(cell, "seed")));
        html_cell(p, json_get_text(cell, "status"));
        html_cell(p, html_seconds(text, json_get_number(cell, "seconds")));
        html_cell(p, by->show(text, json_get_number(cell, by->of->final)));
        html_cell(p, by->show(text, json_get_number(cell, by->of->best)));
        html_cell(p,
                  html_seconds(text, json_get_number(cell, "target_seconds")));
    }
    html_table_end(p);
}

static void
curves(struct page *p, const struct matrix *m, const struct matrix_setting *s,
       const struct measure *by, const char *axis)
{
    bool is_time = !strcmp(axis, "seconds");
    char title[64];
    struct figure f = {.title = title,
                       .about = "A line for each policy and seed.",
                       .width = 560,
                       .height = 330};
    double last = last_x(m, s, by, axis), unit = 1;
    double target = json_get_number(m->doc.root, by->of->target);
    struct buf b = BUF_INIT(PLOT_MAX), plot = BUF_INIT(1 << 16);
    const char *style = most_points(m, s, by) <= FEW_POINTS
                            ? "linespoints pt 7 ps 0.6"
                            : "lines";
    char x[64];

    if (last <= 0)
        return;
    if (is_time)
        snprintf(x, sizeof x, "%s of training", plot_time_unit(last, &unit));
    else
        snprintf(x, sizeof x, "%s", plot_sample_unit(last, &unit));
    snprintf(title, sizeof title, "%s against %s", by->curve_title,
             is_time ? "time" : "samples");
    plot_begin(&b, &f, x, by->axis);
    buf_addf(&b, "set xrange [0:%.7g]\nset yrange %s\n", last / unit,
             by->range);
    for (size_t k = 0; k < matrix_count(m, "policies"); k++) {
        if (!put_policy(&b, m, s, by, k, axis, unit))
            continue;
        buf_addf(&plot, "%s$c%zu with %s ", plot.len ? ", " : "plot ", k,
                 style);
        plot_line(&plot, k, 1.4);
    }
    if (isfinite(target) && by == get_measure(m, s)) {
        buf_addf(&b,
                 "set arrow from graph 0, first %.7g to graph 1, first %.7g "
                 "nohead lw 1 dt 2 lc rgb \"#%06x\"\n",
                 by->of->scale * target, by->of->scale * target, PLOT_MARK);
    }
    buf_adds(&plot, "\n");
    buf_add(&b, plot.data, plot.len);
    html_figure(p, &f, &b);
    buf_release(&b);
    buf_release(&plot);
    legend(p, m);
    if (by->note)
        fprintf(p->f, "<p class=\"note\">%s</p>\n", by->note);
    curve_table(p, m, s, by);
    html_figure_end(p);
}

/* Draws what the policies are judged by, and a program's training loss. */
static void
all_curves(struct page *p, const struct matrix *m,
           const struct matrix_setting *s)
{
    const struct measure *by[] = {get_measure(m, s),
                                  find_measure(&matrix_training_loss)};

    for (size_t i = 0; i < (by[0] == by[1] ? 1 : 2); i++) {
        curves(p, m, s, by[i], "seconds");
        curves(p, m, s, by[i], "samples");
    }
}

/* ---- intervals ----------------------------------------------------------- */

/* Writes a policy as a label of an axis.  This is the only text from a file
 * that enters a script, so other than harmless characters become '?'. */
static void
put_label(struct buf *b, const char *policy)
{
    for (size_t i = 0; i < MAX_LABEL && policy[i]; i++)
        buf_addf(b, "%c",
                 strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                        "0123456789:=.,_+-",
                        policy[i])
                     ? policy[i]
                     : '?');
}

/* Draws a dot with its interval for each policy. */
static void
dots(struct page *p, const struct matrix *m, const struct matrix_setting *s,
     const char *key, const char *title, const char *x)
{
    struct figure f = {.title = title,
                       .about = "A dot for the mean of each policy, with its "
                                "interval.",
                       .width = 560};
    size_t n = matrix_count(m, "policies"), longest = 4, shown = 0;
    struct buf b = BUF_INIT(PLOT_MAX);
    double unit = 1, most = 0;
    const char *const heads[] = {"policy", "runs", "mean", "low", "high", NULL};
    char text[HTML_NUMBER];

    for (size_t k = 0; k < n; k++) {
        const json_t *g = matrix_group(m, s, matrix_policy(m, k));
        double mean = matrix_number_of(g, key, "mean");
        size_t len = strlen(matrix_policy(m, k));

        longest = len > longest ? len : longest;
        most = fmax(most, fmax(mean, matrix_number_of(g, key, "high")));
        shown += isfinite(mean) != 0;
    }
    if (shown == 0 || most <= 0)
        return;
    if (!x)
        x = plot_time_unit(most, &unit);
    f.height = 96 + (int)n * 30;
    plot_begin(&b, &f, x, "");
    buf_addf(&b,
             "set lmargin %zu\nset xrange [0:%.7g]\nset yrange [%zu.6:-0.6]\n"
             "set ytics scale 0 (",
             (longest < MAX_LABEL ? longest : MAX_LABEL) + 2,
             most / unit * 1.05, n - 1);
    for (size_t k = 0; k < n; k++) {
        buf_adds(&b, k ? ", '" : "'");
        put_label(&b, matrix_policy(m, k));
        buf_addf(&b, "' %zu", k);
    }
    buf_adds(&b, ")\n");
    for (size_t k = 0; k < n; k++) {
        const json_t *v =
            json_object_get(matrix_group(m, s, matrix_policy(m, k)), key);
        double mean = json_get_number(v, "mean"),
               low = json_get_number(v, "low");
        double high = json_get_number(v, "high");

        plot_data(&b, "d", k);
        if (isfinite(mean))
            buf_addf(&b, "%.7g %zu %.7g %.7g\n", mean / unit, k,
                     (isfinite(low) ? low : mean) / unit,
                     (isfinite(high) ? high : mean) / unit);
        else
            buf_addf(&b, "-1 %zu -1 -1\n", k);
        plot_data_end(&b);
    }
    for (size_t k = 0; k < n; k++) {
        buf_addf(&b, "%s$d%zu using 1:2:3:4 with xerrorbars pt 7 ps 0.9 ",
                 k ? ", " : "plot ", k);
        plot_line(&b, k, 1.75);
    }
    buf_adds(&b, "\n");
    html_figure(p, &f, &b);
    buf_release(&b);
    html_data(p, "Means over the seeds with intervals of 95&#8201;%.");
    html_table(p, heads);
    for (size_t k = 0; k < n; k++) {
        const json_t *v =
            json_object_get(matrix_group(m, s, matrix_policy(m, k)), key);

        html_row(p);
        html_name(p, matrix_policy(m, k));
        html_cell(p, html_count(text, json_get_number(v, "n")));
        html_cell(p, html_fixed(text, json_get_number(v, "mean")));
        html_cell(p, html_fixed(text, json_get_number(v, "low")));
        html_cell(p, html_fixed(text, json_get_number(v, "high")));
    }
    html_table_end(p);
    html_figure_end(p);
}

/* Writes the scenario as it was read. */
static void
describe(struct page *p, const struct matrix *m, const struct matrix_setting *s)
{
    const struct measure *by = get_measure(m, s);
    struct buf b = BUF_INIT((size_t)1 << 20);

    fputs("<div class=\"wide\"><p class=\"note\">", p->f);
    html_text(p, json_get_text(s->about, "description"));
    fputs("<br>Learning rate: convention <b>", p->f);
    html_text(p, s->convention);
    fputs("</b>. Target: ", p->f);
    if (isfinite(json_get_number(m->doc.root, by->of->target)))
        fprintf(p->f, "%.4g%s",
                by->of->scale * json_get_number(m->doc.root, by->of->target),
                by->unit);
    else
        fputs("none", p->f);
    fputs(". Baseline: ", p->f);
    html_text(p, json_get_text(m->doc.root, "baseline"));
    fputs(".</p>\n", p->f);
    if (s->about && json_dump(s->about, 2, &b, NULL) == 0) {
        fputs("<details><summary>Scenario</summary><pre>", p->f);
        html_lines(p, b.data);
        fputs("</pre></details>\n", p->f);
    }
    fputs("</div>\n", p->f);
    buf_release(&b);
}

void
figures_matrix(struct page *p, const struct matrix *m)
{
    struct matrix_setting s;
    char id[32];

    for (size_t i = 0; matrix_get_setting(m, i, &s); i++) {
        snprintf(id, sizeof id, "s%zu", i);
        html_section(p, id, NULL);
        html_text(p, s.scenario);
        if (matrix_count(m, "conventions") > 1) {
            fputs(" <span class=\"of\">", p->f);
            html_text(p, s.convention);
            fputs("</span>", p->f);
        }
        html_section_body(p);
        describe(p, m, &s);
        table(p, m, &s);
        if (matrix_has_peers(m, &s))
            consensus_table(p, m, &s);
        all_curves(p, m, &s);
        dots(p, m, &s, "target_seconds", get_measure(m, &s)->time_title, NULL);
        dots(p, m, &s, "samples_per_second", "Throughput",
             "samples per second");
        matrix_draw_timelines(p, m, &s);
        html_section_end(p);
    }
}
