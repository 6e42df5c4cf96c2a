/* SPDX-License-Identifier: Apache-2.0 */
/* Opens a job and its data, and fetches what they lack.  A user at a terminal
 * is asked before data are fetched; a model was asked for by its name. */
#ifndef EBSP_CMD_DATA_OPEN_H
#define EBSP_CMD_DATA_OPEN_H

#include <stddef.h>

struct augment_config;
struct dataset;
struct err;
struct hub_check;
struct job;
struct overrides;

/* Like job_open_data in the data folder of the job. */
int cmd_open_data(const struct job *j, struct dataset **data,
                  struct augment_config *augment, struct err *err);
/* Fetches the model of the Hugging Face hub that the job of this name starts
 * from, if it has one.  A model that does not fit the job is refused before its
 * weights are fetched. */
int cmd_fetch_model(const char *job, const struct overrides *set,
                    struct err *err);
/* Fetches the model "hf:OWNER/NAME" unless `check` refuses it, and returns its
 * folder (mem_free). */
char *cmd_fetch_folder(const char *name, struct hub_check check,
                       struct err *err);
/* cmd_fetch_model, then job_load_named. */
int cmd_load_job(struct job *j, const char *name, const struct overrides *set,
                 struct err *err);

/* Like cmd_load_job, for a command that trains, and takes several models: one
 * job with "models", or several names.  Absent data are reported before weights
 * are fetched. */
int cmd_load_models(struct job *j, const char *const *names, size_t n,
                    const struct overrides *set, struct err *err);

#endif
