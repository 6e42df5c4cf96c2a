/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the files of ebsp chaos: chaos.c reads the command line,
 * run.c runs the job and prints. */
#ifndef EBSP_CMD_CHAOS_CHAOS_H
#define EBSP_CMD_CHAOS_CHAOS_H

#include "study/chaos/chaos.h"

struct err;

struct chaos_options {
    const char *job, *run, *schedule, *check;
    double mtbf_s, duration_s, patience_s, tolerance;
    unsigned actions;
    uint64_t seed;
    bool compare, replay, json, quiet, verbose;
    char **train; /* options for `ebsp train` */
    int n_train;
    char **command; /* a program in place of the job, or NULL */
    int n_command;
};

int chaos_cmd_disturb(const struct chaos_options *o, const char *run,
                      const struct script *schedule, struct err *err);
int chaos_cmd_check(const struct chaos_options *o, struct err *err);

#endif
