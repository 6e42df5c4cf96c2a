/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the executable of a program, and its Python.  job/program_env.h has the
 * functions that other folders call. */
#ifndef EBSP_CORE_JOB_ENV_EXECUTABLE_H
#define EBSP_CORE_JOB_ENV_EXECUTABLE_H

#include <limits.h>

struct program;

/* Does the command begin with python, python3 or the like? */
bool executable_is_python(const struct program *p);
/* Searches as execvp does. */
bool executable_search(const char *name, char path[PATH_MAX]);

#endif
