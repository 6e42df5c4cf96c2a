/* SPDX-License-Identifier: Apache-2.0 */
/* Brings home what a program has written into a folder that was sent.  A
 * fetcher here runs ssh, which runs a giver there.  After the giver's greeting
 * they exchange the blocks of launch/send/send.h:
 *
 *   fetcher                           giver
 *   the folder on the host     --->
 *   the name of the claim      --->
 *                              <---   the offer: files, the newest first
 *   a byte for each; 1: wanted --->
 *                              <---   each wanted file, in blocks
 *   a byte for each; 1: here   --->   frees the copy, if nothing is left
 *   and 1 if the run failed
 *                              <-->   questions about the owners of the copies
 *
 * An empty block ends a file early: it has changed since it was offered.
 *
 * All that the host says is hostile.  It can make only plain files below one
 * folder here, and only as many bytes as the fetcher allows.  If it sends too
 * slowly, the fetcher gives up. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_FETCH_H
#define EBSP_HOSTS_LAUNCH_SEND_FETCH_H

#include "base/buf.h"
#include "hosts/launch/send/send.h"

#include <stdint.h>

#define FETCH_MAX_DEPTH 32 /* parts of a name */
#define FETCH_MAX_OFFER ((size_t)256 << 20)

/* ---- offer.c ------------------------------------------------------------- */

/* What becomes of a file.  The host tells those up to FETCH_UNREADABLE. */
enum fetch_fate {
    FETCH_COMES,
    FETCH_LINK,
    FETCH_UNREADABLE,
    FETCH_OVER_LIMIT,
    FETCH_NO_ROOM,
    FETCH_CHANGED,
    FETCH_NAME_TAKEN,
    FETCH_BROKEN_OFF,
    FETCH_FATES
};

struct fetch_file {
    char *name; /* relative to the folder */
    uint64_t size;
    int64_t modified_ns;
    enum fetch_fate fate;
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
    const char *claim; /* the name of the run's claim on it */
    bool has_failed;   /* the run */
    struct send_limit limit;
    /* A command that runs "tar" in that folder, and lacks tar's further
     * arguments.  The user is told how to get with it what stays there. */
    const char *tar;
    /* Each may be NULL.  They are called before the first file, and after each
     * block from the host. */
    void (*on_begin)(const struct fetch_task *t, uint64_t n_bytes);
    void (*on_block)(size_t n_bytes);
};

struct fetch_result {
    struct send_names names[FETCH_FATES];
    struct buf left; /* the names of all that have not come, for "tar --null" */
    uint32_t n_omitted; /* as in the offer */
};

/* Talks to a giver that has greeted.  *result is valid after a failure, too.
 * Release result->left. */
int fetch_take(const struct fetch_task *t, int from, int to,
               struct fetch_result *result, struct err *err);
/* Passes the giver's greeting on to standard output, takes its files, and tells
 * the user of them.  *status is that of waitpid for ssh. */
int fetch_run_fetcher(struct fetch_task t, const char *const *ssh, int *status,
                      struct err *err);

/* ---- outcome.c ----------------------------------------------------------- */

/* Tells the user what has come, why the rest has not, and how to get it. */
void fetch_tell(const struct fetch_task *t, const struct fetch_result *result);

#endif
