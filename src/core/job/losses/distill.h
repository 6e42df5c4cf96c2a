/* SPDX-License-Identifier: Apache-2.0 */
/* "distill" of a job: a trained network whose outputs the job's network learns
 * to imitate (Hinton, Vinyals, Dean 2015).  See ebsp-job(5). */
#ifndef EBSP_CORE_JOB_LOSSES_DISTILL_H
#define EBSP_CORE_JOB_LOSSES_DISTILL_H

#include "base/json.h"

struct err;

struct distill {
    char *teacher; /* path of a run or model; NULL: none, or its weight is 0 */
    double weight, temperature;
};

/* Makes the path of the teacher absolute, as start_find does for "init_from".
 * Whether the model exists is not checked. */
int distill_find(struct json_doc *job, const char *job_dir, struct err *err);
int distill_read(struct distill *d, const struct jcur *job, struct err *err);
void distill_release(struct distill *d);
/* Gives the JSON of a job another path of its teacher, if it has one.  Copies
 * of the JSON are not changed. */
int distill_set_teacher(json_t *job, const char *path, struct err *err);
/* Keeps only the last part of that path. */
int distill_forget_folder(json_t *job, struct err *err);

/* A run keeps a copy of its teacher, whose name has the file's checksum.  A
 * worker that lacks the file asks for it by that checksum. */
#define DISTILL_COPY_CAP 48
void distill_name_copy(char to[DISTILL_COPY_CAP], uint64_t checksum);
/* False: the path is not that of such a copy. */
bool distill_read_checksum(const char *path, uint64_t *checksum);

#endif
