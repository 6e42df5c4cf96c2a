/* SPDX-License-Identifier: Apache-2.0 */
/* The interface of a kind of data set, and helpers for all kinds.  One file per
 * kind, listed in dataset.c. */
#ifndef EBSP_DATA_SETS_KIND_H
#define EBSP_DATA_SETS_KIND_H

#include "base/json.h"
#include "data/sets/catalogue.h"
#include "data/sets/dataset.h"

/* Limits of a data set, whatever its files claim.  Samples are numbered with 31
 * bits. */
#define DATA_MAX_BYTES   ((uint64_t)64 << 30)
#define DATA_MAX_SAMPLES INT32_MAX
#define DATA_MAX_CLASSES 1000000

/* "data" of a job while it is opened. */
struct data_request {
    const struct jcur *data;
    const char *data_dir; /* may be NULL */
    const char *job_dir;
    uint64_t seed;                  /* default of "seed" */
    size_t limit[2];                /* most samples of train and test */
    const struct data_set **absent; /* set by data_missing; may be NULL */
    const json_t *learned;          /* of dataset_open_other; else NULL */
};

struct data_kind {
    const char *name;
    /* Checks the keys, without any file. */
    int (*check)(const struct jcur *data, struct err *err);
    /* Fills all of d, hash only if it is known.  d is zero except for kind. */
    int (*open)(struct dataset *d, const struct data_request *r,
                struct err *err);
};

extern const struct data_kind data_idx, data_cifar10, data_cifar100,
    data_digits, data_raw, data_csv, data_npy, data_images, data_blobs,
    data_text;

/* The first entries of a kind's table of keys. */
#define DATA_KEYS "type", "limit_train", "limit_test", "validation"

/* Allocates one block for both splits; d's shape, type, n_classes and n_targets
 * must be set, and n_groups must be above 0 if there are groups.  The caller
 * writes the samples through to[0] (train) and to[1] (test). */
struct data_room {
    void *x;
    int32_t *label;
    float *target;
    int32_t *group;
};
int data_alloc(struct dataset *d, size_t n_train, size_t n_test,
               struct data_room to[2], struct err *err);
/* Sets d->n_bytes to the size that data_alloc would allocate. */
int data_measure(struct dataset *d, size_t n_train, size_t n_test,
                 struct err *err);
/* Like data_alloc, in existing memory.  ERR_CONFIG if n_bytes is not the size
 * of the data set. */
int data_place(struct dataset *d, size_t n_train, size_t n_test, void *base,
               size_t n_bytes, struct data_room to[2], struct err *err);
size_t data_sample_bytes(const struct dataset *d);

/* data_find returns the path (mem_free) of `name`, a file or folder of a job:
 * absolute, else in data_dir, else beside the job file, else as a set that
 * `ebsp data fetch` has fetched.  NULL without an error: not found.
 * data_missing reports that; `key` is the key of "data" that has the name.
 * data_missing_set does so for files that are those of `set` (NULL: of none);
 * data_missing knows that by how the name begins. */
char *data_find(const struct data_request *r, const char *name,
                struct err *err);
int data_missing(const struct data_request *r, const char *key,
                 const char *name, struct err *err);
int data_missing_set(const struct data_request *r, const char *key,
                     const char *name, const struct data_set *set,
                     struct err *err);

/* hold_out.c: the key "validation"; 0: absent. */
int hold_out_read(const struct jcur *data, double *share, struct err *err);

/* The hash of a filled data set.  Reads all of it. */
uint64_t data_fingerprint(const struct dataset *d);
/* Fast; not safe against deliberate collisions. */
uint64_t data_hash_bytes(uint64_t h, const void *data, size_t n);

static inline size_t
data_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

#endif
