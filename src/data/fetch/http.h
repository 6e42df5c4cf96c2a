/* SPDX-License-Identifier: Apache-2.0 */
/* One file from one address, by HTTPS or HTTP.  Only this module calls
 * libcurl, which reads the proxy variables of the environment. */
#ifndef EBSP_DATA_FETCH_HTTP_H
#define EBSP_DATA_FETCH_HTTP_H

#include "data/fetch/http_head.h"

#include <stdint.h>

struct data_progress;
struct err;

struct http_get {
    const char *url;
    /* Gets the bytes.  What an earlier call has left in it is continued where
     * that is safe: the server says that the file is unchanged, or its sum is
     * known. */
    const char *part;
    /* A bearer token for the host of `url`, not for one that it redirects to;
     * or NULL. */
    const char *token;
    uint64_t n_bytes;   /* 0: unknown */
    uint64_t max_bytes; /* more is an error */
    unsigned timeout_s; /* without a byte */
    bool sum_is_known;  /* else the address must have https */
    /* Ends the transfer as if it were whole, when the n bytes that the open
     * part has are all that is wanted; or NULL. */
    bool (*is_enough)(int part, uint64_t n);
    struct data_progress *progress;
};

/* What the server has said besides the bytes. */
struct http_answer {
    struct http_head head;
    bool is_page; /* it looks like a web page; the sum has to decide */
};
#define HTTP_PAGE_TEXT "the address answered with a web page, not a file"

/* HTTP_CUT: the part has grown, then the connection broke.  HTTP_BUSY: the
 * server may answer later, or has closed the connection before the first byte.
 * HTTP_UNREACHED: there was no connection.  err says more. */
enum http_result {
    HTTP_WHOLE,
    HTTP_CUT,
    HTTP_BUSY,
    HTTP_UNREACHED,
    HTTP_FAILED
};
enum http_result http_get(const struct http_get *get,
                          struct http_answer *answer, struct err *err);

/* Forgets what is left in a part. */
void http_forget(const char *part);

#endif
