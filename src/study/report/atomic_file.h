/* SPDX-License-Identifier: Apache-2.0 */
/* A file that is written as a stream, and appears complete or not at all. */
#ifndef EBSP_STUDY_REPORT_ATOMIC_FILE_H
#define EBSP_STUDY_REPORT_ATOMIC_FILE_H

#include <stdio.h>

struct err;

struct atomic_file {
    FILE *f;
    char *path, *temp;
};

/* Creates a temporary file beside `path`; an existing file stays until
 * atomic_file_keep. */
int atomic_file_open(struct atomic_file *d, const char *path, struct err *err);
/* Renames the file to its path.  -1 when anything could not be written. */
int atomic_file_keep(struct atomic_file *d, struct err *err);
/* Removes a file that was not kept; does nothing after atomic_file_keep, or for
 * a zeroed struct. */
void atomic_file_drop(struct atomic_file *d);

/* Writes a cell of comma-separated values, quoted if necessary; see
 * str_is_formula. */
void atomic_file_put_cell(FILE *f, const char *s);

#endif
