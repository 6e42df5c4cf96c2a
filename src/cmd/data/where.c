/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data where [SET] */
#include "base/err.h"
#include "base/mem.h"
#include "cmd/data/data.h"
#include "data/fetch/unpack.h"
#include "data/sets/sets.h"

#include <stdio.h>
#include <string.h>

static char *
find_unpacked(const char *archive, size_t stem, struct err *err)
{
    char *name = mem_printf("%.*s", (int)stem, archive), *path = NULL;

    if (name)
        path = sets_find(name, err);
    else
        err_nomem(err);
    mem_free(name);
    return path;
}

int
cmd_data_where(const struct data_args *args, struct err *err)
{
    const char *name = args->n_names > 0 ? args->name[0] : NULL;
    char *all = sets_folder(err), *path;
    size_t stem;

    if (!all)
        return -1;
    path = name ? sets_find(name, err) : all;
    if (!path && unpack_is_archive(name, &stem)) /* as its address has it */
        path = find_unpacked(name, stem, err);
    if (path)
        puts(path);
    else if (catalogue_find(name))
        err_set(err, ERR_CONFIG,
                "no \"%s\" in \"%s\"; \"ebsp data fetch %s\" gets it", name,
                all, name);
    else
        err_set(err, ERR_CONFIG, "no \"%.100s\" in \"%s\"", name, all);
    if (path != all)
        mem_free(path);
    mem_free(all);
    return path ? 0 : -1;
}
