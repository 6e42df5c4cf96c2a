/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the data set, or the job's teacher, to workers that have no copy of it:
 * answers FETCH with DATA, one chunk at a time for each worker, straight from
 * memory. */
#ifndef EBSP_LIVE_COORDINATOR_NETWORK_DATASET_SENDER_H
#define EBSP_LIVE_COORDINATOR_NETWORK_DATASET_SENDER_H

#include <stddef.h>
#include <stdint.h>

struct conn;
struct dataset;
struct distill;
struct err;
struct dataset_sender;

/* Both are borrowed.  The job's teacher is read when it is first asked for. */
struct dataset_sender *dataset_sender_new(const struct dataset *d,
                                          const struct distill *distill,
                                          struct err *err);
/* Call it when all connections that it was given are closed. */
void dataset_sender_free(struct dataset_sender *f);

/* Answers a FETCH from `c` with this body: sends what it names from its offset
 * to the end.  `moved` is called each time a chunk is with the kernel, as long
 * as the connection lives.  ERR_PROTO when the request is invalid or an earlier
 * one for the same bytes is still being answered. */
typedef void dataset_sender_fn(void *ctx, const char *what, uint64_t done,
                               uint64_t total);
int dataset_sender_start(struct dataset_sender *f, struct conn *c,
                         const void *body, size_t n, dataset_sender_fn *moved,
                         void *ctx, struct err *err);

#endif
