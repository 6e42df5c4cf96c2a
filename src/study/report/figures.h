/* SPDX-License-Identifier: Apache-2.0 */
/* Figures and tables of runs, each figure with its data in a table.  A figure
 * is left out when no run has data for it. */
#ifndef EBSP_STUDY_REPORT_FIGURES_H
#define EBSP_STUDY_REPORT_FIGURES_H

#include "study/report/html.h"
#include "study/report/run_data.h"

/* A row per run, or tiles for a single run. */
void figures_overview(struct page *p, const struct run_data *a, size_t n);
/* Accuracy and loss against time and samples. */
void figures_learning(struct page *p, const struct run_data *a, size_t n);
/* Draws the figures of decentralized runs: how far the models differ, their
 * accuracy, and the graphs. */
void figures_consensus(struct page *p, const struct run_data *a, size_t n);
/* Who took how much from whom; `of`: see struct figure. */
void figures_graph(struct page *p, const struct run_data_peers *peers,
                   const char *of);
/* Parts of the workers' time, and their waiting over the run. */
void figures_time(struct page *p, const struct run_data *a, size_t n);
/* Lengths of the supersteps; staleness. */
void figures_progress(struct page *p, const struct run_data *a, size_t n);
/* The last supersteps, worker by worker. */
void figures_gantt(struct page *p, const struct run_data *a, size_t n);
/* Draws these figures without a section, all on one scale of time. */
void figures_gantt_alike(struct page *p, const struct run_data *a, size_t n);
/* Scenario and settings: the effective jobs side by side. */
void figures_settings(struct page *p, const struct run_data *a, size_t n);

/* Colours of the runs; nothing for a single run. */
void figures_legend(struct page *p, const struct run_data *a, size_t n);
/* Colours of the parts of time. */
void figures_parts(struct page *p);

#define FIGURE_ROWS    25 /* per run, of a table below a curve */
#define FIGURE_WORKERS 32 /* drawn per run */

/* The k-th rank drawn for a run: up to FIGURE_WORKERS, evenly spread.  False:
 * no more. */
bool figures_rank(const struct run_data *a, size_t k, size_t *rank);

#endif
