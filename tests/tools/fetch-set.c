/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches a set that is not in the catalogue, as `ebsp data fetch` fetches
 * those that are:
 *
 *   fetch-set ADDRESS,... NAME FOLDER FILE...
 *
 * An address stands in front of the name of each file, whose size and sum are
 * those of FOLDER/FILE here.  The archive of a set called emnist is unpacked as
 * that of the real one. */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/fetch/fetch.h"
#include "data/fetch/sha256.h"

#include <stdio.h>
#include <string.h>

static char sums[SET_MAX_FILES][SHA256_CHARS];

static void
say(const char *text)
{
    fprintf(stderr, "%s\n", text);
}

static int
describe(struct set_file *f, size_t i, const char *folder, const char *name,
         struct err *err)
{
    char *path = fs_join(folder, name);
    int r = path ? fs_size(path, &f->n_bytes, err) : err_nomem(err);

    f->name = name;
    f->sha256 = sums[i];
    if (r == 0)
        r = sha256_file(path, sums[i], err);
    mem_free(path);
    return r;
}

static void
split(char *list, const char *to[SET_MAX_FILES])
{
    char *rest = NULL, *one = strtok_r(list, ",", &rest);

    for (size_t i = 0; one && i < SET_MAX_FILES; i++) {
        to[i] = one;
        one = strtok_r(NULL, ",", &rest);
    }
}

int
main(int argc, char **argv)
{
    struct fetch_options o = fetch_defaults(say);
    struct data_set set = {.name = argc > 4 ? argv[2] : NULL};
    const struct data_set *known = set.name ? catalogue_find(set.name) : NULL;
    struct err err = ERR_INIT;
    int r = 0;

    if (argc < 5 || argc > 4 + SET_MAX_FILES)
        return ERR_USAGE;
    o.mirror = NULL;
    split(argv[1], set.address);
    set.is_packed = known && known->is_packed;
    set.place = known ? known->place : NULL;
    for (int i = 4; r == 0 && i < argc; i++)
        r = describe(&set.file[i - 4], (size_t)i - 4, argv[3], argv[i], &err);
    if (r == 0)
        r = fetch_set(&set, &o, &err);
    if (r != 0)
        fprintf(stderr, "fetch-set: %s\n", err.text);
    return (int)err.code;
}
