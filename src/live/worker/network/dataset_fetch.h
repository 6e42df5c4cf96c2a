/* SPDX-License-Identifier: Apache-2.0 */
/* Receives the data set from the coordinator into a cache: it is sent to each
 * host once, and all workers of the host use it, in this run and later ones.
 *
 * $XDG_CACHE_HOME/ebsp/data (~/.cache/ebsp/data) holds
 *
 *   HASH       a whole data set (sets/serialized.h)
 *   HASH.part  one that is being received
 *   HASH.lock  held by the worker that receives it while the others wait
 *
 * Where the file system has no locks each worker receives the data set, as
 * HASH.part-XXXXXX, and the last one to finish replaces the files of the
 * others. */
#ifndef EBSP_LIVE_WORKER_NETWORK_DATASET_FETCH_H
#define EBSP_LIVE_WORKER_NETWORK_DATASET_FETCH_H

#include "net/io/loop.h"
#include "net/wire/msg.h"

struct err;
struct dataset_fetch;

struct dataset_fetch_handlers {
    /* Sends the request if there is a connection. */
    void (*ask)(void *ctx, const struct msg_fetch *m);
    /* The last call.  path: the file with the data set; why: the failure or
     * ERR_OK. */
    void (*on_done)(void *ctx, const char *path, const struct err *why);
};

/* Starts on the loop: calls no handler before it returns.  Borrows the
 * handlers. */
struct dataset_fetch *dataset_fetch_new(uv_loop_t *loop, uint64_t data_hash,
                                        const struct dataset_fetch_handlers *h,
                                        void *ctx, struct err *err);
/* After a reconnect: requests what is still missing. */
void dataset_fetch_resume(struct dataset_fetch *f);
/* Checks the body of a DATA and returns memory for its bulk. */
int dataset_fetch_on_body(struct dataset_fetch *f, const struct frame_head *h,
                          const void *body, void **bulk, struct err *err);
/* Writes the bulk to the file.  May call on_done. */
void dataset_fetch_on_frame(struct dataset_fetch *f,
                            const struct frame_head *h);
/* No handler is called afterwards; frees itself on the loop.  NULL is fine. */
void dataset_fetch_close(struct dataset_fetch *f);

#endif
