/* SPDX-License-Identifier: Apache-2.0 */
/* Where the model of "init_from" lies. */
#ifndef EBSP_CORE_JOB_START_H
#define EBSP_CORE_JOB_START_H

#include "base/err.h"

#include <stddef.h>

struct job;
struct job_override;
struct json_doc;

/* The file in a run directory that has the parameters which the run began
 * with. */
#define START_COPY "init.safetensors"

/* Makes "init_from" absolute, so that every process that gets the job finds the
 * same.  The path is relative to the folder of the job, or if an option gives
 * it to the current one.  Whether the model exists is not checked. */
int start_find(struct json_doc *doc, const char *job_dir, struct err *err);
/* The path (mem_free) that start_find would set; NULL if it would set none. */
int start_resolve(const struct json_doc *doc, const char *job_dir, char **path,
                  struct err *err);
/* "hf:[OWNER/]NAME[@REVISION]" is a model of the Hugging Face hub, and means
 * its folder in the cache.  A command fetches it before it loads the job, whose
 * tokenizer may be there.  This returns the part behind "hf:" (mem_free) that
 * the job of this name has with these overrides, or NULL. */
char *start_find_hub_model(const char *job, const struct job_override *o,
                           size_t n);
/* Is it such a name?  A file or folder of this name takes precedence. */
bool start_is_of_hub(const char *named);
/* The folder (mem_free), which may not exist.  ERR_CONFIG: a malformed name. */
char *start_hub_folder(const char *model, struct err *err);
/* Fails with the right spelling if no file has this name, and it seems to mean
 * a model of the hub: OWNER/NAME, or the address of the model's page. */
int start_refuse_without_prefix(const char *named, enum err_code code,
                                struct err *err);

/* "init_from" of a run's own job: the copy in its folder, which may move.
 * j->init_from becomes the path at which that is now. */
int start_set_copy(struct job *j, const char *path, struct err *err);

#endif
