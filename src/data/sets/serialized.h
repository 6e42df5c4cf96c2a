/* SPDX-License-Identifier: Apache-2.0 */
/* A data set of any kind as one run of bytes: what is sent to a host that has
 * no copy of it, and what that host keeps in its cache.
 *
 *   offset size
 *        0    8  "EBSPDATA"
 *        8    4  version of this format, 1
 *       12    4  type of the samples: 0 bytes, 1 floats, 2 tokens (windows.h)
 *       16    8  hash of the data set (struct dataset)
 *       24    8  sum of everything but itself
 *       32    8  bytes behind the head
 *       40    8  classes, 0: targets
 *       48    8  targets
 *       56   16  samples or tokens for training, for testing
 *       72    4  number of dimensions
 *       76    4  groups, 0: none
 *       80   40  dimensions, those that are not used are zero
 *      120    8  training samples at the end that are for validation
 *      128       x, labels, targets and groups for training, then for testing,
 *                each filled up with zeros to a multiple of 64 bytes
 *
 * All little endian. */
#ifndef EBSP_DATA_SETS_SERIALIZED_H
#define EBSP_DATA_SETS_SERIALIZED_H

#include "data/sets/dataset.h"

#define SERIALIZED_HEAD_BYTES 128

/* Makes the head of an open data set; reads all of it once.  d->memory follows
 * the head unchanged. */
void serialized_make_head(const struct dataset *d,
                          uint8_t head[SERIALIZED_HEAD_BYTES]);

/* Reads the file and checks that it is the data set with this hash, undamaged.
 * ERR_CONFIG: the file is wrong; ERR_SYS: it cannot be read. */
struct dataset *serialized_open(const char *path, uint64_t hash,
                                struct err *err);

/* Moves the data into memory that child processes can inherit, d->shared,
 * unless it is in a file that they can map (sets/prepared.h).  ERR_SYS: not
 * possible on this machine; d is unchanged. */
int serialized_share(struct dataset *d, struct err *err);
/* In the child: opens the data set with this hash without a copy.  Takes over
 * the descriptor. */
struct dataset *serialized_attach(int fd, uint64_t hash, struct err *err);
/* Like serialized_attach, but fills a data set that has only its kind and
 * source. dataset_free frees it, also after a failure. Only the head and the
 * labels are read. */
int serialized_map(struct dataset *d, int fd, uint64_t hash, struct err *err);

#endif
