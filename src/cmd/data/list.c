/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data list */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/data/data.h"
#include "data/sets/sets.h"

#include <stdio.h>

static void
print_set(const struct data_set *s)
{
    char size[32], *path = sets_find(s->name, NULL);

    printf("%-16s %-4s %8s  %-23s %-18s %s\n", s->name, path ? "yes" : "no",
           str_bytes(size, (double)catalogue_bytes(s)), s->samples, s->licence,
           s->about);
    mem_free(path);
}

/* Prints the data sets that were fetched by their address. */
static void
print_others(void)
{
    char *folder = sets_folder(NULL), **names = NULL, shown[STR_SHOWN];
    size_t n = 0;

    if (folder && fs_is_dir(folder))
        (void)fs_list(folder, &names, &n, NULL);
    for (size_t i = 0; i < n; i++)
        if (names[i][0] != '.' && !catalogue_find(names[i]))
            printf("%-16s yes\n", str_show(shown, names[i]));
    fs_names_free(names, n);
    mem_free(folder);
}

int
cmd_data_list(const struct data_args *args, struct err *err)
{
    (void)args;
    (void)err;
    printf("%-16s %-4s %8s  %-23s %-18s %s\n", "SET", "HERE", "SIZE", "SAMPLES",
           "LICENCE", "WHAT");
    for (const struct data_set *s = catalogue; s->name; s++)
        print_set(s);
    print_others();
    return 0;
}
