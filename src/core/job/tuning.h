/* SPDX-License-Identifier: Apache-2.0 */
/* The ways of a job's network (nn/cpu/ways.h), measured on this machine or read
 * from a cache.
 *
 * The cache is a folder of small files, one for each combination of network,
 * size of mini-batch, number of threads, kind of measurement, processor and
 * version: $XDG_CACHE_HOME/ebsp, or ~/.cache/ebsp.  An unreadable or irregular
 * file leads to a new measurement; a folder that cannot be written is no
 * error. */
#ifndef EBSP_CORE_JOB_TUNING_H
#define EBSP_CORE_JOB_TUNING_H

#include "core/job/job.h"

struct buf;

enum tuning_effort { TUNING_OFF, TUNING_QUICK, TUNING_FULL };

struct tuning {
    enum tuning_effort effort;
    bool exact; /* direct convolutions only */
    /* Reports on a long measurement, as in nn/cpu/tune.h; it may be NULL. */
    void (*progress)(void *ctx, int percent);
    void *ctx;
};

enum tuning_source {
    TUNING_RULES,    /* nothing worth measuring */
    TUNING_JOB,      /* the job contains them */
    TUNING_CACHE,    /* remembered */
    TUNING_MEASURED, /* measured by this call */
    TUNING_IN_PART   /* the time ran out, so they are not remembered */
};

/* Stores the ways in the job's graph and document ("ways"), so that every
 * process with the effective job uses the same.  Keeps the ways that a job
 * already has.  Call it before any net of the graph exists. */
int tuning_choose(struct job *j, const struct tuning *t,
                  enum tuning_source *source, struct err *err);
/* These do the work of tuning_choose in two halves. Between them a thread may
 * measure: the caller must not change the job or the environment, or use the
 * ways. Free the task whether it was ended or not. */
struct tuning_task *tuning_begin(struct job *j, const struct tuning *t,
                                 struct err *err);
int tuning_end(struct tuning_task *k, enum tuning_source *source,
               struct err *err);
void tuning_free(struct tuning_task *k);
/* Removes the ways of a job. */
int tuning_remove(struct job *j, struct err *err);

/* "ebsp 1.2.0, algorithms 3, AMD EPYC, isa 0xe7, oneDNN 2.6.3": what the bits
 * of a run depend on, besides its job. */
void tuning_describe_build(struct buf *to);
/* A hash of that text; 0 if memory is short. */
uint64_t tuning_hash_build(void);

#endif
