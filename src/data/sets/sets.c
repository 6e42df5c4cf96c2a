/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/sets.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"

#include <string.h>

char *
sets_folder(struct err *err)
{
    return cache_folder("sets", err);
}

/* Frees the path unless there is such a file. */
static char *
if_exists(char *path, struct err *err)
{
    if (!path)
        err_nomem(err);
    else if (fs_exists(path))
        return path;
    mem_free(path);
    return NULL;
}

char *
sets_find(const char *name, struct err *err)
{
    char *all, *path, *file;

    if (!*name || *name == '/' || *name == '.' || !strncmp(name, "~/", 2) ||
        !(all = sets_folder(NULL)))
        return NULL;
    path = if_exists(fs_join(all, name), err);
    mem_free(all);
    if (!path || strchr(name, '/'))
        return path;
    file = if_exists(fs_join(path, name), err);
    if (!file)
        return path;
    mem_free(path);
    return file;
}
