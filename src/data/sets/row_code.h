/* SPDX-License-Identifier: Apache-2.0 */
/* How rows of a table become samples.  It is the "encoding" of a data set of
 * type csv, so that a model reads other tables as it read those that it
 * learned. */
#ifndef EBSP_DATA_SETS_ROW_CODE_H
#define EBSP_DATA_SETS_ROW_CODE_H

#include "base/json.h"
#include "data/sets/rules.h"
#include "data/table/alike.h"
#include "data/table/caseless.h"
#include "data/table/charset.h"
#include "data/table/dialect.h"
#include "data/table/value.h"
#include "data/table/words.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct sheet;

#define NO_COLUMN  SIZE_MAX
#define CELL_SHOWN 80 /* bytes of a cell in a message */

/* The cells of a column that a warning is about. */
struct odd_cells {
    size_t n;
    char first[CELL_SHOWN];
};

struct code_column {
    char *name;
    size_t place; /* in the table that it was made from */
    size_t at;    /* in the rows; NO_COLUMN: there is none (the label) */
    bool has_words;
    struct words words;       /* one number each: 1 where the row has it */
    struct caseless caseless; /* finds them in any letter case */
    struct alike alike;       /* finds them as other programs spell them */
    /* For collecting the words: "NA" and the like are among them if the user
     * has said that the column has words.  Otherwise only `na` is, or none. */
    bool is_told;
    const char *na;
    /* Words that are not among them, or numbers with the doubtful mark. */
    struct odd_cells unknown;
    struct odd_cells far; /* values far from all that were learned */
    /* Numbers and dates: (v - mean) / deviation.  No value counts as the mean.
     */
    enum value_type type;
    double mean, deviation;
    /* For dates: the order of day and month that the rows prove, which takes
     * the place of `type`; VALUE_NUMBER if they prove none. */
    enum value_type order;
};

struct row_code {
    struct code_column *column;
    size_t n_columns;
    /* What is predicted: its words are the classes, and where `type` is used
     * for them (!has_words) they are whole numbers; without any it is a target.
     */
    struct code_column label;
    bool is_target;
    char usual;         /* decimal mark of the table that it was made from */
    char decimal;       /* of the one that is read */
    size_t n_table;     /* columns of that table */
    bool has_names;     /* that table had them */
    size_t n_numbers;   /* of a sample */
    bool has_old_rules; /* see struct dialect */
    bool ignores_case;  /* of words; see row_code_ignore_case */
    char separator;     /* of that table, if the user has named it */
    char charset[CHARSET_NAME_CHARS]; /* its encoding, likewise; else "" */
    bool has_thousands; /* that table had marks between thousands */
    /* A number such as 1,234 with this mark is refused; by the old rules it is
     * read, with a warning.  '\0': there is no doubt. */
    char doubtful_mark;
    struct words missing; /* the user's own words for "no value" */
    struct alike missing_alike;
    struct words names; /* of the columns, if has_names */
};

void row_code_release(struct row_code *c);
/* From now on, words of a column that differ only in letter case are one. */
void row_code_ignore_case(struct row_code *c);
/* Sets what follows from the columns and their words, such as n_numbers. */
int row_code_finish(struct row_code *c, struct err *err);
json_t *row_code_write(const struct row_code *c);
/* ERR_CONFIG when it is not what row_code_write makes. */
int row_code_read(struct row_code *c, const json_t *encoding, struct err *err);

/* Returns the dialect with which to open another table.  It borrows from c. */
struct dialect row_code_dialect(const struct row_code *c);
/* Finds the columns in another table: by name in any order, or by place when
 * one of the two has no names.  ERR_CONFIG names the column that is missing. */
int row_code_bind(struct row_code *c, const struct sheet *s, const char *name,
                  struct err *err);

/* Reads a cell of a column of numbers or dates. */
bool row_code_value(const struct row_code *c, const struct code_column *column,
                    const struct table_cell *cell, double *v);
/* Says why that has failed: "\"x\" is no number". */
#define WHY_CHARS 256
const char *row_code_why_not(const struct row_code *c,
                             const struct code_column *column,
                             const struct table_cell *cell, char to[WHY_CHARS]);
/* Writes the n_numbers of a row, and counts its unknown words.  Returns NULL,
 * or the column whose cell is no such value. */
const struct code_column *
row_code_sample(struct row_code *c, const struct table_cell *row, float *x);
/* Returns a warning about the cells that `unknown` or `far` counts, or NULL. */
const char *row_code_tell_unknown(const struct code_column *column,
                                  char to[WHY_CHARS]);
enum label_result {
    LABEL_ABSENT,
    LABEL_READ,
    LABEL_NEW, /* a class that is not known */
    LABEL_BAD
};
/* Its class, or its standardized target. */
enum label_result row_code_label(struct row_code *c,
                                 const struct table_cell *row, int32_t *label,
                                 float *target);
/* How a class is called that is a whole number: 1, 1.0 and 1,0 are one. */
#define CLASS_CHARS 32
bool row_code_class_name(const struct code_column *label, char decimal,
                         const struct table_cell *c, char room[CLASS_CHARS],
                         struct table_cell *name);

/* "number", "dmy", ..., "words" */
const char *row_code_type_name(const struct code_column *c);

#endif
