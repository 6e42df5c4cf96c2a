/* SPDX-License-Identifier: Apache-2.0 */
/* Guesses what one column of a table is from its name and its first cells. */
#ifndef EBSP_DATA_SETS_FORMATS_COLUMN_GUESS_H
#define EBSP_DATA_SETS_FORMATS_COLUMN_GUESS_H

#include "data/sets/rules.h"
#include "data/table/value.h"
#include "data/table/words.h"

/* What a column can be; the first ones are those of enum value_type. */
enum { SET_WORDS = VALUE_TYPES, SET_IGNORE, SET_NOTHING };

/* What the examined cells of a column contain. */
struct column_cells {
    bool is_label;
    enum data_rules rules;
    uint32_t n, n_of[VALUE_TYPES]; /* cells that are not empty: all; by type */
    uint32_t n_two_dates;          /* day and month could change places */
    uint32_t doubtful;             /* line of the first of these */
    uint32_t n_seasons;            /* cells like "2023-24" */
    uint32_t n_dotted_months;      /* numbers like "03.2024" */
    /* A bit for each number from 1 to 31 in cells like "Dec-24". */
    uint32_t days;
    /* The different texts; for the label the numbers, too. */
    struct words words;
    uint32_t n_texts, n_bounds; /* different ones: no numbers; like "<0.5" */
    /* The different ones among the first n_compared numbers. */
    struct words numbers;
    uint32_t n_compared;
    uint32_t n_rising, n_falling; /* steps from one number to the next */
    double first, last, least, greatest;
    bool counts; /* the column is 0, 1, 2 ... or 1, 2, 3 ... */
    bool has_fractions, has_leading_zeros, is_infinite; /* some numbers */
};

/* `row` counts the rows from 0.  Fails only if memory runs out. */
int column_cells_add(struct column_cells *to, const struct table_cell *c,
                     char decimal, uint32_t row, uint32_t line,
                     struct err *err);
void column_cells_release(struct column_cells *c);

struct column_guess {
    int set;         /* SET_NOTHING: dates whose order is unknown */
    const char *why; /* for SET_IGNORE */
    /* A warning that follows the name of the column, or NULL, and the setting
     * that it offers instead. */
    const char *doubt;
    const char *instead;
};

/* The label is never ignored. */
struct column_guess column_guess(const struct column_cells *c,
                                 const char *name);
/* Returns "NA", "Na" or "na" if most words of the column have that form, as the
 * codes of countries and the symbols of elements have, else NULL. */
const char *column_guess_na(const struct column_cells *c);

#endif
