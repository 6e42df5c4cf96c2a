/* SPDX-License-Identifier: Apache-2.0 */
/* What of a network follows from its data. */
#ifndef EBSP_JOB_FIT_H
#define EBSP_JOB_FIT_H

#include "job/job.h"

/* Before the network is read: the shape of its input when the job names none,
 * and "units": "classes".  Opens the data only if one of them is wanted, and
 * then lowers "global_batch" of an installed job if the data set is small. */
int fit_to_data(struct json_doc *doc, const char *job_dir, bool is_installed,
                struct err *err);
/* Gives the table of a new job the newest "rules", unless it names them.  A
 * saved job without the key is from before there was a choice. */
int fit_new_rules(struct json_doc *doc, struct err *err);

#endif
