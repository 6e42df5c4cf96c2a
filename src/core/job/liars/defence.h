/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a job that defend a run against workers that lie. */
#ifndef EBSP_CORE_JOB_LIARS_DEFENCE_H
#define EBSP_CORE_JOB_LIARS_DEFENCE_H

struct job;

/* Names the key for which the coordinator must get each push whole, or returns
 * NULL. */
const char *liars_get_defence(const struct job *j);

#endif
