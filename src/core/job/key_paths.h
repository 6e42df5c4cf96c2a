/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_CORE_JOB_KEY_PATHS_H
#define EBSP_CORE_JOB_KEY_PATHS_H

/* Paths of all keys of a job except those of layers, ended by NULL.  Messages
 * use them to show the right place of a misplaced key. */
extern const char *const job_key_paths[];

#endif
