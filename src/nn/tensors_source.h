/* SPDX-License-Identifier: Apache-2.0 */
/* An open file of tensors whose header was read, but not parsed.  Private to
 * nn/.  `path` is the file's name in messages. */
#ifndef EBSP_NN_TENSORS_SOURCE_H
#define EBSP_NN_TENSORS_SOURCE_H

#include <stddef.h>
#include <stdint.h>

struct err;

struct tensors_source {
    int fd;
    char *header;
    size_t len;
    uint64_t start, n_data; /* of the bytes that the header describes */
    bool is_container; /* these are the whole file, with other things, too */
};

/* Call tensors_source_release also after an error. */
int tensors_source_open(struct tensors_source *s, const char *path,
                        struct err *err);
void tensors_source_release(struct tensors_source *s);
/* Reads n bytes at byte `at` of the data. */
int tensors_source_read(const struct tensors_source *s, const char *path,
                        void *to, size_t n, uint64_t at, struct err *err);

#endif
