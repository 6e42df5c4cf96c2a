/* SPDX-License-Identifier: Apache-2.0 */
/* What of a job follows from its data, and from the model that it starts from.
 */
#ifndef EBSP_CORE_JOB_FIT_H
#define EBSP_CORE_JOB_FIT_H

#include "core/job/job.h"

struct tokenizer;

/* Completes the data of a job that is new, not one that a run has stored: they
 * get the newest rules, the type "npy" if --data names arrays, and the guess at
 * a table's encoding. */
int fit_new_data(struct json_doc *doc, const char *job_dir, struct err *err);

/* Where the text of a new job names its tokenizer by a path, the job gets the
 * tokenizer itself, because workers on other hosts and later sessions may not
 * have the file.  It keeps the end of a document of `model`, which may be NULL.
 * A file that is absent is reported when the data are opened. */
int fit_tokenizer(struct json_doc *doc, const char *job_dir,
                  const struct tokenizer *model, struct err *err);

/* Before the groups of a new job with a text are unrolled, which this may do.
 * The job takes the tokenizer of its "init_from" and the sizes of the
 * embedding's tables.  If both have the names of GPT-2's layers, it takes all
 * sizes and functions.  What an option has set stays, as do the types that the
 * overrides `o` are going to give single layers.  Where values of the job
 * are replaced, *note (mem_free) tells the user; `note` may be NULL. */
int fit_to_pretrained(struct json_doc *doc, const char *job_dir,
                      const struct job_override *o, size_t n, char **note,
                      struct err *err);

/* Before the network is read: the shape of its input when the job names none,
 * and "units": "classes".  Opens the data only if one of them is wanted, and
 * then lowers "global_batch" of an installed job if the data set is small. */
int fit_to_data(struct json_doc *doc, const char *job_dir, bool is_installed,
                struct err *err);

#endif
