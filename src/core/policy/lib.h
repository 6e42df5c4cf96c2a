/* SPDX-License-Identifier: Apache-2.0 */
/* Plugins: finds, loads and checks them, and parses the options of a policy
 * spec. */
#ifndef EBSP_CORE_POLICY_LIB_H
#define EBSP_CORE_POLICY_LIB_H

#include <ebsp/policy.h>

#include <stddef.h>

struct err;

/* A loaded plugin with its options.  `p` is a copy, in which fields that an
 * older plugin lacks are zero. */
struct policy_lib {
    void *dl;
    char *path;
    char *spec; /* canonical: name:option=value,... as given */
    /* The value of "version=" in the spec, if the plugin has no such option; or
     * NULL.  It has no effect, and `spec` lacks it.  Stored runs have chosen
     * the rules of an earlier version by it. */
    char *ignored_version;
    struct ebsp_policy p;
    struct ebsp_option *options; /* a copy of p.n_options options */
    char **texts;                /* value of each option, as text */
    double *numbers;             /* the same as numbers; 0 for words */
};

/* Opens "ssp", "ssp:staleness=3", "./my.so:rate=0.5".  Looks for a short name
 * in the folders of $EBSP_POLICY_PATH, beside the executable (build tree), in
 * ../lib/ebsp/policies from it, and in the installed folder; a name with '/' or
 * with the suffix ".so" is a path.  Errors are ERR_POLICY for the plugin,
 * ERR_USAGE for the spec (with the nearest name or option suggested). */
[[nodiscard]] int policy_lib_open(struct policy_lib *lib, const char *spec,
                                  struct err *err);
void policy_lib_close(struct policy_lib *lib);
/* True if the spec names a file rather than an installed policy. */
bool policy_lib_is_path(const char *spec);

/* Paths of all plugins with short names, sorted by name, the first found of
 * each name; free with fs_names_free. */
int policy_lib_list(char ***paths, size_t *n, struct err *err);

#endif
