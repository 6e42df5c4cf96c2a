/* SPDX-License-Identifier: Apache-2.0 */
/* A cursor over the rows of a table whose text is in memory.  It skips empty
 * rows and counts lines. */
#ifndef EBSP_DATA_TABLE_SCAN_H
#define EBSP_DATA_TABLE_SCAN_H

#include "data/table/row.h"

struct err;

struct scan {
    struct row row;           /* the current row */
    const char *from;         /* where the current row begins */
    const char *at, *end;     /* the text after the current row */
    bool is_all;              /* no more text follows `end` */
    uint32_t line, next_line; /* the lines of `from` and `at`, from 1 */
    size_t n_rows, max_rows;  /* rows read so far, and their limit */
};

/* Scans the first rows of CSV, enough to detect its dialect.  They begin at
 * `text`, in this line; *end is a zero byte. */
struct scan scan_begin(const char *text, const char *end, bool is_all,
                       uint32_t line, char separator);
void scan_release(struct scan *s);
/* Reads the next row.  Returns 1, 0 at the end, or -1 if memory runs out. */
int scan_next(struct scan *s, struct err *err);

/* Returns a second cursor at the position of s, for looking ahead.  It has no
 * current row yet, and must be released. */
struct scan scan_fork(const struct scan *s);
/* Moves s to the position of its fork. */
void scan_catch_up(struct scan *s, const struct scan *fork);

#endif
