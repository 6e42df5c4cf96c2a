/* SPDX-License-Identifier: Apache-2.0 */
/* The files of a text, and their contents as pieces of UTF-8. */
#ifndef EBSP_DATA_SETS_FORMATS_TEXT_FILES_H
#define EBSP_DATA_SETS_FORMATS_TEXT_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

struct err;

struct text_files {
    struct text_file {
        char *path;
        struct stat st;
    } * file;
    size_t n, room;
};

/* Adds a file, or all files in and below a folder in the order of their names.
 * Names that begin with a dot are left out.  Release f after a failure, too. */
int text_files_list(struct text_files *f, const char *path, struct err *err);
void text_files_release(struct text_files *f);

/* Takes n bytes of whole characters, and sets *used.  The bytes that it does
 * not use begin the next piece.  After the last piece none may be left. */
typedef int text_take(void *ctx, const char *text, size_t n, bool is_last,
                      size_t *used, struct err *err);

/* Reads a file in one of the encodings of table/charset.h, which gzip may have
 * compressed.  Errors name the file. */
int text_file_read(const char *path, text_take *take, void *ctx,
                   struct err *err);

#endif
