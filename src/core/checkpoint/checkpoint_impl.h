/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by writing (checkpoint.c) and reading (read.c). */
#ifndef EBSP_CORE_CHECKPOINT_CHECKPOINT_IMPL_H
#define EBSP_CORE_CHECKPOINT_CHECKPOINT_IMPL_H

#include "core/checkpoint/checkpoint.h"
#include "nn/tensors.h"

#include <stddef.h>

#define CHECKPOINT_FORMAT  1
#define CHECKPOINT_MODEL   "model.safetensors"
#define CHECKPOINT_PROGRAM "program.safetensors"
#define CHECKPOINT_STATE   "state.json"
/* An empty file that marks a timed checkpoint.  The manifest does not list it,
 * so that a user can delete it to keep the checkpoint. */
#define CHECKPOINT_TIMED "timed"
/* This one marks the last checkpoint of a training: see trainings.h. */
#define CHECKPOINT_ENDED "ended"
bool checkpoint_has_mark(const char *run, uint64_t version, const char *mark);

/* Fills in what a model file says about itself: its job and the encoding of its
 * data, so that "ebsp eval" and "ebsp predict" need nothing else. Returns how
 * many entries there are. */
#define CHECKPOINT_META 3
size_t checkpoint_fill_meta(const struct checkpoint_place *place,
                            struct tensors_meta meta[CHECKPOINT_META]);

struct manifest;
/* Writes the two files for the state of a program in lockstep. */
int checkpoint_write_program_state(struct manifest *m, const char *dir,
                                   const struct checkpoint_place *place,
                                   const struct blob *b, struct err *err);
/* Appends the text of state.json. */
int snapshot_describe(const struct snapshot *s, uint64_t params_hash,
                      struct buf *b, struct err *err);

/* Integer sums, by their name in state.json. */
struct checkpoint_sum {
    const char *key;
    size_t offset; /* of a uint64_t in struct checkpoint_state */
};
#define CHECKPOINT_SUMS       10
#define CHECKPOINT_FIRST_SUMS 9 /* older checkpoints lack the others */
extern const struct checkpoint_sum checkpoint_sums[CHECKPOINT_SUMS];

/* Like tensors_load, but converts the 16-bit tensors of a program. */
int checkpoint_load_model(const char *file, const struct job *job, float *v,
                          struct err *err);
/* Compares the hash of the parameters with that in the folder's state.json. */
int checkpoint_check_hash(const char *path, uint64_t hash, struct err *err);

/* "optim-momentum.safetensors"; freed with mem_free. */
char *checkpoint_plane_name(const char *plane);

#endif
