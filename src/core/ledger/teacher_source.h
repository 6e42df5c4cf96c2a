/* SPDX-License-Identifier: Apache-2.0 */
/* The model that "distill" of a job names: where its file is, whether it suits
 * the job, and the copy that a run keeps of it. */
#ifndef EBSP_CORE_LEDGER_TEACHER_SOURCE_H
#define EBSP_CORE_LEDGER_TEACHER_SOURCE_H

#include "base/json.h"

struct err;
struct job;
struct log;

/* Sets *file (mem_free) to the teacher's model file, or NULL if the job has no
 * teacher.  `log` gets warnings about damaged checkpoints. */
int teacher_source_find(const struct job *job, struct log *log, char **file,
                        struct err *err);
/* ERR_CONFIG if the teacher is damaged, does not fit the job's network, or has
 * learned with samples or classes that mean something else.  encoding: that of
 * the job's data, or NULL.  *note: NULL, or a difference that may be harmless.
 */
int teacher_source_check(const struct job *job, const json_t *encoding,
                         struct log *log, const char **note, struct err *err);
/* Copies the teacher into the run's folder, and makes the job name that copy:
 * a resume or a replay needs it when the model is gone. */
int teacher_source_keep(struct job *job, const char *run, struct err *err);

#endif
