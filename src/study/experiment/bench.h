/* SPDX-License-Identifier: Apache-2.0 */
/* Runs an experiment: all cells that have no result yet, one after the other
 * or, in virtual time, several at once.  Each result is stored at once, so that
 * an interrupted bench continues with the next cell. */
#ifndef EBSP_STUDY_EXPERIMENT_BENCH_H
#define EBSP_STUDY_EXPERIMENT_BENCH_H

#include "study/experiment/experiment.h"

struct err;

/* Calls for the user's progress; NULL entries are left out. */
struct bench_handlers {
    void (*on_begin)(void *ctx, const struct cell *c);
    void (*on_end)(void *ctx, const struct cell *c); /* it has a result */
};

struct bench {
    struct experiment experiment;
    struct folder folder;
    char *const *train_option; /* for the command line of each live run */
    size_t n_train_options;
    char *program_runs; /* FOLDER/runs, as a program finds it */
    uint64_t samples;   /* of one run; 0: unknown */
    unsigned jobs; /* runs at the same time in virtual time, 1 to POOL_MAX */
    struct tuning tuning; /* of the convolutions, before the first cell */
    bool stopped;         /* a signal interrupted the benchmark */
    int signal;           /* the one that did, or 0 */
    bool
        cannot_start; /* a cell has failed in a way in which all others would */

    const struct bench_handlers *handlers; /* set by bench_run */
    void *ctx;
};

/* ctx: of the handlers.  *bench: bench.json with all results so far; new
 * reference, NULL when it was interrupted before there was one.  A run that
 * fails is a result, too. */
int bench_run(struct bench *b, const struct bench_handlers *h, void *ctx,
              json_t **bench, struct err *err);

/* live.c: runs one cell with `ebsp train` or `ebsp run`.  *result as by
 * virtual_run, or NULL when it was interrupted. */
int bench_live(struct bench *b, const struct cell *c, json_t **result,
               struct err *err);

#endif
