/* SPDX-License-Identifier: Apache-2.0 */
/* One cell of a text table. */
#ifndef EBSP_DATA_TABLE_CELL_H
#define EBSP_DATA_TABLE_CELL_H

#include <stddef.h>

struct table_cell {
    const char *s; /* without quotes and the spaces around it */
    size_t n;
};

/* True if the cell is a number with either decimal mark. */
bool table_cell_is_number(const struct table_cell *c);
/* True if a cell of a header has this lower-case name.  Letter case, the
 * punctuation between words and a unit do not matter: "Last push (ms)" has the
 * name "last_push". */
bool table_cell_names(const struct table_cell *c, const char *name);

#endif
