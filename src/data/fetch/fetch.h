/* SPDX-License-Identifier: Apache-2.0 */
/* Data sets from the network into the folder of sets/sets.h. */
#ifndef EBSP_DATA_FETCH_FETCH_H
#define EBSP_DATA_FETCH_FETCH_H

#include "data/sets/catalogue.h"

struct err;

struct fetch_options {
    /* MIRROR/SET/FILE takes the place of the addresses of the catalogue; NULL:
     * they are used. */
    const char *mirror;
    const char *sha256; /* of the file of fetch_url; NULL: unknown */
    uint64_t max_bytes; /* of a file whose size is unknown, and unpacked */
    unsigned timeout_s; /* without a byte */
    void (*say)(const char *text); /* what else the user should know */
};

#define FETCH_MAX_BYTES ((uint64_t)64000000000)
#define FETCH_TIMEOUT_S 60
/* With the mirror of EBSP_DATA_MIRROR. */
struct fetch_options fetch_defaults(void (*say)(const char *text));

/* Fetches what is absent or damaged.  Processes that fetch the same set wait
 * for each other; one that is killed leaves what it has for the next. */
int fetch_set(const struct data_set *set, const struct fetch_options *o,
              struct err *err);
/* Puts all files into the folder `done`, which may have some from an earlier
 * call. Unfinished files may lie in the folder `part`. */
typedef int fetch_fill(void *ctx, const char *part, const char *done,
                       struct err *err);
/* Like fetch_set, for the folder `name` in `parent`, whose files `fill` gets.
 */
int fetch_folder(const char *parent, const char *name, fetch_fill *fill,
                 void *ctx, const struct fetch_options *o, struct err *err);
/* Like fetch_set, for the file at any url, which must contain "://". An archive
 * is unpacked. *name (mem_free) gets the name of the set, which is derived from
 * the file's. */
int fetch_url(const char *url, const struct fetch_options *o, char **name,
              struct err *err);

#endif
