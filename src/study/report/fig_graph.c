/* SPDX-License-Identifier: Apache-2.0 */
/* The graph of a decentralized run, twice: a circle shows its shape, a matrix
 * directions and amounts, also where lines would be too many. */
#include "study/report/figures.h"
#include "study/report/peer_graph.h"

#include <math.h>

#define WIDTH  1120
#define HEIGHT 500
#define MID_X  270.0 /* of the circle */
#define MID_Y  262.0
#define RADIUS 200.0
#define LEFT   620.0 /* of the matrix */
#define TOP    46.0
#define SIDE   448.0
#define FAINT  0.1 /* opacity of the least amount */

/* Returns the opacity for an amount, which is given as a fraction of the
 * greatest amount. */
static double
get_opacity(double share)
{
    return FAINT + (1 - FAINT) * share;
}

static void
put_text(struct page *p, double x, double y, const char *text)
{
    fprintf(p->f,
            "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"middle\">%s</text>\n", x,
            y + 4.5, text);
}

static void
put_rank(struct page *p, const struct peer_graph *g, uint32_t node, double x,
         double y)
{
    char text[HTML_NUMBER];

    if (node % (g->n > 32 ? 4 : g->n > 16 ? 2 : 1) == 0)
        put_text(p, x, y, html_count(text, node << g->shift));
}

/* ---- the circle ---------------------------------------------------------- */

struct point {
    double x, y;
};

static struct point
get_point(const struct peer_graph *g, uint32_t node, double radius)
{
    double angle = 2 * M_PI * node / g->n;

    return (struct point){MID_X + radius * sin(angle),
                          MID_Y - radius * cos(angle)};
}

/* Returns what a took from b or b from a, whichever is greater. */
static double
get_amount(const struct peer_graph *g, uint32_t a, uint32_t b)
{
    return fmax(g->taken[a][b], g->taken[b][a]);
}

/* The more lines, the thinner. */
static double
choose_width(const struct peer_graph *g, double most)
{
    double lines = 1;

    for (uint32_t a = 0; a < g->n; a++)
        for (uint32_t b = 0; b < a; b++)
            lines += get_amount(g, a, b) / most;
    return fmin(3, 200 / lines);
}

/* Bent towards the middle, so that lines to near nodes do not cover each
 * other. */
static void
put_line(struct page *p, struct point a, struct point b, double share)
{
    fprintf(p->f,
            "<path d=\"M%.0f %.0fQ%.0f %.0f %.0f %.0f\" opacity=\"%.2f\"/>\n",
            a.x, a.y, 0.4 * (a.x + b.x) + 0.2 * MID_X,
            0.4 * (a.y + b.y) + 0.2 * MID_Y, b.x, b.y, get_opacity(share));
}

static void
put_circle(struct page *p, const struct peer_graph *g, double most)
{
    fprintf(p->f, "<g class=\"s16\" fill=\"none\" stroke-width=\"%.2f\">\n",
            choose_width(g, most));
    for (uint32_t a = 0; a < g->n; a++)
        for (uint32_t b = 0; b < a; b++)
            if (get_amount(g, a, b) > 0)
                put_line(p, get_point(g, a, RADIUS), get_point(g, b, RADIUS),
                         get_amount(g, a, b) / most);
    fputs("</g>\n", p->f);
    for (uint32_t a = 0; a < g->n; a++) {
        struct point dot = get_point(g, a, RADIUS);
        struct point name = get_point(g, a, RADIUS + 22);

        fprintf(p->f,
                "<circle class=\"f1\" cx=\"%.0f\" cy=\"%.0f\" r=\"%d\"/>\n",
                dot.x, dot.y, g->n > 32 ? 4 : 7);
        put_rank(p, g, a, name.x, name.y);
    }
}

/* ---- the matrix ---------------------------------------------------------- */

static void
put_square(struct page *p, double x, double y, double side, double opacity)
{
    fprintf(p->f,
            "<path d=\"M%.1f %.1fh%.1fv%.1fh-%.1fz\" opacity=\"%.2f\"/>\n", x,
            y, side, side, side, opacity);
}

static void
put_matrix(struct page *p, const struct peer_graph *g, double most)
{
    double side = SIDE / g->n;

    put_text(p, LEFT + SIDE / 2, TOP - 34, "took from");
    put_text(p, LEFT - 62, TOP + SIDE / 2, "worker");
    fputs("<g class=\"s2\" fill=\"none\">", p->f);
    put_square(p, LEFT - 1, TOP - 1, SIDE + 1, 1);
    fputs("</g><g class=\"f16\">\n", p->f);
    for (uint32_t to = 0; to < g->n; to++) {
        put_rank(p, g, to, LEFT - 18, TOP + (to + 0.5) * side);
        put_rank(p, g, to, LEFT + (to + 0.5) * side, TOP - 13);
        for (uint32_t from = 0; from < g->n; from++)
            if (g->taken[to][from] > 0)
                put_square(p, LEFT + from * side, TOP + to * side, side - 1,
                           get_opacity(g->taken[to][from] / most));
    }
    fputs("</g>\n", p->f);
}

/* ---- the figure ---------------------------------------------------------- */

static void
put_row(struct page *p, const struct peer_graph *g, uint32_t node)
{
    const double *row = g->taken[node];
    double took = 0, gave = 0;
    uint32_t sources = 0, first = 0;
    char text[HTML_NUMBER];

    for (uint32_t k = 0; k < g->n; k++) {
        took += row[k];
        gave += g->taken[k][node];
        sources += row[k] > 0;
        if (row[k] > row[first])
            first = k;
    }
    html_row(p);
    html_name(p, html_count(text, node << g->shift));
    html_cell(p, html_fixed(text, gave));
    html_cell(p, html_fixed(text, took));
    html_cell(p, html_count(text, sources));
    html_cell(p, html_count(text, sources ? (double)(first << g->shift) : NAN));
}

void
figures_graph(struct page *p, const struct run_data_peers *peers,
              const char *of)
{
    static const char *const heads[] = {"worker",  "gave",      "took",
                                        "sources", "most from", NULL};
    struct figure f = {.title = "Who took how much from whom",
                       .about =
                           "The workers on a circle, with lines between those "
                           "that mixed their models, and the same as a matrix.",
                       .of = of,
                       .width = WIDTH,
                       .height = HEIGHT,
                       .is_wide = true};
    const struct peer_graph *g = peers->graph;
    double most = peer_graph_get_most(g);
    char text[HTML_NUMBER];

    if (most <= 0)
        return;
    html_drawing(p, &f);
    put_circle(p, g, most);
    put_matrix(p, g, most);
    html_drawing_end(p);
    fprintf(p->f,
            "<p class=\"note\">Sums of the weights of all mixes. Full colour: "
            "%s models.",
            html_fixed(text, most));
    if (g->shift > 0)
        fprintf(p->f, " %u ranks are drawn as one.", 1U << g->shift);
    if (peers->n_cut > 0)
        fprintf(p->f, " Edges that broken links took out of mixes: %zu.",
                peers->n_cut);
    fputs("</p>\n", p->f);
    html_data(p, "Every edge with <code>--csv</code>.");
    html_table(p, heads);
    for (uint32_t node = 0; node < g->n; node++)
        put_row(p, g, node);
    html_table_end(p);
    html_figure_end(p);
}
