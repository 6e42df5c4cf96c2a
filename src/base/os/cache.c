/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/cache.h"

#include "base/err.h"
#include "base/mem.h"

#include <stdlib.h>

char *
cache_folder(const char *name, struct err *err)
{
    const char *xdg = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    const char *root = xdg && *xdg == '/' ? xdg : home;
    char *path;

    if (!root || *root != '/') {
        err_set(err, ERR_SYS,
                "no folder for data: neither XDG_CACHE_HOME nor HOME is an "
                "absolute path");
        return NULL;
    }
    path = mem_printf("%s%s/ebsp%s%s", root, root == xdg ? "" : "/.cache",
                      name ? "/" : "", name ? name : "");
    if (!path)
        err_nomem(err);
    return path;
}
