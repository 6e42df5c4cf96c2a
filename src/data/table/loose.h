/* SPDX-License-Identifier: Apache-2.0 */
/* Small tables of numbers that people type or scripts write, such as files of
 * times.  Unlike a table of data (sheet.h), such a table may have comments,
 * rows of different lengths, or just one row, so the widths of its rows do not
 * show the separator.  The caller decides which row is a header. */
#ifndef EBSP_DATA_TABLE_LOOSE_H
#define EBSP_DATA_TABLE_LOOSE_H

#include "data/table/scan.h"

/* Begins a scan of all rows of a text (base/text.h) as ROW_LOOSE; the caller
 * releases it, also after an error.  *decimal becomes the decimal mark of the
 * numbers, or '\0' if none of them proves it.  Numbers with different marks are
 * ERR_CONFIG, with `name` and their lines. */
int loose_open(struct scan *s, char *decimal, const char *name,
               const char *text, size_t n, struct err *err);

#endif
