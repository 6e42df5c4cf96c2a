/* SPDX-License-Identifier: Apache-2.0 */
/* Finds plugins by the short names of policies. */
#ifndef EBSP_CORE_POLICY_FIND_H
#define EBSP_CORE_POLICY_FIND_H

#include <stddef.h>

struct err;

/* Path of the plugin with this short name, the first in the search order; the
 * caller frees it.  ERR_USAGE with the nearest name when there is none. */
char *find_plugin(const char *name, size_t n, struct err *err);
/* ", did you mean "bsp"?" for a missing file "bsp.so", or "". */
#define FIND_MEANT_CAP 100
const char *find_meant(const char *file, char to[FIND_MEANT_CAP]);

#endif
