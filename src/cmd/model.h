/* SPDX-License-Identifier: Apache-2.0 */
/* Opens what a user's path names as a job with parameters: a job file, a
 * safetensors file, a checkpoint folder, or a run (its best model if it keeps
 * that, else its newest checkpoint).
 * The name of an installed job works, too. */
#ifndef EBSP_CMD_MODEL_H
#define EBSP_CMD_MODEL_H

#include "cmd/options/overrides.h"
#include "job/job.h"

#include <stdio.h>

struct err;

struct model {
    struct job job;
    char *file;    /* the safetensors file, NULL for a job */
    float *params; /* NULL for a job */
};

/* o: options that change the job.  ERR_USAGE when there are some and path is
 * no job file: a model keeps the job that it was trained with. */
int model_open(struct model *m, const char *path, const struct overrides *o,
               struct err *err);
/* The same where parameters are needed: ERR_CONFIG for a job. */
int model_open_trained(struct model *m, const char *path, struct err *err);
void model_release(struct model *m);

/* By enum segment_kind. */
extern const char *const model_kind_names[];
/* Euclidean norm, least and greatest value of a tensor. */
struct tensor_range {
    double norm, least, greatest;
};
struct tensor_range model_get_range(const struct model *m,
                                    const struct segment *s);
/* Name, kind, shape, norm and range of each tensor. */
void model_print_tensors(FILE *to, const struct model *m);

#endif
