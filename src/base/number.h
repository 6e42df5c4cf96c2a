/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers as people type them, in options and text files, in any locale.
 *
 *   .5  5.  +1  1e-3  0x1f  1_000  1.5k  2M     as programs write them
 *   0,5  100,5  1.234,5                         with a decimal comma
 *   1,234.5  1,000,000  1'000  1 000            with marks between thousands
 *   -1 with any dash                            as copied from a page
 *
 * 1,000 is refused: it means 1000 in some locales and 1.0 in others.  A point
 * is always the decimal one, but a whole number 1.000 is refused, too.
 *
 * Text that programs write for each other is read by str_u64 and its kin. */
#ifndef EBSP_BASE_NUMBER_H
#define EBSP_BASE_NUMBER_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* Units allowed after the number. */
enum number_unit {
    NUMBER_BARE,    /* nothing */
    NUMBER_PLAIN,   /* k, M, G: thousands, millions, ... */
    NUMBER_SHARE,   /* the same, and 90% for 0.9 */
    NUMBER_SECONDS, /* s, ms, min or m, h, d */
    NUMBER_MS       /* the same; without a unit milliseconds */
};

/* Reads a number from n bytes, ignoring spaces around it.  False if it is not a
 * number, not finite or ambiguous; *why (may be NULL) is then what to append to
 * "got \"...\"": ": " and the cause, or "". */
bool number_real(const char *s, size_t n, enum number_unit unit, double *v,
                 const char **why);
/* Exact integers; 4.0 and 1e3 count as integers. */
bool number_u64(const char *s, size_t n, uint64_t *v, const char **why);
bool number_i64(const char *s, size_t n, int64_t *v, const char **why);

/* The spellings of most numbers in tables of data: digits, `decimal` between
 * them, an exponent.  Many times as fast as the others, with the same bits on
 * every machine; with more than 15 digits the last bit may differ from theirs.
 * False: the caller uses the others. */
bool number_quick(const char *s, size_t n, char decimal, double *v);

/* The decimal mark that "100,5" or "1.234,5" proves, '\0' if it proves none.
 * In a table, one such number decides for the others. */
char number_decimal_mark(const char *s, size_t n);
/* Writes the number as "[-]digits[.digits]", exactly and with the same
 * decimals, given the decimal mark of its table or '\0'. */
#define NUMBER_PLAIN_CHARS 64
bool number_plain(const char *s, size_t n, char decimal,
                  char to[NUMBER_PLAIN_CHARS], const char **why);

/* Reads a number within a range that includes its ends.  ERR_USAGE names the
 * expected range and the cause.  If the range ends at 1, 90% is 0.9. */
int number_get_count(const char *text, uint64_t min, uint64_t max, uint64_t *v,
                     struct err *err);
int number_get_real(const char *text, enum number_unit unit, double min,
                    double max, double *v, struct err *err);

#endif
