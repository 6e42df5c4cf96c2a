/* SPDX-License-Identifier: Apache-2.0 */
/* Which worker gets which mini-batch.
 *
 * An epoch is a seeded permutation of the training samples, cut into
 * mini-batches of `batch` (the last one may be shorter).  A cursor names a
 * mini-batch.  dynamic: a released worker gets the next unclaimed mini-batch of
 * one global order.  static: it gets the next one of its own shard.  When a
 * worker is lost or its push dropped, its mini-batch returns to the queue and
 * is handed out before new ones, lowest first.  So each epoch uses each sample
 * exactly once. */
#ifndef EBSP_DATA_SETS_ASSIGN_H
#define EBSP_DATA_SETS_ASSIGN_H

#include <stddef.h>
#include <stdint.h>

struct dataset;
struct err;
struct jcur;

struct data_cursor {
    uint32_t epoch;
    uint32_t shard; /* 0 when dynamic */
    uint64_t first; /* position in the epoch's order of that shard */
    uint32_t count; /* samples */
    uint32_t reserved;
};

enum assign_kind { ASSIGN_DYNAMIC, ASSIGN_IID, ASSIGN_DIRICHLET };
extern const char *const assign_kind_names[];

/* "assignment" of a job: {"type": "dynamic" | "iid" | "dirichlet", "alpha"};
 * absent: dynamic. */
struct assign_config {
    enum assign_kind kind;
    double alpha; /* dirichlet */
    bool repeat;  /* see assign_repeat */
};
int assign_config_parse(struct assign_config *c, const struct jcur *assignment,
                        struct err *err);

/* The shards of a static assignment: shard s holds member[start[s] ..
 * start[s+1] - 1].  With dynamic assignment there is one shard with all
 * samples.  The same on every machine for the same seed and labels. */
struct shards {
    uint32_t n;
    uint32_t *start;  /* n + 1 */
    uint32_t *member; /* sample numbers */
};
/* iid: a seeded permutation cut into n equal parts.  dirichlet: for each class
 * the parts are drawn from Dirichlet(alpha) (Hsu, Qi, Brown 2019); each shard
 * gets at least one sample. */
int shards_init(struct shards *s, const struct assign_config *c,
                uint32_t n_workers, const int32_t *label, size_t n,
                int64_t n_classes, uint64_t seed, struct err *err);
/* Calls shards_init for the training samples of a data set. */
int shards_init_for(struct shards *s, const struct assign_config *c,
                    uint32_t n_workers, const struct dataset *d, uint64_t seed,
                    struct err *err);
void shards_release(struct shards *s);

struct assign; /* the queue of mini-batches */

/* epochs: how often each sample is used. */
struct assign *assign_new(const struct shards *s, uint32_t batch,
                          uint32_t epochs, struct err *err);
void assign_free(struct assign *a);
/* Lets each shard begin again and again, until all together have given
 * assign_get_total samples.  Call it before anything is taken or loaded. */
void assign_repeat(struct assign *a);
/* Hands out no more mini-batches.  That is no part of the saved state. */
void assign_close(struct assign *a);
bool assign_is_closed(const struct assign *a);
/* The mini-batches that may still be handed out, about. */
uint64_t assign_count_left(const struct assign *a);

/* Takes the next mini-batch for the worker; a static worker's shard is worker %
 * n.  False: none is left for it at this time, or there is no memory to record
 * it.  batch 0 means the default; another value limits the number of
 * samples. */
bool assign_take(struct assign *a, uint32_t worker, uint32_t batch,
                 struct data_cursor *c);
/* These two are for a single shard in its first epoch, whose mini-batches have
 * one sample.  They pass over those before `first` that were given back. */
bool assign_take_from(struct assign *a, uint64_t first, struct data_cursor *c);
uint64_t assign_peek_from(const struct assign *a, uint64_t first);
/* Does assign_take have a mini-batch for the worker? */
bool assign_has(const struct assign *a, uint32_t worker);
/* The epoch of that mini-batch. */
uint32_t assign_peek_epoch(const struct assign *a, uint32_t worker);
/* The caller ends each cursor taken by exactly one of these two. */
void assign_done(struct assign *a, const struct data_cursor *c);
int assign_give_back(struct assign *a, const struct data_cursor *c,
                     struct err *err);
/* Returns mini-batches that are done to the queue: their work is lost. */
int assign_undo(struct assign *a, const struct data_cursor *c, size_t n,
                struct err *err);
uint64_t assign_get_done(const struct assign *a);  /* samples, all epochs */
uint64_t assign_get_total(const struct assign *a); /* samples to be used */
/* The mini-batches of shared samples that the coordinator has used.  They count
 * for no progress, but a checkpoint has their number. */
uint64_t assign_get_shared(const struct assign *a);
void assign_count_shared(struct assign *a, uint64_t n);
/* For tests: number of epochs with every sample done. */
uint32_t assign_get_epochs_done(const struct assign *a);
/* State as JSON text for a checkpoint; mini-batches that are taken but not done
 * are stored as given back.  Load: the shards must be the same, batch and
 * epochs may differ.  After an error the assignment can only be freed. */
struct buf;
int assign_save(const struct assign *a, struct buf *to, struct err *err);
int assign_load(struct assign *a, const struct jcur *state, struct err *err);

#endif
