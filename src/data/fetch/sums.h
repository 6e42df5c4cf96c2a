/* SPDX-License-Identifier: Apache-2.0 */
/* The sums of all files of a fetched data set, in its file .sha256sums.
 * `sha256sum -c .sha256sums` reads it, too. */
#ifndef EBSP_DATA_FETCH_SUMS_H
#define EBSP_DATA_FETCH_SUMS_H

#include <stddef.h>

struct err;

#define SUMS_FILE ".sha256sums"

/* from: where the set is from, for the first line. */
int sums_write(const char *folder, const char *from, struct err *err);
/* That line, to be freed with mem_free; NULL: there is no list. */
char *sums_from(const char *folder);
/* Reads all files again; the error names the first that is damaged or
 * absent. */
int sums_check(const char *folder, size_t *n_files, struct err *err);

#endif
