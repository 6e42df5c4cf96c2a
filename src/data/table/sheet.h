/* SPDX-License-Identifier: Apache-2.0 */
/* Reads tables of data as people and spreadsheets save them, from front to
 * back.  All rows have the same columns, and only a few are in memory at a
 * time.
 *
 * The beginning of the table shows its encoding, separator, decimal mark,
 * titles and whether it has a header (charset.h, dialect.h).  Empty rows are
 * skipped. loose.h opens small tables with comments and rows of different
 * lengths. */
#ifndef EBSP_DATA_TABLE_SHEET_H
#define EBSP_DATA_TABLE_SHEET_H

#include "data/table/charset.h"
#include "data/table/dialect.h"
#include "data/table/row.h"
#include "data/table/value.h"

struct err;

/* The source of the bytes.  `read` gives n bytes, and fewer only at the end.  A
 * live source, such as a terminal, gives those that have arrived, and none at
 * the end, so that a row can be read as soon as its line is complete. */
struct sheet_source {
    int (*read)(void *ctx, void *to, size_t n, size_t *got, struct err *err);
    void *ctx;
    bool is_live;
};

struct sheet;

/* Detects the parts of the dialect that d (may be NULL) leaves unknown.  `name`
 * is borrowed for messages.  Errors in the text are ERR_CONFIG with NAME:LINE.
 */
struct sheet *sheet_open(const char *name, struct sheet_source source,
                         const struct dialect *d, struct err *err);
void sheet_close(struct sheet *s);

const struct dialect *sheet_get_dialect(const struct sheet *s);
const struct charset *sheet_get_charset(const struct sheet *s);
/* Returns the name of a column, which is unique and never empty: "column 3" if
 * the table gives none, "x (2)" for the second x. */
const char *sheet_get_name(const struct sheet *s, size_t column);
/* Returns the column with exactly this name, or else the only one whose name
 * is like it (alike.h), however its accents are composed.  Returns
 * dialect.width if there is none. */
size_t sheet_find(const struct sheet *s, const char *name);
/* Before the first row is read: sets order[i] to VALUE_DMY or VALUE_MDY if the
 * first rows of column i have dates that prove this order and none that prove
 * the other, else to VALUE_YMD.  Fails only if memory runs out. */
int sheet_find_date_orders(const struct sheet *s, enum value_type *order,
                           struct err *err);
/* Reads the next row: dialect.width cells, which are valid until the next call,
 * and its line.  Returns 1, 0 at the end, or -1. */
int sheet_next(struct sheet *s, const struct table_cell **cells, uint32_t *line,
               struct err *err);
/* After sheet_next has failed: true if only that row was wrong, so that the
 * next one can be read. */
bool sheet_goes_on(const struct sheet *s);
/* Can the next row be had without waiting for a live source? */
bool sheet_is_ready(const struct sheet *s);

#endif
