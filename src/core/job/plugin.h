/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and opens the plugin of a job's "policy". */
#ifndef EBSP_CORE_JOB_PLUGIN_H
#define EBSP_CORE_JOB_PLUGIN_H

struct err;
struct job;
struct policy_lib;

/* Makes the path of a plugin's file absolute, so that the run can be resumed
 * from any folder.  Looks in the current folder, then beside the job.  Leaves
 * the path of a missing file as it is: opening it gives the error. */
int job_find_policy(struct job *j, struct err *err);

/* Like policy_lib_open, but an error in the job file has its position.  For a
 * program it also chooses between lockstep and dealing. */
int job_open_policy(struct job *j, struct policy_lib *lib, struct err *err);

#endif
