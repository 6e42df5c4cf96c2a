/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a cursor into a mini-batch of floats: order, augmentation, scaling.
 *
 * The result for a sample depends only on (seed, epoch, shard, position), not
 * on the worker: one mini-batch of k * B samples and k mini-batches of B are
 * the same samples.  The key of a sample is rng_hash(seed, epoch << 32 | shard,
 * position).  8-bit images are scaled to 0..1 before "normalize". */
#ifndef EBSP_DATA_SETS_LOADER_H
#define EBSP_DATA_SETS_LOADER_H

#include "data/sets/assign.h"
#include "data/sets/dataset.h"
#include "nn/net.h"

#define AUGMENT_CHANNELS 16

/* "augment" of a job: {"pad_crop": 4, "random_resized_crop": 0.3, "flip": true,
 * "normalize": {"mean": m, "std": s}}; m and s are a number or one per channel.
 * Absent: no augmentation.  normalize applies to evaluation, too. */
struct augment_config {
    int pad;    /* pad_crop: zero pixels on each side, then a random crop */
    double cut; /* a random part of at least this share of the area; 0: off */
    bool flip;  /* horizontally, with probability 1/2 */
    int n_norm; /* channels of mean and deviation; 1: for all; 0: off */
    float mean[AUGMENT_CHANNELS], deviation[AUGMENT_CHANNELS];
};
int augment_config_parse(struct augment_config *c, const struct jcur *augment,
                         const struct shape *shape, struct err *err);

struct loader;

/* The loader borrows all arguments.  One thread at a time. */
struct loader *loader_new(const struct dataset *d, const struct shards *s,
                          const struct augment_config *a, uint64_t seed,
                          struct err *err);
void loader_free(struct loader *l);
/* Loads the mini-batch of a cursor; *b is valid until the next call.  The
 * permutation of an epoch is made on first use; the last two are kept. */
int loader_train(struct loader *l, const struct data_cursor *c,
                 struct net_batch *b, struct err *err);
/* Like loader_train, but *b has only its size and the keys. */
int loader_keys(struct loader *l, const struct data_cursor *c,
                struct net_batch *b, struct err *err);
/* Loads samples first .. first + n - 1 of a split in their own order, without
 * augmentation. */
int loader_plain(struct loader *l, const struct data_split *split, size_t first,
                 size_t n, struct net_batch *b, struct err *err);

#endif
