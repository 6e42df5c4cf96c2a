/* SPDX-License-Identifier: Apache-2.0 */
/* The files of a text, and their documents as pieces of UTF-8. */
#ifndef EBSP_DATA_SETS_FORMATS_TEXT_FILES_H
#define EBSP_DATA_SETS_FORMATS_TEXT_FILES_H

#include "data/sets/rules.h"

#include <stddef.h>
#include <sys/stat.h>

struct err;

#define TEXT_WITHOUT_FIELD "JSON without the field of the text"

struct text_file {
    char *path;
    const char *name; /* the end of `path` below the folder; "" without one */
    struct stat st;
    /* What a file in a folder is if it is no text, such as "a PDF document";
     * else NULL.  Most of these are recognized only when they are read. */
    const char *stray;
    bool is_windows; /* it was taken for Windows-1252 when it was read */
    /* It is stray because it is JSON Lines, and no record has the field. */
    bool lacks_field;
    /* It is read as if the user had named it: JSON without texts is an error.
     */
    bool is_needed;
    size_t n_mended; /* texts of JSON in which a character was replaced */
};

struct text_files {
    struct text_file *file;
    size_t n, room;
};

/* Adds a file, or all files in and below a folder in the order of their names.
 * Names that begin with a dot are left out, and from the fifth rules on so are
 * runs, exports and reports.  Release f after a failure, too. */
int text_files_list(struct text_files *f, const char *path,
                    enum data_rules rules, struct err *err);
void text_files_release(struct text_files *f);

/* Takes n bytes of whole characters, and sets *used.  The bytes that it does
 * not use begin the next piece.  After the last piece of a document none may be
 * left. */
typedef int text_take(void *ctx, const char *text, size_t n, bool is_last,
                      size_t *used, struct err *err);

struct text_options {
    const char *encoding; /* see table/charset.h; or NULL */
    /* The field that has the text in files of JSON (text_records.h); NULL: they
     * are texts like any other. */
    const char *field;
    bool ends_lines; /* the text of each such record ends with a line break */
    /* Before the fourth, every file is a text, whatever it looks like. */
    enum data_rules rules;
};

/* Reads a file, which gzip may have compressed.  It is one document, or has one
 * for each record of JSON, or is a stray file.  Errors name the file. */
int text_file_read(struct text_file *f, const struct text_options *o,
                   text_take *take, void *ctx, struct err *err);

#endif
