/* SPDX-License-Identifier: Apache-2.0 */
/* Detects the character that separates the cells of a table. */
#ifndef EBSP_DATA_TABLE_SEPARATOR_H
#define EBSP_DATA_TABLE_SEPARATOR_H

#include <stddef.h>

struct err;

/* Stands for any number of blanks and tabs between cells. */
#define SEPARATOR_BLANKS ' '
/* A table has fewer columns than this. */
#define SEPARATOR_MAX_WIDTH 65536

/* Finds *separator, unless it is set, and how many cells most rows have.
 * [text, end) begins the table and *end is zero. */
int separator_find(char *separator, size_t *width, const char *text,
                   const char *end, bool is_all, struct err *err);
/* If the text at *at begins with Excel's line "sep=;", returns the separator
 * that it names and moves *at past the line.  Returns '\0' otherwise. */
char separator_read_hint(const char **at, const char *end);

#endif
