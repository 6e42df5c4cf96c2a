/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out from the first rows of a table what its columns are. */
#ifndef EBSP_DATA_SETS_FORMATS_COLUMNS_H
#define EBSP_DATA_SETS_FORMATS_COLUMNS_H

#include "data/sets/row_code.h"

struct buf;
struct csv_warnings;
struct jcur;
struct sheet;

#define MAX_WORDS   1000  /* most different words in a column */
#define MAX_CLASSES 10000 /* most classes of a label */

/* Where columns_find says what it has decided. */
struct columns_report {
    struct buf *note;
    json_t *left_out; /* the columns that are in no sample (dataset.h) */
    struct csv_warnings *warnings;
};

/* Reads the first rows and sets everything of c but words, means and
 * deviations.  `data` has the keys "label" and "columns", which come first.
 * ERR_CONFIG names line and column, or the key. */
int columns_find(struct row_code *c, struct sheet *s, const char *name,
                 const struct jcur *data, const struct columns_report *report,
                 struct err *err);
/* The checks of these keys that need no table. */
int columns_check(const struct jcur *data, struct err *err);

#endif
