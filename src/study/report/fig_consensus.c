/* SPDX-License-Identifier: Apache-2.0 */
/* Decentralized runs: how far the models of workers are apart, and what that
 * costs. */
#include "study/report/figures.h"

#include <math.h>

#define POINTS 120 /* drawn of a curve */
#define DOTS   40  /* up to this many have dots: one alone makes no line */

enum { SOLID, DASHED, N_LINES };

/* A figure with two curves of each run, over time. */
struct view {
    const char *title, *about, *y, *range;
    const char *name[N_LINES];
    const struct curve *(*get)(const struct run_data *a, int line);
    double scale;
    bool has_band; /* from the worst to the best worker of a single run */
};

static const struct curve *
get_distance(const struct run_data *a, int line)
{
    return line == SOLID ? &a->peers.distance : &a->peers.moved;
}

static const struct curve *
get_accuracy(const struct run_data *a, int line)
{
    return line == SOLID && a->peers.own.n > 0 ? &a->accuracy : &a->peers.own;
}

static double
get_last_s(const struct run_data *a, size_t n, const struct view *v)
{
    double last = 0;

    for (size_t i = 0; i < n; i++)
        for (int line = 0; line < N_LINES; line++) {
            const struct curve *c = v->get(&a[i], line);

            if (c->n > 0)
                last = fmax(last, c->point[c->n - 1].x[0]);
        }
    return last;
}

/* ---- the script ---------------------------------------------------------- */

static void
put_points(struct buf *b, size_t index, const struct curve *c, double unit,
           double scale)
{
    struct curve thin = {.n = 0};

    if (c->n > POINTS && curve_thin(c, POINTS, &thin, NULL) == 0)
        c = &thin;
    plot_data(b, "c", index);
    for (size_t k = 0; k < c->n; k++)
        buf_addf(b, "%.7g %.7g\n", c->point[k].x[0] / unit,
                 curve_mean(&c->point[k]) * scale);
    plot_data_end(b);
    curve_release(&thin);
}

/* Begins the command that plots. */
static void
put_band(struct buf *b, const struct run_data_peers *p, double unit)
{
    plot_data(b, "band", 0);
    for (size_t k = 0; k < p->own.n; k++)
        buf_addf(b, "%.7g %.7g %.7g\n", p->own.point[k].x[0] / unit,
                 100 * p->worst.point[k].min, 100 * p->best.point[k].max);
    plot_data_end(b);
    buf_adds(b, "plot $band0 using 1:2:3 with filledcurves fs transparent "
                "solid 0.16 noborder ");
    plot_line(b, 0, 1);
}

static void
put_curves(struct buf *b, const struct run_data *a, size_t n,
           const struct view *v, double unit)
{
    const char *comma = v->has_band ? ", " : "plot ";

    for (size_t k = 0; k < n * N_LINES; k++)
        put_points(b, k, v->get(&a[k / N_LINES], (int)(k % N_LINES)), unit,
                   v->scale);
    if (v->has_band)
        put_band(b, &a->peers, unit);
    for (size_t k = 0; k < n * N_LINES; k++) {
        const struct curve *c = v->get(&a[k / N_LINES], (int)(k % N_LINES));

        if (c->n == 0)
            continue;
        buf_addf(b, "%s$c%zu using 1:2 with %s %s lc rgb ", comma, k,
                 c->n <= DOTS ? "linespoints pt 7 ps 0.4" : "lines",
                 k % N_LINES == SOLID ? "lw 2" : "lw 1.5 dt 3");
        plot_colour(b, PLOT_SERIES + (int)(k / N_LINES % HTML_COLOURS));
        comma = ", ";
    }
    buf_adds(b, "\n");
}

/* ---- the figures --------------------------------------------------------- */

static void
put_rows(struct page *p, const struct run_data *a, const struct view *v,
         int line)
{
    const struct curve *c = v->get(a, line);
    struct curve thin = {.n = 0};
    char text[HTML_NUMBER];

    if (c->n > FIGURE_ROWS && curve_thin(c, FIGURE_ROWS, &thin, &p->why) == 0)
        c = &thin;
    for (size_t k = 0; k < c->n; k++) {
        html_row(p);
        html_name(p, a->label);
        html_cell(p, v->name[line]);
        html_cell(p, html_fixed(text, c->point[k].x[0]));
        html_cell(p, html_fixed(text, curve_mean(&c->point[k]) * v->scale));
    }
    curve_release(&thin);
}

static void
draw(struct page *p, const struct run_data *a, size_t n, const struct view *v)
{
    const char *const heads[] = {"run", "curve", "seconds", v->y, NULL};
    struct figure f = {
        .title = v->title, .about = v->about, .width = 560, .height = 330};
    struct buf b = BUF_INIT(PLOT_MAX);
    double unit = 1, last = get_last_s(a, n, v);
    char x[64];

    if (last <= 0)
        return;
    snprintf(x, sizeof x, "%s of training", plot_time_unit(last, &unit));
    plot_begin(&b, &f, x, v->y);
    buf_addf(&b, "set xrange [0:%.7g]\nset yrange %s\n", last / unit, v->range);
    put_curves(&b, a, n, v, unit);
    html_figure(p, &f, &b);
    buf_release(&b);
    figures_legend(p, a, n);
    fprintf(p->f, "<p class=\"note\">%s%s</p>\n", v->about,
            v->has_band ? " Shaded: from the worst to the best." : "");
    html_data(p, "");
    html_table(p, heads);
    for (size_t i = 0; i < n; i++)
        for (int line = 0; line < N_LINES; line++)
            put_rows(p, &a[i], v, line);
    html_table_end(p);
    html_figure_end(p);
}

void
figures_consensus(struct page *p, const struct run_data *a, size_t n)
{
    const struct view distance = {
        .title = "Consensus distance",
        .about = "Lines: of the workers' models from the merged one, at "
                 "snapshots. Dashed: how far a mix moved them.",
        .y = "distance",
        .range = "[0:1e-6<*]",
        .name = {"consensus", "moved"},
        .get = get_distance,
        .scale = 1};
    const struct view accuracy = {
        .title = "Accuracy of own and merged models",
        .about =
            "Lines: the merged model. Dashed: mean of the workers' own models.",
        .y = "accuracy, %",
        .range = "[*<99:*<100]",
        .name = {"merged", "own"},
        .get = get_accuracy,
        .scale = 100,
        .has_band = n == 1};

    html_section(p, "consensus", "Consensus");
    draw(p, a, n, &distance);
    draw(p, a, n, &accuracy);
    for (size_t i = 0; i < n; i++)
        if (a[i].peers.graph)
            figures_graph(p, &a[i].peers, n > 1 ? a[i].label : NULL);
    html_section_end(p);
}
