/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the column of a table that has the times. */
#ifndef EBSP_CORE_SPEED_TIMES_COLUMNS_H
#define EBSP_CORE_SPEED_TIMES_COLUMNS_H

#include "data/table/scan.h"

#include <stddef.h>

/* Properties of rows with equal numbers of cells. */
struct columns {
    size_t n;      /* cells per row; 0: rows differ, this is no table */
    bool counts;   /* the first column counts the rows, from 0 or 1 */
    bool rises;    /* the first column increases from row to row */
    bool is_mixed; /* magnitudes differ between columns */
};

/* Examines the remaining rows, without consuming them; -1: out of memory. */
int columns_examine(const struct scan *rows, char decimal, struct columns *to,
                    struct err *err);

/* The unit named in a column's header, in milliseconds: 1000 for "time (s)"; 0:
 * none. */
double columns_unit(const struct table_cell *name);
/* True if exactly one column of the header is named as a time; *at: its
 * index. */
bool columns_find_time(const struct row *header, size_t *at);
/* True for names of other values of a run, such as "worker". */
bool columns_is_other(const struct table_cell *name);

#endif
