/* SPDX-License-Identifier: Apache-2.0 */
/* The environment of a program on every host: its folder, variables of the
 * user's environment, and the files that its command names. The values travel
 * in the join and are never stored, because they may be secret. */
#ifndef EBSP_CORE_JOB_PROGRAM_ENV_H
#define EBSP_CORE_JOB_PROGRAM_ENV_H

#include <stdbool.h>

struct buf;
struct err;
struct program;

/* Describes the environment as JSON. Call it on the coordinator's machine. */
int program_env_describe(const struct program *p, struct buf *to,
                         struct err *err);
/* Returns the description `text` for a host with its own folder or interpreter;
 * each may be NULL.  Free it with mem_free. */
char *program_env_adapt(const char *text, const char *dir, const char *python,
                        struct err *err);
/* On a worker's machine: changes this process' folder and environment, and
 * looks for the executable, which the host's interpreter may replace. With
 * `compare`, a script that differs from the coordinator's is an error; each
 * other file that differs adds a line to `notes`. ERR_CONFIG. */
int program_env_enter(struct program *p, const char *text, bool compare,
                      struct buf *notes, struct err *err);
/* Fails unless execvp would find an executable of this name. */
int program_env_find_executable(const char *name, struct err *err);

#endif
