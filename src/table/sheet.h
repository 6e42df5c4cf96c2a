/* SPDX-License-Identifier: Apache-2.0 */
/* Tables of data as people and spreadsheets save them, read from front to back:
 * rows of any number, each with the same columns, in the memory of a few rows.
 *
 * Encoding, separator, decimal mark, titles above the table and whether its
 * first row has the names are found out from its beginning (charset.h,
 * dialect.h). Empty rows are left out.  Small tables of other kinds, with
 * comments and without names, are read by loose.h. */
#ifndef EBSP_TABLE_SHEET_H
#define EBSP_TABLE_SHEET_H

#include "table/charset.h"
#include "table/dialect.h"
#include "table/row.h"

struct err;

/* Where the bytes come from: up to n of them; fewer only at the end.  A live
 * source, such as a terminal, gives those that have come, and none at the end:
 * each of its rows is there as soon as its line is complete. */
struct sheet_source {
    int (*read)(void *ctx, void *to, size_t n, size_t *got, struct err *err);
    void *ctx;
    bool is_live;
};

struct sheet;

/* What d says is not looked for.  `name` is for messages and stays the
 * caller's. ERR_CONFIG with NAME:LINE for everything wrong with the text. */
struct sheet *sheet_open(const char *name, struct sheet_source source,
                         const struct dialect *d, struct err *err);
void sheet_close(struct sheet *s);

const struct dialect *sheet_get_dialect(const struct sheet *s);
enum charset_kind sheet_get_charset(const struct sheet *s);
/* The name of a column, never empty, and no other's: "column 3" where it has
 * none, "x (2)" for the second x. */
const char *sheet_get_name(const struct sheet *s, size_t column);
/* The column with this name, however its accents are composed, or else the only
 * one that has it in other letter case; dialect.width: there is none. */
size_t sheet_find(const struct sheet *s, const char *name);
/* The next row, of dialect.width cells, valid until the following call; *line:
 * where it is.  1, 0 at the end, -1. */
int sheet_next(struct sheet *s, const struct table_cell **cells, uint32_t *line,
               struct err *err);
/* After -1: is only this row wrong, so that the next one can be read? */
bool sheet_goes_on(const struct sheet *s);
/* Can the next row be had without waiting for a live source? */
bool sheet_is_ready(const struct sheet *s);

#endif
