/* SPDX-License-Identifier: Apache-2.0 */
/* The folder of what can be had again: $XDG_CACHE_HOME/ebsp, or
 * ~/.cache/ebsp. */
#ifndef EBSP_BASE_OS_CACHE_H
#define EBSP_BASE_OS_CACHE_H

struct err;

/* A folder in it, which may not exist yet, or with NULL the folder itself; free
 * with mem_free.  ERR_SYS without a home folder. */
char *cache_folder(const char *name, struct err *err);

#endif
