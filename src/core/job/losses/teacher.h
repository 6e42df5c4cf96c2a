/* SPDX-License-Identifier: Apache-2.0 */
/* The teacher of a job with "distill": a model file that ebsp has written.  A
 * joiner gets that file from a stranger, so only the description of its network
 * is read of the job in it. */
#ifndef EBSP_CORE_JOB_LOSSES_TEACHER_H
#define EBSP_CORE_JOB_LOSSES_TEACHER_H

#include "nn/graph.h"

struct shm;

struct teacher {
    struct graph *graph;
    float *params;
};

/* ERR_CONFIG unless it has the input, the outputs and the loss of `student`.
 * Call teacher_release also after a failure. */
int teacher_load(struct teacher *t, const char *file,
                 const struct graph *student, struct err *err);
void teacher_release(struct teacher *t);

/* Maps the bytes of the file; release them with shm_release. */
int teacher_map(struct shm *bytes, const char *file, uint64_t *checksum,
                struct err *err);
/* False also if the file cannot be read. */
bool teacher_has_checksum(const char *file, uint64_t checksum);

#endif
