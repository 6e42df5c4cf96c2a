/* SPDX-License-Identifier: Apache-2.0 */
/* Splits one row of a text table into its cells. */
#ifndef EBSP_DATA_TABLE_ROW_H
#define EBSP_DATA_TABLE_ROW_H

#include "data/table/cell.h"

#include <stddef.h>
#include <stdint.h>

struct err;

enum row_syntax {
    /* RFC 4180: a cell in quotes may span lines, and two quotes in it stand for
     * one. */
    ROW_CSV,
    /* A row is one line, and '#' outside of quotes begins a comment.  Stray
     * quotes are no error, and empty cells at the end are dropped.  All cells
     * point into the text, so that a message can give their position. */
    ROW_LOOSE
};

struct row {
    struct table_cell *cell;
    size_t n, cap;
    uint32_t n_lines; /* lines of text that the row spans */
    bool is_open;     /* the row has a quote that nothing closes */
    char *plain;      /* copies of the cells that had doubled quotes */
    size_t plain_cap;
    char separator;
    enum row_syntax syntax;
};

void row_init(struct row *r, char separator, enum row_syntax syntax);
void row_release(struct row *r);
/* Reads the row at p.  For ROW_CSV, *end must be a zero byte.  is_last says
 * that no more text follows, so that `end` also ends the row.  Returns 1 and
 * sets *next to the following row; 0 if the row continues past `end`; -1 if
 * memory runs out. */
int row_read(struct row *r, const char *p, const char *end, bool is_last,
             const char **next, struct err *err);
/* Returns the number of cells that are not empty. */
size_t row_count_filled(const struct row *r);
/* True if a comment of ROW_LOOSE begins at p.  The error values of
 * spreadsheets, such as "#DIV/0!", are no comments. */
bool row_is_comment(const char *p, const char *end);

#endif
