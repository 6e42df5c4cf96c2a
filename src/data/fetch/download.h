/* SPDX-License-Identifier: Apache-2.0 */
/* One file from the first of several addresses that has it. */
#ifndef EBSP_DATA_FETCH_DOWNLOAD_H
#define EBSP_DATA_FETCH_DOWNLOAD_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct http_head;

struct download {
    const char *name;       /* for messages */
    const char *const *url; /* tried in this order */
    size_t n_urls;
    const char *path, *part; /* the part becomes the file when it is whole */
    uint64_t n_bytes;        /* 0: unknown */
    const char *sha256;      /* NULL: unknown */
    const char *git_id;      /* NULL: unknown */
    const char *token;       /* as in struct http_get */
    uint64_t max_bytes;
    unsigned timeout_s;  /* without a byte */
    unsigned max_wait_s; /* the longest pause for a busy server */
    /* As in struct http_get.  Then the file has only these first bytes, and no
     * sum should be given. */
    bool (*is_enough)(int part, uint64_t n);
    struct http_head *head;         /* gets that of the last answer; or NULL */
    void (*warn)(const char *text); /* an address does not work */
};

/* A part that is left by an earlier call, however that ended, is continued. */
int download(const struct download *d, struct err *err);
/* Checks a file against the size and the sums in `d`. */
int download_check(const struct download *d, const char *path, struct err *err);

#endif
