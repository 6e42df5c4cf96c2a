/* SPDX-License-Identifier: Apache-2.0 */
/* The command of a program and the options about it, for the subcommands that
 * take one. */
#ifndef EBSP_CMD_OPTIONS_PROGRAM_H
#define EBSP_CMD_OPTIONS_PROGRAM_H

#include "cmd/options/overrides.h"
#include "core/job/max_batch.h"
#include "hosts/launch/send/send.h"

struct cluster_options;

struct program_options {
    char **argv; /* ended by NULL; NULL: no command was given */
    const char *dir, *gpu_groups, *join_limit, *mini_batches;
    const char *send[SEND_MAX_PATHS + 1]; /* ended by NULL */
    const char *batch_norm, *movements, *send_limit, *fetch_limit;
    bool is_ddp, no_auto_join, no_checks, no_protect_files, send_env;
    json_t *env; /* list of the words of --env, or NULL */
    struct max_batch max_batch;
};

/* For the `children` of a subcommand's argp; its input is the struct above. */
extern const struct argp program_argp;

/* For a subcommand that takes a job or "-- COMMAND...": sets o->argv if there
 * is a command, and returns the number of words that are left for argp. */
int program_options_take_command(struct program_options *o, int argc,
                                 char **argv);
/* Parses the arguments of such a subcommand, as cmd_job does. */
error_t program_options_parse_job(const struct program_options *o, int key,
                                  char *arg, struct argp_state *state,
                                  const char **job, const char *example);

/* Turns the options into overrides, for job_load_program. */
int program_options_override(const struct program_options *o,
                             struct overrides *overrides, struct err *err);
/* Adds only the override of the folder, even if no option names one. */
int program_options_override_dir(const struct program_options *o,
                                 struct overrides *overrides, struct err *err);
/* Passes on the options about the files of hosts. */
void program_options_pass_on(const struct program_options *o,
                             struct cluster_options *to);
void program_options_release(struct program_options *o);

#endif
