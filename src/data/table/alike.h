/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a word that another program has spelled in its own way.  Spreadsheets
 * save True as TRUE and 007 as 7, and pandas saves 7 as 7.0.  So two words are
 * alike if they differ only in letter case, or are the same number. */
#ifndef EBSP_DATA_TABLE_ALIKE_H
#define EBSP_DATA_TABLE_ALIKE_H

#include "data/table/cell.h"
#include "data/table/words.h"

enum { ALIKE_NONE = -1, ALIKE_SEVERAL = -2 };

struct alike {
    struct words keys; /* one spelling for all words that are alike */
    int *word;         /* for each key, the result of alike_find */
};

/* The caller releases `a`, also after an error. */
int alike_init(struct alike *a, const struct words *w, struct err *err);
void alike_release(struct alike *a);
/* Returns the index in w of the one word that is like the cell, ALIKE_NONE or
 * ALIKE_SEVERAL.  A struct that is all zero has no words. */
int alike_find(const struct alike *a, const struct table_cell *c);

#endif
