/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs inside files that users give away: a model, a report. */
#ifndef EBSP_CORE_JOB_SHARE_H
#define EBSP_CORE_JOB_SHARE_H

#include "base/json.h"

struct buf;
struct err;
struct job;

/* Removes the folders of this machine, and the origins of values, from a job.
 * Keeps the last part of a path to data, a teacher or a plugin. */
int job_forget_folders(json_t *job, struct err *err);
/* job_dump of the rest, without hosts, init_from and distill. */
int job_dump_shared(const struct job *j, struct buf *to, struct err *err);

/* Takes data and data_dir from the run that a model belongs to, if its job file
 * still exists: a shared job lacks them.  Ignores a different job in that
 * place. */
int job_find_data(struct job *j, const char *model, struct err *err);
/* Uses the data in this folder only, by the last part of a path.  ERR_CONFIG
 * when the folder does not exist. */
int job_take_data_from(struct job *j, const char *dir, struct err *err);
/* Uses the data at this path, relative to the current folder.  ERR_CONFIG when
 * nothing is there. */
int job_take_data_at(struct job *j, const char *path, struct err *err);

#endif
