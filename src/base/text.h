/* SPDX-License-Identifier: Apache-2.0 */
/* Text files as users and programs save them.  All text files are read here.
 *
 * The result ends with a zero, has no other zero and no byte-order mark, and
 * its lines end with '\n' (also if the file has "\r\n" or "\r"), so that line
 * numbers are those of an editor.  UTF-16 becomes UTF-8, also without a mark if
 * nothing else is possible.
 *
 * Bytes in other encodings stay: a comment in a legacy code page does no harm.
 * Callers that need characters call text_check_utf8. */
#ifndef EBSP_BASE_TEXT_H
#define EBSP_BASE_TEXT_H

#include <iconv.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

/* Reads a file of at most to->max bytes into `to`, which is empty.  ERR_SYS: it
 * cannot be read; ERR_CONFIG with NAME:LINE:COLUMN: it is not text. */
int text_read(const char *path, struct buf *to, struct err *err);
/* Like text_read, for bytes that are already in memory. `name` is for
 * messages. */
int text_decode(struct buf *text, const char *name, struct err *err);

/* ---- for readers that have only a part of a text ---- */

/* What the first bytes of a text prove: by a byte-order mark, or by the zeros
 * of UTF-16. */
struct text_form {
    const char *encoding; /* as iconv names it; NULL: they prove nothing */
    int bits;             /* of a code unit: 8, 16 or 32 */
    size_t n_mark;        /* bytes before the text */
};
struct text_form text_find_form(const char *p, size_t n);

/* A converter to UTF-8, for iconv_close; NULL: iconv lacks the encoding. */
iconv_t text_open_converter(const char *encoding);
/* Appends *n bytes at *p as UTF-8, and moves both on.  With NULL for both it
 * appends what the converter holds back.  Returns 0, or the errno of iconv. */
int text_convert(iconv_t converter, const char **p, size_t *n, struct buf *to);

/* Appends one character, which is at most U+10FFFF and no surrogate. */
void text_put(struct buf *to, uint32_t c);

/* ERR_CONFIG with NAME:LINE:COLUMN of the first byte that is not UTF-8. */
int text_check_utf8(const char *text, size_t n, const char *name,
                    struct err *err);

/* The length of the character at p in bytes, p < end; 0: not UTF-8 (RFC
 * 3629). */
size_t text_character(const char *p, const char *end);
/* The number of bytes at the start of the text that are whole characters. */
size_t text_count_valid(const char *p, size_t n);
/* Are these n > 0 bytes a character without its last bytes? */
bool text_is_incomplete(const char *p, size_t n);

/* Line and column of text[at], from 1, in characters. */
void text_position(const char *text, size_t at, int *line, int *column);

#endif
