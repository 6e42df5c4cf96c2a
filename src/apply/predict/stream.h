/* SPDX-License-Identifier: Apache-2.0 */
/* Standard input, read as it comes. */
#ifndef EBSP_APPLY_PREDICT_STREAM_H
#define EBSP_APPLY_PREDICT_STREAM_H

#include <stddef.h>

struct err;

struct stream {
    int fd;
    char *piece;
    size_t at, n; /* what was read and is not yet taken: piece[at .. n - 1] */
    bool is_over;
};

int stream_init(struct stream *s, int fd, struct err *err);
void stream_release(struct stream *s);

/* Reads on, if there is room; waits for it. */
int stream_fill(struct stream *s, struct err *err);
/* For a live struct sheet_source: what there is, nothing at the end. */
int stream_read(void *stream, void *to, size_t n, size_t *got, struct err *err);
/* Copies all of it to a file without a name, for readers that need one.
 * Returns its descriptor, or -1. */
int stream_keep(struct stream *s, struct err *err);

#endif
