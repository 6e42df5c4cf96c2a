/* SPDX-License-Identifier: Apache-2.0 */
/* Parts of a page: escaped text, formatted numbers, tables, and figures that
 * gnuplot draws into the page itself.  All text from files goes through
 * html_text. */
#ifndef EBSP_STUDY_REPORT_HTML_H
#define EBSP_STUDY_REPORT_HTML_H

#include "base/buf.h"
#include "base/err.h"

#include <stdio.h>

struct page {
    FILE *f;
    bool can_plot;
    int n_figures;
    bool is_drawn;  /* the last figure was drawn */
    struct err why; /* error of the first drawing that failed */
};

#define HTML_COLOURS 8 /* series with distinct colours */

/* Write everything before and after the content. */
void html_begin(struct page *p, const char *title);
void html_end(struct page *p);
/* Begins a section with this heading; `id` for links to it.  With title NULL
 * the caller writes the heading, then calls html_section_body. */
void html_section(struct page *p, const char *id, const char *title);
void html_section_body(struct page *p);
void html_section_end(struct page *p);

void html_text(struct page *p, const char *s);
void html_lines(struct page *p, const char *s); /* keeps line ends */
/* html_missing_plots writes a warning when figures cannot be drawn; html_why
 * returns the reason at the end. */
void html_missing_plots(struct page *p);
void html_why(const struct page *p, struct err *why);
/* Writes a sample of a series' colour and dashes. */
void html_swatch(struct page *p, size_t series);

/* ---- numbers; `to` holds at least HTML_NUMBER bytes; "–": unknown -------- */

#define HTML_NUMBER 40
const char *html_count(char *to, double v);       /* 1234, 12.3k */
const char *html_percent(char *to, double share); /* 12.3 % */
const char *html_fixed(char *to, double v);       /* four digits */
const char *html_bytes(char *to, double v);
const char *html_seconds(char *to, double v);

/* ---- tables: head, then rows of cells ---- */

/* heads: constant text, ended by NULL.  The first column names the row, the
 * others are numbers. */
void html_table(struct page *p, const char *const *heads);
void html_row(struct page *p);
void html_name(struct page *p, const char *text); /* first cell */
void html_cell(struct page *p, const char *text);
void html_table_end(struct page *p);

/* ---- figures ---- */

struct figure {
    const char *title; /* constant text */
    const char *about; /* a sentence for screen readers */
    const char *of;    /* text from a file behind the title, or NULL */
    int width, height;
    bool is_wide; /* as wide as the page */
};

/* Opens the figure and draws it; script: begun by plot_begin.  Without a
 * drawing the figure has only its table. */
void html_figure(struct page *p, const struct figure *f,
                 const struct buf *script);
/* Like html_figure, but the caller writes the SVG elements itself, between this
 * call and html_drawing_end. */
void html_drawing(struct page *p, const struct figure *f);
void html_drawing_end(struct page *p);
/* Then call the functions for a legend, if any, and for the table. */
void html_legend(struct page *p);
void html_legend_item(struct page *p, const char *class, const char *text);
void html_legend_end(struct page *p);
void html_data(struct page *p, const char *note);
void html_figure_end(struct page *p);

/* ---- scripts ---- */

#define PLOT_MAX ((size_t)16 << 20)

/* Colours of the page in a script, by their number in class names. */
enum plot_colour {
    PLOT_TEXT = 1,
    PLOT_AXIS = 2,
    PLOT_GRID = 3,
    PLOT_MARK = 4,    /* an event, a prediction */
    PLOT_SERIES = 16, /* + index % HTML_COLOURS */
    PLOT_PART = 32    /* + enum part */
};

/* Writes size, fonts, axes and grid. */
void plot_begin(struct buf *b, const struct figure *f, const char *x,
                const char *y);
/* Writes "$NAME << EOD". */
void plot_data(struct buf *b, const char *name, size_t index);
void plot_data_end(struct buf *b);
/* Writes "lc rgb ... lw ... dt ..." for a series. */
void plot_line(struct buf *b, size_t series, double width);
void plot_colour(struct buf *b, int colour);
/* Chooses the unit for times up to max_s: returns its name, and its length in
 * *unit_s. */
const char *plot_time_unit(double max_s, double *unit_s);
const char *plot_sample_unit(double max, double *unit);

#endif
