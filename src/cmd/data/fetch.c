/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data fetch SET|URL... */
#include "base/err.h"
#include "base/hint.h"
#include "base/mem.h"
#include "cmd/data/data.h"
#include "data/sets/sets.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define MAX_NAMES 32

static int
unknown(const char *name, struct err *err)
{
    const char *names[MAX_NAMES + 1] = {NULL};
    char known[HINT_CAP], *here = sets_find(name, NULL);

    mem_free(here);
    if (here)
        return err_set(err, ERR_USAGE,
                       "\"%.100s\" was fetched by its address: give that",
                       name);
    for (size_t i = 0; i < MAX_NAMES && catalogue[i].name; i++)
        names[i] = catalogue[i].name;
    return err_set(err, ERR_USAGE, "unknown data set \"%.100s\"%s", name,
                   hint(known, name, "data sets", names));
}

/* Says so if the file is an archive of a kind that is not unpacked. */
static void
note_packed(const char *name)
{
    static const char *const ends[] = {".xz",   ".txz", ".bz2", ".tbz",
                                       ".tbz2", ".zst", ".7z",  ".rar"};
    const char *end = strrchr(name, '.');

    for (size_t i = 0; end && i < ARRAY_LEN(ends); i++)
        if (!strcasecmp(end, ends[i]))
            fprintf(stderr,
                    "ebsp data: note: ebsp unpacks .zip, .tar and .tar.gz, but "
                    "not %s: unpack this file into a folder of your own\n",
                    ends[i]);
}

static int
fetch_one(const char *arg, const struct fetch_options *o, struct err *err)
{
    const struct data_set *set = catalogue_find(arg);
    char *name = NULL, *path = NULL;
    int r;

    if (strstr(arg, "://"))
        r = fetch_url(arg, o, &name, err);
    else if (set)
        r = fetch_set(set, o, err);
    else
        return unknown(arg, err);
    if (r == 0)
        path = sets_find(name ? name : arg, err);
    if (path)
        puts(path);
    if (path && name)
        note_packed(name);
    mem_free(path);
    mem_free(name);
    return path ? 0 : -1;
}

int
cmd_data_fetch(const struct data_args *args, struct err *err)
{
    if (args->fetch.sha256 &&
        (args->n_names != 1 || !strstr(args->name[0], "://")))
        return err_set(err, ERR_USAGE, "--sha256 belongs to a single address");
    if (args->sheet || args->set.n > 0)
        fprintf(stderr, "ebsp data: warning: only \"show\" uses -o and --set; "
                        "XDG_CACHE_HOME decides where data sets are kept\n");
    for (size_t i = 0; i < args->n_names; i++)
        if (fetch_one(args->name[i], &args->fetch, err) != 0)
            return -1;
    return 0;
}
