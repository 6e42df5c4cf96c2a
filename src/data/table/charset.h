/* SPDX-License-Identifier: Apache-2.0 */
/* Text in the encodings that spreadsheets save, made UTF-8 piece by piece:
 * UTF-8 and UTF-16, each with a byte-order mark or without.  What is neither
 * has the encoding that the user names, or else is taken for Windows-1252.
 * Then uchardet says whether it rather has another one, and the caller decides
 * what follows from that. */
#ifndef EBSP_DATA_TABLE_CHARSET_H
#define EBSP_DATA_TABLE_CHARSET_H

#include <iconv.h>
#include <stddef.h>

struct buf;
struct err;
struct jcur;

#define CHARSET_NAME_CHARS 40
#define CHARSET_ADVICE     "--set data.encoding=NAME"
#define CHARSET_NOTE                                                           \
    "no UTF-8: read as Windows-1252 (" CHARSET_ADVICE " names another)"

enum charset_kind {
    CHARSET_UNKNOWN, /* nothing was read */
    CHARSET_UTF8,
    CHARSET_UTF16,
    CHARSET_WINDOWS,
    CHARSET_NAMED
};

/* It begins as zeros, but for `name`. */
struct charset {
    const char *name; /* of an encoding that iconv knows, or NULL; borrowed */
    enum charset_kind is;
    bool has_wide;     /* a character that is not ASCII was there */
    iconv_t converter; /* or NULL */
    bool is_judged;    /* uchardet has seen enough of the text */
    bool is_misread;   /* the text seems to have another encoding */
    char other[CHARSET_NAME_CHARS]; /* that encoding; "" if it is not known */
};

void charset_release(struct charset *c);

/* Reads the key "encoding" of a job's data; *name stays if it is absent. */
int charset_read_key(const struct jcur *data, const char **name,
                     struct err *err);

/* iconv loads each encoding from a file, which a confined thread cannot open
 * (os/confine.h).  This keeps those loaded that a job's data may need. */
struct charset_modules {
    iconv_t converter[4];
};
void charset_modules_load(struct charset_modules *m, const struct jcur *data);
void charset_modules_release(struct charset_modules *m);

/* Appends n bytes as UTF-8 to `to`.  *used: how many were taken; the others, an
 * incomplete character, come first in the next piece.  NULL, or what is wrong
 * with the byte behind those that were appended. */
const char *charset_decode(struct charset *c, const char *p, size_t n,
                           bool is_last, size_t *used, struct buf *to);

/* True if a file that begins with these bytes is no text in any encoding that
 * `c` would read. */
bool charset_is_binary(const struct charset *c, const char *head, size_t n);
/* True if n bytes look like a text in no encoding at all.  In doubt they are a
 * text.  This is slow, and meant for bytes that could not be decoded. */
bool charset_fits_none(const char *p, size_t n);

#endif
