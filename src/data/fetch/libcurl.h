/* SPDX-License-Identifier: Apache-2.0 */
/* libcurl, loaded for the first download.  It brings many other libraries,
 * which would take a fifth of the time that every process needs to start. */
#ifndef EBSP_DATA_FETCH_LIBCURL_H
#define EBSP_DATA_FETCH_LIBCURL_H

#include <curl/curl.h>

struct err;

/* The functions curl_NAME. */
struct libcurl {
    CURL *(*easy_init)(void);
    CURLcode (*easy_setopt)(CURL *, CURLoption, ...);
    CURLcode (*easy_perform)(CURL *);
    CURLcode (*easy_getinfo)(CURL *, CURLINFO, ...);
    const char *(*easy_strerror)(CURLcode);
    void (*easy_cleanup)(CURL *);
    struct curl_slist *(*slist_append)(struct curl_slist *, const char *);
    void (*slist_free_all)(struct curl_slist *);
};

/* The library stays loaded.  ERR_SYS when it is not installed. */
int libcurl_load(struct libcurl *lib, struct err *err);

#endif
