/* SPDX-License-Identifier: Apache-2.0 */
/* Text in the encodings that spreadsheets save, made UTF-8 piece by piece:
 * UTF-8 and UTF-16, each with a byte-order mark or without, and Windows-1252,
 * which is taken for what cannot be UTF-8. */
#ifndef EBSP_DATA_TABLE_CHARSET_H
#define EBSP_DATA_TABLE_CHARSET_H

#include <stdbool.h>
#include <stddef.h>

struct buf;

enum charset_kind {
    CHARSET_UNKNOWN, /* nothing was read */
    CHARSET_UTF8,
    CHARSET_UTF16_LE,
    CHARSET_UTF16_BE,
    CHARSET_WINDOWS
};

struct charset {
    enum charset_kind is;
    bool has_wide; /* a character of UTF-8 that is not ASCII was there */
};

/* Appends n bytes as UTF-8 to `to`.  *used: how many were taken; the others, an
 * incomplete character, come first in the next piece.  NULL, or what is wrong
 * with the byte behind those that were appended. */
const char *charset_decode(struct charset *c, const char *p, size_t n,
                           bool is_last, size_t *used, struct buf *to);

#endif
