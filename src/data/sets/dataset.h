/* SPDX-License-Identifier: Apache-2.0 */
/* Data sets: two splits of samples with labels.  dataset_open reads and checks
 * all of it; after that it is read-only. */
#ifndef EBSP_DATA_SETS_DATASET_H
#define EBSP_DATA_SETS_DATASET_H

#include "base/json.h"
#include "base/os/shm.h"
#include "nn/graph.h"

#include <stddef.h>
#include <stdint.h>

struct data_set;
struct err;
struct jcur;

enum data_type { DATA_U8, DATA_F32, DATA_TOKENS /* see windows.h */ };

#define DATA_MAX_GROUPS 256 /* that "groups" may name */

struct data_split {
    size_t n;
    const void *x;        /* n * shape elements of `type`, in (C, H, W) order */
    const int32_t *label; /* n; NULL for targets and for tokens */
    const float *target;  /* n * n_targets, or NULL */
    const int32_t *group; /* n, or NULL: "groups" names none */
    /* Sample i is number row[i] of these arrays; NULL: number i. */
    const uint32_t *row;
    size_t span; /* of tokens: samples begin at the first so many of x */
};

struct dataset {
    const char *kind; /* "idx" */
    char *source;     /* where it was read from, for messages */
    enum data_type type;
    struct shape shape;
    int64_t n_classes; /* 0: targets instead of labels */
    int64_t n_targets;
    /* 0: none.  Where the splits have no `group`, they are the classes. */
    int64_t n_groups;
    struct data_split train, test;
    struct data_split validation; /* held out of train; n = 0: nothing */
    /* The files set the last so many samples of train aside for validation. */
    size_t n_set_aside;
    size_t n_tokens[2]; /* that `memory` has for training and for testing */
    uint32_t *held;     /* the rows of train and validation, or NULL */
    uint64_t hash; /* of shape, labels and samples; the same on every machine */
    void *memory;  /* x, label and target point into it */
    size_t n_bytes;
    bool is_other;     /* see dataset_open_other; train is empty */
    struct shm shared; /* holds `memory` if it is shared */
    char note[512];    /* a note for the user, or "" */
    /* How other inputs become samples as these did, and what the classes are
     * called: {"type": "csv", "classes": ["setosa", ...], ...}, by which a
     * model predicts without its data.  No path in it.  NULL: nothing to say.
     */
    json_t *encoding;
    /* What was found out about a table besides its encoding, or NULL:
     * {"separator": ";", "charset": "UTF-8", "first_line": 3, "left_out":
     * [{"name": "id", "at": 0, "why": "counts the rows"}, ...], "warnings":
     * ["column ...", ...]}. */
    json_t *found;
};

/* "data" of a job: {"type": "idx", ...}.  Files are searched in data_dir
 * (--data-dir; may be NULL), then beside the job file (job_dir).  `seed` is the
 * default of "seed" for generated data.  Errors in keys or files are ERR_CONFIG
 * and name the file, the position in it, and what was expected. */
struct dataset *dataset_open(const struct jcur *data, const char *data_dir,
                             const char *job_dir, uint64_t seed,
                             struct err *err);
/* Opens another table, text or folder of photos than the one that a model has
 * learned: `learned` is the encoding of that.  All samples are for testing.
 * Arrays are split as usual, and only get the model's scale. */
struct dataset *dataset_open_other(const struct jcur *data,
                                   const char *data_dir, const char *job_dir,
                                   const json_t *learned, struct err *err);
/* After dataset_open has failed: the set to fetch when files are absent that
 * `ebsp data fetch` can fetch, else NULL. */
const struct data_set *dataset_absent(const struct jcur *data,
                                      const char *data_dir,
                                      const char *job_dir);
/* Checks the keys only; reads no file. */
int dataset_check(const struct jcur *data, struct err *err);
void dataset_free(struct dataset *d);
/* Returns warning i for the user, from 0, or NULL.  d->note is the first. */
const char *dataset_get_warning(const struct dataset *d, size_t i);

/* Moves the share "validation" of the training samples, if `data` has one, to
 * d->validation: the same share of each class, at random by `seed`, or by the
 * "seed" of the data.  Those that the files set aside take their place.  The
 * samples themselves stay where they are.  Call it once, when the samples are
 * complete.  Tokens become windows of d->shape (windows.h). */
int dataset_hold_out(struct dataset *d, const struct jcur *data, uint64_t seed,
                     struct err *err);
/* d->hash and which samples are held out. */
uint64_t dataset_get_split_hash(const struct dataset *d);

#endif
