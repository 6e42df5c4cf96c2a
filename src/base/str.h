/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_BASE_STR_H
#define EBSP_BASE_STR_H

#include <stddef.h>
#include <stdint.h>

/* The candidate (the last is NULL) nearest to `word` by edit distance with
 * transpositions, or NULL if none is near enough. */
const char *str_nearest(const char *word, const char *const *candidates);
/* Would a spreadsheet read this text as a formula, or drop its first character?
 * Writers of CSV put a ' in front of such a cell, and readers remove one
 * leading '. */
bool str_is_formula(const char *text);

/* ---- str_show.c: text of users and of other machines ---- */

/* Copies text so that a terminal only displays it: UTF-8 of any script stays;
 * control characters, characters that change the writing direction and bytes
 * that are not UTF-8 become \xHH.  Escaping twice changes nothing more.  The
 * result is terminated, and truncated between characters.  Returns `to`. */
const char *str_escape(char *to, size_t cap, const char *text, size_t n);
/* Like str_escape, for a message of several lines: '\n' stays. */
const char *str_escape_lines(char *to, size_t cap, const char *text);
/* Escapes a whole string, such as a name or a path, for one line of output. */
#define STR_SHOWN 1024
const char *str_show(char to[STR_SHOWN], const char *text);
/* Like str_show, for a column: truncates the text, or pads it with spaces, to
 * `width` characters. */
const char *str_cell(char to[STR_SHOWN], const char *text, int width);
/* Returns the width that str_cell needs for the whole text, if that is more
 * than `width`, else `width`. */
int str_widen(int width, const char *text);

/* Reads the whole string as a number; false for anything else, including
 * overflow. */
bool str_u64(const char *s, uint64_t *v);
bool str_i64(const char *s, int64_t *v);
bool str_f64(const char *s, double *v); /* finite only */
/* Six digits, or all in front of the decimal point. */
const char *str_number(char to[32], double v);
/* "431.1k", "1.7 MB", "1m32s", for output.  `to` has at least 32 bytes. */
const char *str_count(char *to, double v);
const char *str_bytes(char *to, double v);
const char *str_duration(char *to, double seconds);
/* snprintf; true if everything fit. */
bool str_printf(char *to, size_t cap, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
