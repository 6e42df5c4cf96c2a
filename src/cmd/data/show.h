/* SPDX-License-Identifier: Apache-2.0 */
/* What `ebsp data show` knows about data, and the files that print it. */
#ifndef EBSP_CMD_DATA_SHOW_H
#define EBSP_CMD_DATA_SHOW_H

#include "base/str.h"
#include "core/job/named_data.h"
#include "data/sets/row_code.h"

struct shown {
    struct named_data data;
    int64_t n_classes;    /* those that have names or samples */
    uint64_t *n_of_class; /* for training, then for testing */
    const char *sheet;    /* file with a picture of samples, or NULL */
    bool is_table;
    struct row_code code; /* of a table */
};

/* Returns the name of a class, or its number written into `room`. */
const char *shown_class(const struct shown *s, int64_t class,
                        char room[STR_SHOWN]);

/* ---- columns.c ---- */

/* Prints what was decided about each column of a table. */
void shown_print_columns(const struct shown *s);
json_t *shown_columns_json(const struct shown *s);
/* Prints a sample as it was in the table: "size 1.5, place Wald". */
void shown_print_row(const struct shown *s, const float *x);
/* Returns the values of a sample by the names of their columns. */
json_t *shown_row_json(const struct shown *s, const float *x);
/* Returns a regression target in the unit of the table. */
double shown_target(const struct shown *s, const float *target);
const char *shown_target_text(const struct shown *s, const float *target,
                              char to[32]);

/* ---- text.c ---- */

int shown_print_tokens(const struct dataset *d, bool as_json, struct err *err);

#endif
