/* SPDX-License-Identifier: Apache-2.0 */
/* The cache folder, for files that can be fetched or computed again:
 * $XDG_CACHE_HOME/ebsp, or ~/.cache/ebsp. */
#ifndef EBSP_BASE_OS_CACHE_H
#define EBSP_BASE_OS_CACHE_H

struct err;

/* Returns the path of a subfolder of the cache, which may not exist yet, or
 * with NULL that of the cache itself. Free it with mem_free. ERR_SYS if the
 * user has no home folder. */
char *cache_folder(const char *name, struct err *err);

#endif
