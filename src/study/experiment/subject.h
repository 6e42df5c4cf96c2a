/* SPDX-License-Identifier: Apache-2.0 */
/* What an experiment trains: a job, or the command of a user's program. */
#ifndef EBSP_STUDY_EXPERIMENT_SUBJECT_H
#define EBSP_STUDY_EXPERIMENT_SUBJECT_H

#include "study/experiment/bench.h"

/* The command line of a live cell. */
struct args {
    char *v[4096];
    size_t n;
    bool bad; /* a word is missing */
};

/* Appends the word and takes it over.  NULL sets `bad`. */
void args_add(struct args *a, char *word);

struct subject {
    const char *subcommand; /* runs a live cell */
    const char *id_marks;   /* in a cell's id, besides letters and digits */
    bool has_network;       /* whose convolutions are tuned first */
    /* The "stopped" of a summary that counts as done; or NULL. */
    const char *own_end;
    /* Loads its job with these overrides. */
    int (*load)(const struct experiment *s, const struct job_override *o,
                size_t n, struct job *job, struct err *err);
    /* Finds what would make cells fail before any has begun, and sets
     * b->samples where they are known. */
    int (*check)(struct bench *b, struct err *err);
    /* Appends the last words of a cell's command line, with the "--". */
    void (*add_args)(const struct bench *b, const struct cell *c,
                     struct args *to);
};

extern const struct subject subject_command;

/* Needs s->job. */
const struct subject *subject_get(const struct experiment *s);

#endif
