/* SPDX-License-Identifier: Apache-2.0 */
/* The files that come with the program, wherever it is installed: jobs,
 * scenarios, policies, the header of the policy interface, the Python package
 * and its library. */
#ifndef EBSP_BASE_OS_INSTALLED_H
#define EBSP_BASE_OS_INSTALLED_H

#include "base/err.h"

#include <stddef.h>

enum installed {
    INSTALLED_JOBS,
    INSTALLED_SCENARIOS,
    INSTALLED_POLICIES,
    INSTALLED_HEADERS,
    INSTALLED_PYTHON,
    INSTALLED_LIBRARIES
};

/* The folders with such files, in the order of the search: those named in the
 * environment (EBSP_POLICY_PATH), the one beside the executable (a build tree),
 * the one that `make install` fills, relative to the executable (a prefix, a
 * package, an archive unpacked anywhere), and the one given to configure.
 * Skips folders that do not exist.  Free them with fs_names_free. */
int installed_folders(enum installed what, char ***folders, size_t *n,
                      struct err *err);

/* The path of the folder `dir` of an installation whose program folder `bin`
 * was moved to exe_dir: "/opt/x/share" for "/opt/x/bin", "/usr/bin",
 * "/usr/share".  All paths are absolute.  NULL: out of memory; free it with
 * mem_free. */
char *installed_relocate(const char *exe_dir, const char *bin, const char *dir);

/* Paths of all such files, sorted by name; of files with the same name, the
 * first one found.  Free them with fs_names_free. */
int installed_list(enum installed what, char ***paths, size_t *n,
                   struct err *err);
/* Like installed_list, but gives the names without folder and suffix, ended by
 * NULL. */
int installed_names(enum installed what, char ***names, size_t *n,
                    struct err *err);

/* Path of the file with this name; *path is NULL if there is none.  Free it
 * with mem_free. */
int installed_find(enum installed what, const char *name, char **path,
                   struct err *err);
/* Like installed_find, but gives the folder that holds the file. */
int installed_find_folder(enum installed what, const char *name, char **folder,
                          struct err *err);

/* Path of the job or scenario `arg` that a user has typed: a path, or the name
 * of an installed file.  A file in the current folder comes first, a folder
 * does not.  ERR_CONFIG if neither exists.  Free it with mem_free. */
char *installed_resolve(enum installed what, const char *arg, struct err *err);
/* Reports that the file `arg` does not exist, with the most similar installed
 * name and all installed names.  Returns -1. */
int installed_missing(enum installed what, const char *arg, enum err_code code,
                      struct err *err);

#endif
