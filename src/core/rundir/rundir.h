/* SPDX-License-Identifier: Apache-2.0 */
/* The run directory; see ebsp-run(5).  Handles names only:
 * checkpoint/checkpoint.h reads and writes checkpoints. */
#ifndef EBSP_CORE_RUNDIR_RUNDIR_H
#define EBSP_CORE_RUNDIR_RUNDIR_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;
struct log;

/* Turns the name of a job into a part of a file name: keeps letters and digits
 * of any script, '-', '_' and '.', replaces others by '_'; at most 63
 * characters. */
#define RUNDIR_SAFE_CAP 200
void rundir_safe_name(const char *job_name, char *to, size_t cap);

/* Creates the folder for a new run: `wanted`, or runs/NAME-DATE-TIME[-N] when
 * it is NULL.  An existing folder must be empty.  The caller frees the path
 * with mem_free. */
char *rundir_new(const char *wanted, const char *job_name, struct err *err);
/* "run/job-1.json": the job of an earlier session, kept because the next
 * session changed it; number from 1.  Freed with mem_free. */
char *rundir_old_job(const char *run, uint32_t number);
/* Call it before job.json becomes `text`: keeps a copy of a different old job.
 * *number: jobs of the run so far, including this one. */
int rundir_put_job_aside(const char *run, const char *text, size_t len,
                         uint32_t *number, struct err *err);
/* Writes a file of the run, or of one of its models, at once. */
int rundir_write(const char *dir, const char *name, const struct buf *text,
                 struct err *err);

/* "run/models/NAME", the folder of one model among several; freed with
 * mem_free. */
char *rundir_model(const char *run, const char *name);
/* If `dir` is such a folder, this returns its run (mem_free) and puts the name
 * into `name`.  Else it returns NULL, and the name is "". */
char *rundir_find_owner(const char *dir, char name[RUNDIR_SAFE_CAP]);

/* Like rundir_check, but accepts the folder of a model, too. */
int rundir_check_any(const char *dir, struct err *err);

/* Checks that it is the folder of a run that has begun. */
int rundir_check(const char *run, struct err *err);
/* A run that has ended, with or without an error, has a summary. */
bool rundir_has_ended(const char *run);
/* "ebsp train" or "ebsp run": the command that resumes it. */
const char *rundir_get_command(const char *run);
/* Prepares a run directory for a resume: removes the summary, and leftovers of
 * killed processes: drafts, partly removed checkpoints, temporary files.  Only
 * for the process that holds the run's lock (events_open).  Logs warnings about
 * leftovers, and about files that cannot be removed. */
void rundir_reopen(const char *run, struct log *log);

/* ---- checkpoints: run/checkpoint-VERSION, twelve digits or more ----
 *
 * Checkpoints are created and removed under a hidden name, so a folder with the
 * name of a checkpoint has been complete; rundir_reopen removes leftovers with
 * hidden names. */

/* "run/checkpoint-000000000042", "run/.checkpoint-000000000042.new"; freed with
 * mem_free. */
char *rundir_checkpoint(const char *run, uint64_t version);
char *rundir_checkpoint_draft(const char *run, uint64_t version);
/* Reads the version from the name or path of a checkpoint; false: it is
 * none. */
bool rundir_version_of(const char *name, uint64_t *version);
/* "run/best.safetensors", the model of the best evaluation, for runs that keep
 * it; freed with mem_free. */
char *rundir_best(const char *run);
/* Versions of all checkpoint folders, oldest first; freed with mem_free. */
int rundir_list_checkpoints(const char *run, uint64_t **version, size_t *n,
                            struct err *err);
/* Removes a checkpoint. Succeeds also if it does not exist. */
int rundir_remove_checkpoint(const char *run, uint64_t version,
                             struct err *err);

#endif
