/* SPDX-License-Identifier: Apache-2.0 */
/* Reads files of times, as written by scripts, users and spreadsheets. */
#ifndef EBSP_CORE_SPEED_TIMES_H
#define EBSP_CORE_SPEED_TIMES_H

#include <stddef.h>

struct err;

#define TIMES_MOST 1e12 /* largest time */

struct times {
    double *v;
    size_t n, cap;
};

/* Appends at least one and at most `max` numbers from 0 to TIMES_MOST.  They
 * stand in any number of lines, separated by white space, commas or semicolons,
 * or in a table: under a header, behind a column that counts the rows.  '#'
 * begins a comment.  Errors are ERR_CONFIG with the place; so is a comma that
 * may or may not be a decimal one. */
int times_parse(struct times *to, const char *name, const char *text, size_t n,
                size_t max, struct err *err);
int times_add(struct times *t, double v, struct err *err);
void times_release(struct times *t);

#endif
