/* SPDX-License-Identifier: Apache-2.0 */
/* Runs gnuplot as a child process: sends a script to its standard input and
 * reads the drawing from its standard output.  Uses no shell and no files. */
#ifndef EBSP_STUDY_REPORT_GNUPLOT_H
#define EBSP_STUDY_REPORT_GNUPLOT_H

#include <stddef.h>

struct buf;
struct err;

#define GNUPLOT_MAX_SECONDS 30

/* True if it is in PATH. */
bool gnuplot_is_there(void);
/* Appends the drawing to `to`.  ERR_FAIL with the first line of gnuplot's error
 * message, or after max_seconds, when gnuplot is killed. */
int gnuplot_draw(const char *script, size_t n, int max_seconds, struct buf *to,
                 struct err *err);

#endif
