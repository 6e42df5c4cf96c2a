/* SPDX-License-Identifier: Apache-2.0 */
/* Brings home what a program has written into a folder that was sent.  A
 * fetcher here runs ssh, which runs a giver there.  After the giver's greeting
 * they exchange the blocks of launch/send/send.h:
 *
 *   fetcher                           giver
 *   the folder on the host     --->
 *   the age of the run         --->
 *                              <---   the offer: files, the newest first
 *   a byte for each; 1: wanted --->
 *                              <---   each wanted file, in blocks
 *
 * An empty block ends a file early: it has changed or cannot be read.
 *
 * All that the host says is hostile.  It can make only plain files below one
 * folder here, and only as many bytes as the fetcher allows.  If it sends too
 * slowly, the fetcher gives up. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_FETCH_H
#define EBSP_HOSTS_LAUNCH_SEND_FETCH_H

#include "hosts/launch/send/send.h"

#include <stdint.h>

#define FETCH_MAX_BYTES UINT64_C(10000000000) /* from one host */
#define FETCH_MAX_FILES 20000
#define FETCH_MAX_DEPTH 16 /* parts of a name */
#define FETCH_MAX_OFFER ((size_t)16 << 20)
#define FETCH_BLOCK     ((size_t)256 << 10)

/* ---- offer.c ------------------------------------------------------------- */

struct fetch_file {
    char *name; /* relative to the folder */
    uint64_t size;
    int64_t modified_ns;
};

struct fetch_offer {
    struct fetch_file *v;
    size_t n;
    uint32_t n_omitted; /* further files, beyond the limits on names */
};

/* Returns whether the name stays inside the folder, and is not too deep.  No
 * part of it may be ".git", because git runs commands that it finds there. */
bool fetch_is_name(const char *name);
void fetch_offer_encode(const struct fetch_offer *o, struct buf *to);
/* ERR_PROTO.  Release it also after a failure. */
int fetch_offer_decode(struct fetch_offer *o, const void *bytes, size_t n,
                       struct err *err);
void fetch_offer_release(struct fetch_offer *o);

/* ---- giver.c ------------------------------------------------------------- */

/* Reads blocks from `in` and answers on `out`. */
int fetch_run_giver(int in, int out, struct err *err);

/* ---- fetcher.c ----------------------------------------------------------- */

struct fetch_task {
    const char *here;  /* the folder that gets the files; it is made for them */
    const char *there; /* the folder on the host */
    uint64_t age_ms;   /* files that have not changed for so long stay there */
    uint64_t max_bytes;
    /* Each may be NULL.  They are called before the first file, and after each
     * block from the host. */
    void (*on_begin)(const struct fetch_task *t, uint64_t n_bytes);
    void (*on_block)(size_t n_bytes);
};

struct fetch_result {
    struct send_names fetched; /* these are here now */
    struct send_names left;    /* and these are not */
};

/* Talks to a giver that has greeted.  *result is valid after a failure, too. */
int fetch_take(const struct fetch_task *t, int from, int to,
               struct fetch_result *result, struct err *err);
/* Passes the giver's greeting on to standard output, takes its files, and tells
 * the user of them.  *status is that of waitpid for ssh. */
int fetch_run_fetcher(const char *here, const char *there, uint64_t age_ms,
                      const char *const *ssh, int *status, struct err *err);

#endif
