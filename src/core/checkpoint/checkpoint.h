/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints: RUN/checkpoint-VERSION/ with model.safetensors, one
 * optim-PLANE.safetensors for each plane of the optimizer, state.json and
 * manifest.json.  A checkpoint is written to a draft, synced and renamed, so a
 * failure never damages earlier ones. */
#ifndef EBSP_CORE_CHECKPOINT_CHECKPOINT_H
#define EBSP_CORE_CHECKPOINT_CHECKPOINT_H

#include "core/job/job.h"
#include "core/policy/host.h"
#include "core/rundir/verdict.h"
#include "core/store/store.h"

struct assign;
struct blob;
struct err;
struct log;

#define CHECKPOINT_CAP_NOTICE 8001

/* What a run needs besides parameters, optimizer and cursors: sums over all its
 * sessions. */
struct checkpoint_state {
    uint64_t data_hash;  /* dataset.hash */
    double wall_seconds; /* time spent training */
    uint64_t bytes_pushed, bytes_pulled, bytes_exchanged;
    uint64_t pushes, dropped, applied;
    uint64_t max_staleness, sum_staleness; /* of applied pushes */
    uint64_t max_gap;
    uint64_t failed_checkpoints;
    uint64_t samples, steps;    /* for a program, as in struct ledger */
    uint64_t earlier_trainings; /* that the program has left behind */
    double best_accuracy;       /* NaN: none yet */
    struct score peak;          /* the best evaluation; samples 0: none */
    struct patience patience;   /* best.samples 0: no evaluation yet */
    uint64_t histogram[POLICY_HOST_HISTOGRAM];
    struct verdict verdict; /* of a program, about the steps so far */
    char notice[CHECKPOINT_CAP_NOTICE]; /* of a program's lead, or empty */
    bool cancels_weights;               /* see ledger/scaling.h */
    /* The parameters have changed without an update, so a checkpoint of the
     * same version is replaced.  This is not saved. */
    bool is_revised;
    bool is_timed; /* only the clock has asked for this checkpoint */
    bool is_ended; /* it has the end of the last of the earlier trainings */
};

/* Everything that a checkpoint holds, at one moment: a reference to the
 * parameters, a copy of the rest.  Create and free it on the store's thread;
 * any thread may read it. */
struct snapshot;

struct snapshot *snapshot_new(const struct job *job, struct store *store,
                              const struct assign *assign,
                              const struct checkpoint_state *state,
                              struct err *err);
/* A snapshot of a remote store (store_is_remote) lacks the numbers.  Returns
 * where they belong: the parameters (0), then each plane of the optimizer; NULL
 * after the last. */
float *snapshot_get_vector(struct snapshot *s, int i);
/* A snapshot of a program in lockstep has no vectors.  It refers to the lead's
 * state (program_state.h), which must be whole when it is written. */
void snapshot_lend_program_state(struct snapshot *s, struct blob *state);
void snapshot_free(struct snapshot *s);
/* Fills a store and an assignment of the same network, as checkpoint_load does
 * from a folder.  Call it before taking the first reference to the
 * parameters. */
int snapshot_restore(const struct snapshot *s, const struct job *job,
                     struct store *store, struct assign *assign,
                     struct err *err);
uint64_t snapshot_get_version(const struct snapshot *s);

/* In bytes, for another thread to show. */
struct checkpoint_progress {
    _Atomic uint64_t done, total;
};

/* Where to write.  Everything is borrowed. */
struct checkpoint_place {
    const char *run;      /* run directory */
    const char *job_text; /* job_dump_shared: goes into the model file */
    /* The encoding of the data set as JSON, which also goes into the model
     * file; or NULL. */
    const char *encoding;
    const struct segtab *t; /* the layout of the parameters */
    uint32_t keep;          /* checkpoints, including the new one; at least 1 */
    const uint64_t *last_good; /* the last one known to be whole, or NULL */
    struct checkpoint_progress *progress; /* may be NULL */
};

/* The snapshot will be written with the tensors and the job that the place has
 * now, even if a program has begun another training by then. */
int snapshot_copy_layout(struct snapshot *s,
                         const struct checkpoint_place *place, struct err *err);

/* Writes run/checkpoint-VERSION, then removes older ones beyond `keep` and
 * those between last_good and the new one (a resume skipped them as damaged).
 * An existing whole one of this version is kept.
 *
 * Timed checkpoints do not count towards `keep`, and remove no others.  The
 * next checkpoint removes them, but a timed one spares its predecessor unless
 * `keep` is 1.  Those that trainings.h needs do not count, and stay. */
int checkpoint_write(const struct checkpoint_place *place,
                     const struct snapshot *s, struct err *err);

/* Reads a whole checkpoint folder and compares it with its manifest. */
int checkpoint_check(const char *path, struct err *err);
/* Path of the newest whole checkpoint of a run, freed with mem_free; NULL when
 * it has no checkpoint at all.  Damaged ones are skipped with a warning; it is
 * an error when all are damaged. */
int checkpoint_find(const char *run, struct log *log, char **path,
                    struct err *err);
/* Returns the path of the model file for a folder, or NULL on an error. Free it
 * with mem_free. A folder that contains a model is a checkpoint. Any other
 * folder is taken as a run, which stands for its best model if it keeps one,
 * and else for its newest whole checkpoint. */
char *checkpoint_find_model(const char *path, struct log *log, struct err *err);
struct checkpoint_reading {
    const struct segtab *t;
    uint64_t id; /* for the blob */
    struct checkpoint_progress progress;
    struct blob *state; /* the caller gets this, and the hash of its values */
    uint64_t hash;
};
/* Reads the state of a program in lockstep, on any thread. */
int checkpoint_read_program_state(const char *path,
                                  struct checkpoint_reading *x,
                                  struct err *err);
/* Reads those counts of a program's checkpoint that need no tensors. */
int checkpoint_load_counts(const char *path, struct checkpoint_state *state,
                           uint64_t *version, struct err *err);
/* Fills store, assign and state from a checked checkpoint folder.  The caller
 * sets state->data_hash.  Refuses other data, another seed, other shards and
 * parameters whose checksum differs from the saved one.  In lockstep it reads
 * no parameters. */
int checkpoint_load(const char *path, const struct job *job,
                    struct store *store, struct assign *assign,
                    struct checkpoint_state *state, struct err *err);

#endif
