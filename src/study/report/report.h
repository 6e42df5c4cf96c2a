/* SPDX-License-Identifier: Apache-2.0 */
/* A report: one page that needs no other file. */
#ifndef EBSP_STUDY_REPORT_REPORT_H
#define EBSP_STUDY_REPORT_REPORT_H

#include "study/report/run_data.h"

#include <stdio.h>

struct err;

#define REPORT_MAX_RUNS 64

/* Writes the page about n labelled runs.  The caller checks f for errors
 * (ferror).  *why is the reason when figures could not be drawn, and the page
 * has only their tables. */
void report_write(const struct run_data *a, size_t n, FILE *f, struct err *why);

/* Writes the report as text, for a terminal. */
void report_write_text(const struct run_data *a, size_t n, FILE *f);

#endif
