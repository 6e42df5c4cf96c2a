/* SPDX-License-Identifier: Apache-2.0 */
/* RUN/job.json, which holds the settings for the next resume. */
#ifndef EBSP_LIVE_RUN_STORED_JOB_H
#define EBSP_LIVE_RUN_STORED_JOB_H

#include <stdint.h>

struct buf;
struct err;
struct job;

int stored_job_write(const char *run, const struct job *j, struct err *err);
/* For a resume.  Puts the old job aside, and appends its text to `earlier` if
 * that has other settings.  *number: see rundir_put_job_aside. */
int stored_job_replace(const char *run, const struct job *j,
                       struct buf *earlier, uint32_t *number, struct err *err);
/* Undoes that after a resume that could not start, so that a mistyped host or
 * command does not spoil the next one.  Returns whether the job has changed. */
bool stored_job_restore(const char *run, const struct buf *earlier);

#endif
