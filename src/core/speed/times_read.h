/* SPDX-License-Identifier: Apache-2.0 */
/* The two ways to read a file of times: as a table, or as a list; and the units
 * of its numbers.  Private to times*.c. */
#ifndef EBSP_CORE_SPEED_TIMES_READ_H
#define EBSP_CORE_SPEED_TIMES_READ_H

#include "core/speed/times.h"
#include "data/table/scan.h"

struct times_reader {
    struct times *to;
    const char *name;
    const char *text;  /* the file, with blanks in place of numbers' units */
    const char *whole; /* the file as it is; NULL: no number has a unit */
    size_t n;          /* bytes of both */
    size_t max;        /* limit of numbers in `to` */
    char decimal;
    double unit; /* in milliseconds, of numbers without their own */
    struct err *err;
};

/* Reads the number at s, n bytes of the text. */
int times_read_number(struct times_reader *r, const char *s, size_t n);
/* Sets ERR_CONFIG with the position and the text at s. */
int times_fail(const struct times_reader *r, const char *s, size_t n,
               const char *what);

/* Sets *to (mem_free) to a copy of the text with blanks in place of the units
 * behind numbers, as in 100 ms; NULL: there are none. */
int times_blank_units(const char *text, size_t n, char **to, struct err *err);
/* The unit behind the number at s, n bytes of r->text, in milliseconds; 0:
 * none. */
double times_unit_behind(const struct times_reader *r, const char *s, size_t n);

/* Reads rows under a header: the column named as times, or the only one. */
int times_read_named(struct times_reader *r, const struct row *header,
                     struct scan *t);
/* Reads numbers with any separators; refuses what may be a table. */
int times_read_list(struct times_reader *r, struct scan *t);
/* Reads lines of one number each, if their commas can be decimal commas. */
int times_read_decimals(struct times_reader *r, struct scan *t);

#endif
