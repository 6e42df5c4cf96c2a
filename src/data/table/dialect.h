/* SPDX-License-Identifier: Apache-2.0 */
/* How a text table was saved, found out from its beginning. */
#ifndef EBSP_DATA_TABLE_DIALECT_H
#define EBSP_DATA_TABLE_DIALECT_H

#include <stddef.h>
#include <stdint.h>

struct alike;
struct err;
struct words;

enum dialect_header { HEADER_UNKNOWN, HEADER_NONE, HEADER_FIRST };

struct dialect {
    char separator; /* '\0': unknown, as all below */
    char decimal;   /* mark of numbers; '\0' also where no number tells */
    enum dialect_header header;
    /* Use the rules by which earlier versions guessed, so that their runs and
     * models go on reading what they have learned from. */
    bool has_old_rules;
    const struct alike *missing; /* cells that count as empty, or NULL */
    const char *encoding; /* that the user has named (charset.h), or NULL */

    /* These describe the table that a model has learned from, if any. */
    char usual;           /* its decimal mark, used where no number tells */
    char usual_separator; /* its separator, if the user had to name it */
    const struct words *names; /* its names of columns, if it had a header */

    /* These are only results. */
    bool is_decimal_assumed; /* no number has shown the mark */
    bool may_have_header;    /* the first row counts as data, but is unusual */
    size_t width;            /* cells of a row */
    size_t skip;      /* bytes before header or first row: titles, empty rows */
    uint32_t n_lines; /* in these bytes */
};

/* Finds out what is unknown; [text, end) begins the table and *end is zero.
 * `name` is for messages: ERR_CONFIG with line and cell where a number can mean
 * two things, and with the key of a job that decides. */
int dialect_find(struct dialect *d, const char *name, const char *text,
                 const char *end, bool is_all, struct err *err);

#endif
