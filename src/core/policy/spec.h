/* SPDX-License-Identifier: Apache-2.0 */
/* The text of a policy spec: NAME-OR-PATH[:option=value[,option=value]...] */
#ifndef EBSP_CORE_POLICY_SPEC_H
#define EBSP_CORE_POLICY_SPEC_H

#include <stddef.h>

struct err;
struct policy_lib;
struct ebsp_option;

/* Length of the name or path before the options; *options points behind the
 * ':', or is NULL without one.  A path ends at the first ':' behind its last
 * '/'. */
size_t spec_split(const char *spec, const char **options);
/* True for a path, which has a '/' or ends in ".so"; short names have
 * neither. */
bool spec_is_path(const char *spec);

/* Parses the value of an option, and checks it against its type and range;
 * *number is 0 for words.  ERR_USAGE with what was expected. */
int spec_parse_value(const struct ebsp_option *option, const char *text,
                     double *number, struct err *err);

/* Fills lib->texts, numbers, spec and ignored_version from "option=value,..."
 * (NULL: fallbacks only).  Needs lib->p and lib->options.  ERR_USAGE names the
 * option, and suggests the nearest one. */
int spec_apply(struct policy_lib *lib, const char *options, struct err *err);
void spec_release(struct policy_lib *lib);

#endif
