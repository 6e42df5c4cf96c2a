/* SPDX-License-Identifier: Apache-2.0 */
/* What the cells of a column of data mean as numbers. */
#ifndef EBSP_DATA_TABLE_VALUE_H
#define EBSP_DATA_TABLE_VALUE_H

#include "data/table/cell.h"

/* Dates are days since 1970-01-01, the time of day is a fraction of one. */
enum value_type {
    VALUE_NUMBER, /* 1.5, 1,234.5, 12 %, 9.99 EUR with its sign, (1.23) */
    VALUE_YMD,    /* 2024-12-31 18:30 */
    VALUE_DMY,    /* 31.12.2024, 31/12/24 */
    VALUE_MDY,    /* 12/31/2024 */
    VALUE_TIME    /* 18:30, 6:30 PM */
};
#define VALUE_TYPES 5

/* `decimal` is the mark of the table's numbers; '\0': it has none. */
bool value_read(const struct table_cell *c, enum value_type type, char decimal,
                double *v);
/* A number with any decimal mark, or a date in any order. */
bool value_is_any(const struct table_cell *c);
/* Does the cell say that there is no value, as "", "NA" or "n/a" do?  In a
 * column of numbers "-", "none", infinite ones and the errors of spreadsheets
 * say it, too. */
bool value_is_absent(const struct table_cell *c, bool is_number);
/* A number like 1.5e+03: its point is the decimal one in any table. */
bool value_has_exponent(const struct table_cell *c);
/* Its digits and marks, without "%", signs of currencies, and what says that it
 * is negative. */
struct table_cell value_bare(const struct table_cell *c);
/* Is it an infinite number?  That has no place on any scale. */
bool value_is_infinite(const struct table_cell *c);
/* True for the limit of a measurement, such as "<0.5" or ">= 100". */
bool value_is_bound(const struct table_cell *c);
/* True for a number such as 1,234, which is another one with the other decimal
 * mark. */
bool value_is_doubtful(const struct table_cell *c);

/* "number", "date", "time" */
const char *value_noun(enum value_type type);

#endif
