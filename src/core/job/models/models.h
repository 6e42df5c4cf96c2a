/* SPDX-License-Identifier: Apache-2.0 */
/* A job with "models": several jobs that are trained on the same workers
 * (ebsp-models(7)).  It has the settings of the run, and no network. */
#ifndef EBSP_CORE_JOB_MODELS_MODELS_H
#define EBSP_CORE_JOB_MODELS_MODELS_H

#include "core/job/job.h"
#include "core/policy/host.h"

#define MODELS_MAX 32
#define MODELS_FOLDER                                                          \
    "models" /* in a run directory; each model has a folder in it */

struct models {
    uint32_t n;
    struct job job[MODELS_MAX]; /* effective; each name can be a folder's */
    /* The FLOP of a step, as a share of those of the largest model. */
    double cost[MODELS_MAX];
    /* Hashes of the data sets.  A run sets them, and its workers get them with
     * the job. */
    uint64_t data_hash[MODELS_MAX];
    struct policy_host_tasks tasks;
};

/* These treat every other job as its own only model. */
static inline uint32_t
job_count_models(const struct job *j)
{
    return j->models ? j->models->n : 1;
}

static inline const struct job *
job_get_model(const struct job *j, uint32_t m)
{
    return j->models ? &j->models->job[m] : j;
}

/* The parameters of the largest model. */
size_t models_count_params(const struct job *j);

/* Loads the job that trains the jobs of these names; with only one name that
 * job itself, which may have "models".  Refuses the job of a program. */
int models_load(struct job *j, const char *const *names, size_t n_names,
                const struct job_override *o, size_t n, struct err *err);

/* ERR_CONFIG for a command that takes only one model; always -1. */
int models_refuse(const struct job *j, struct err *err);

/* ---- for job.c ---- */

/* Applies the overrides to j->doc and to its models, and reads all of them.
 * is_saved: a run has stored the job.  The caller releases it after a
 * failure. */
int models_complete(struct job *j, const struct job_override *o, size_t n,
                    bool is_saved, struct err *err);
void models_free(struct models *all);

/* Adds the hashes of the data sets to the job for workers. */
int models_add_hashes(const struct models *all, json_t *job, struct err *err);

/* ---- for workers ---- */

/* Adds the next model to the hash of all that READY has; it begins with 0. */
uint64_t models_hash_next(uint64_t hash, const struct segtab *t,
                          uint64_t data_hash);

/* One model of a job for workers. */
struct model_text {
    char *job; /* its effective job; free it with mem_free */
    uint64_t data_hash;
};

/* Splits the text of a job for workers.  *n is 0 if it has no "models".  After
 * a failure the first *n texts still have to be freed. */
int models_split(const char *text, struct model_text to[MODELS_MAX],
                 uint32_t *n, struct err *err);

#endif
