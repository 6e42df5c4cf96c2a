/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the data set to workers that have no copy of it: answers FETCH with
 * DATA, one chunk at a time for each worker, straight from the memory of the
 * data set. */
#ifndef EBSP_COORDINATOR_NETWORK_DATASET_SENDER_H
#define EBSP_COORDINATOR_NETWORK_DATASET_SENDER_H

#include <stddef.h>

struct conn;
struct dataset;
struct err;
struct dataset_sender;

/* The data set is borrowed. */
struct dataset_sender *dataset_sender_new(const struct dataset *d,
                                          struct err *err);
/* Call it when all connections that it was given are closed. */
void dataset_sender_free(struct dataset_sender *f);

/* Answers a FETCH from `c` with this body: sends the data from its offset to
 * the end.  `moved` is called each time a chunk is with the kernel, as long as
 * the connection lives.  ERR_PROTO when the request is invalid or an earlier
 * one is still being answered. */
typedef void dataset_sender_fn(void *ctx);
int dataset_sender_start(struct dataset_sender *f, struct conn *c,
                         const void *body, size_t n, dataset_sender_fn *moved,
                         void *ctx, struct err *err);

#endif
