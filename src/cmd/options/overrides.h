/* SPDX-License-Identifier: Apache-2.0 */
/* Options that override values of a job, collected while argp runs.  All
 * functions for argp return 0 or an errno value. */
#ifndef EBSP_CMD_OPTIONS_OVERRIDES_H
#define EBSP_CMD_OPTIONS_OVERRIDES_H

#include "core/job/job.h"

#include <argp.h>
#include <stddef.h>

struct overrides {
    struct job_override *v;
    size_t n;
};

/* For the `children` of a subcommand's argp; its parser puts a struct
 * overrides into state->child_inputs.
 * job_argp: options of every subcommand that takes a job.
 * run_argp: further options, for subcommands that take the job for one run:
 * number of workers, policy, seed, end of the run, lost workers. */
extern const struct argp job_argp, run_argp;
/* The variants for "ebsp run" lack the options that a program decides itself.
 */
extern const struct argp program_job_argp, program_run_argp;

/* --FLAG=VALUE sets a key; the value is checked with the job. */
int overrides_flag(struct overrides *o, const char *key, const char *flag,
                   const char *value);
/* --FLAG=VALUE sets a key to a time, given with a unit or in seconds. */
int overrides_seconds(struct overrides *o, const char *key, const char *flag,
                      const char *value);
/* Sets a key; messages name `origin` as the cause.  Copies all strings. */
int overrides_add(struct overrides *o, const char *key, const char *value,
                  const char *origin);
void overrides_drop_last(struct overrides *o);
/* --set KEY.PATH=VALUE */
int overrides_set(struct overrides *o, const char *arg,
                  struct argp_state *state);
/* Removes the overrides of a key; returns false if there was none. */
bool overrides_drop(struct overrides *o, const char *key);
void overrides_release(struct overrides *o);

#endif
