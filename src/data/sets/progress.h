/* SPDX-License-Identifier: Apache-2.0 */
/* Tells people at a terminal how far the reading or fetching of their files is,
 * once it takes longer than two seconds. */
#ifndef EBSP_DATA_SETS_PROGRESS_H
#define EBSP_DATA_SETS_PROGRESS_H

#include <stddef.h>
#include <stdint.h>

struct data_progress {
    const char *what; /* "photos" */
    size_t n;
    int64_t begin_ns, shown_ns; /* shown_ns: 0: nothing yet */
};

struct data_progress data_progress_begin(const char *what, size_t n);
void data_progress_show(struct data_progress *p, size_t done);
/* Shows the progress of fetching the file p->what, which has p->n bytes (0
 * while its size is unknown). `begun` is the number of bytes that were there
 * before. */
void data_progress_show_bytes(struct data_progress *p, uint64_t done,
                              uint64_t begun);
/* Removes the line. */
void data_progress_end(const struct data_progress *p);

#endif
