/* SPDX-License-Identifier: Apache-2.0 */
/* The checkpoints of a program with several trainings.  The run keeps the last
 * one of each training that has ended, and a resumed program goes through these
 * in turn. */
#ifndef EBSP_CORE_CHECKPOINT_TRAININGS_H
#define EBSP_CORE_CHECKPOINT_TRAININGS_H

#include <stddef.h>
#include <stdint.h>

struct err;

struct checkpoint_trainings {
    char **path;    /* for each training, the one from which it goes on */
    size_t n;       /* the last of these is the newest */
    size_t n_ended; /* n, or one less */
};

/* Lists and checks what a run needs to go on from `newest`.  ERR_CONFIG if one
 * is missing.  Release the list also after an error. */
int checkpoint_trainings_find(struct checkpoint_trainings *t, const char *run,
                              const char *newest, struct err *err);
void checkpoint_trainings_release(struct checkpoint_trainings *t);
/* False if the newest checkpoint of the run lacks one of an earlier training.
 * It reads no tensors. */
bool checkpoint_trainings_are_kept(const char *run);
/* Whether the disk has room to keep a further one of this size. */
bool checkpoint_trainings_have_room(const char *run, uint64_t n_bytes);
/* Counts the kept ones up to this version. */
size_t checkpoint_trainings_count(const char *run, uint64_t version);

#endif
