/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data verify [SET...] */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/data/data.h"
#include "data/fetch/sums.h"
#include "data/sets/sets.h"

#include <stdio.h>
#include <string.h>

/* Prints the result; false: damaged or absent. */
static bool
verify(const char *folder, const char *name)
{
    char shown[STR_SHOWN], why[STR_SHOWN], *path = fs_join(folder, name);
    struct err err = ERR_INIT;
    size_t n = 0;
    bool ok = false;

    str_show(shown, name);
    if (!path)
        err_nomem(&err);
    else if (strchr(name, '/') || name[0] == '.' || !fs_is_dir(path))
        err_set(&err, ERR_CONFIG, "not here");
    else
        ok = sums_check(path, &n, &err) == 0;
    if (ok)
        printf("%s: %zu file%s, unchanged\n", shown, n, n == 1 ? "" : "s");
    else
        printf("%s: %s\n", shown, str_show(why, err.text));
    mem_free(path);
    return ok;
}

int
cmd_data_verify(const struct data_args *args, struct err *err)
{
    char *folder = sets_folder(err), **here = NULL;
    size_t n_here = 0, n_bad = 0;
    int r = folder ? 0 : -1;

    for (size_t i = 0; r == 0 && i < args->n_names; i++)
        n_bad += !verify(folder, args->name[i]);
    if (r == 0 && args->n_names == 0 && fs_is_dir(folder))
        r = fs_list(folder, &here, &n_here, err);
    for (size_t i = 0; r == 0 && i < n_here; i++)
        n_bad += here[i][0] != '.' && !verify(folder, here[i]);
    fs_names_free(here, n_here);
    mem_free(folder);
    if (n_bad > 0)
        r = err_set(
            err, ERR_CONFIG,
            "%zu data set%s damaged or absent; \"ebsp data fetch\" repairs",
            n_bad, n_bad == 1 ? " is" : "s are");
    return r;
}
