/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/env/copy.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "net/wire/frame.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Has a link to each link that was made for a copy. */
#define LINKS "~/.cache/ebsp/links"

static bool
expand(const char *top, const char *rest, char to[PATH_MAX])
{
    char *path = top && rest ? fs_home(top) : NULL;
    bool fits = path && str_printf(to, PATH_MAX, "%s%s", path, rest);

    mem_free(path);
    return fits;
}

static const char *
get_path(const json_t *copy)
{
    return json_string_value(json_object_get(copy, "path"));
}

/* An empty folder, and a link into the copy of an earlier run, give way. */
static bool
is_hosts_own(const char *name, const char *target)
{
    char old[PATH_MAX] = "";

    if (readlink(name, old, sizeof old - 1) < 0)
        return fs_exists(name) && rmdir(name) != 0;
    return fs_exists(name) && strcmp(old, target) != 0 &&
           !strstr(old, "/.cache/ebsp/sent/");
}

/* Another worker may be using the link, so it is replaced in one step. */
static void
put_link(const char *name, const char *target)
{
    const char *slash = strrchr(name, '/');
    char part[PATH_MAX];

    if (!slash ||
        !str_printf(part, sizeof part, "%.*s/", (int)(slash - name), name))
        return;
    if (fs_mkdir(part, true, NULL) == 0 &&
        str_printf(part, sizeof part, "%s.ebsp-%d", name, (int)getpid()) &&
        symlink(target, part) == 0 && rename(part, name) != 0)
        (void)unlink(part);
}

/* Its name in LINKS changes with its target, so one that the user has replaced
 * has another. */
static bool
name_entry(const char *link, char to[PATH_MAX])
{
    char target[PATH_MAX], base[40];
    ssize_t n = readlink(link, target, sizeof target);

    return n > 0 &&
           str_printf(base, sizeof base, "/%016" PRIx64 "%016" PRIx64,
                      wire_hash(link, strlen(link)),
                      wire_hash(target, (size_t)n)) &&
           expand(LINKS, base, to);
}

void
env_copy_drop_dead_links(void)
{
    char entry[PATH_MAX], fitting[PATH_MAX];
    glob_t found = {0};

    if (expand(LINKS, "/*", entry))
        (void)glob(entry, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char link[PATH_MAX] = "";

        if (readlink(found.gl_pathv[i], link, sizeof link - 1) < 0 ||
            access(link, F_OK) == 0 || errno != ENOENT)
            continue;
        if (name_entry(link, fitting) && !strcmp(fitting, found.gl_pathv[i]))
            (void)unlink(link);
        (void)unlink(found.gl_pathv[i]);
    }
    globfree(&found);
}

void
env_copy_link(const json_t *copy, struct buf *notes)
{
    char name[PATH_MAX], target[PATH_MAX], entry[PATH_MAX];
    const char *key;
    json_t *place;

    json_object_foreach(json_object_get(copy, "links"), key, place)
    {
        if (!expand(key, "", name) ||
            !expand(get_path(copy), json_string_value(place), target))
            continue;
        if (is_hosts_own(name, target)) {
            buf_addf(notes,
                     "this host has its own %s, which a program finds under "
                     "that name; what --send has sent is in %s\n",
                     key, target);
            continue;
        }
        put_link(name, target);
        if (name_entry(name, entry))
            put_link(entry, name);
    }
}

void
env_copy_export(const json_t *copy)
{
    const char *top = json_string_value(json_object_get(copy, "top"));
    char path[PATH_MAX];

    if (top && expand(get_path(copy), "", path) &&
        setenv("EBSP_COPY_OF", top, true) == 0)
        (void)setenv("EBSP_COPY", path, true);
}

/* Returns how many of the path's last names do not exist. */
static unsigned
count_missing(const char *path)
{
    char part[PATH_MAX], *slash;
    unsigned n = 0;

    if (!str_printf(part, sizeof part, "%s", path))
        return 0;
    for (; *part && !fs_exists(part) && (slash = strrchr(part, '/')); n++)
        *slash = '\0';
    return n;
}

const char *
env_copy_move(const json_t *copy, const char *word, json_t *owner)
{
    const char *sign = strchr(word, '='), *name;
    const char *path = *word != '/' && sign ? sign + 1 : word;
    char top[PATH_MAX], moved[PATH_MAX];
    json_t *place, *text;

    json_object_foreach(json_object_get(copy, "names"), name, place)
    {
        size_t n = strlen(name);

        if (*path != '/' || !fs_is_below(name, path) ||
            !expand(get_path(copy), json_string_value(place), top) ||
            !expand(top, path + n, moved) ||
            count_missing(moved) >= count_missing(path))
            continue;
        text = json_sprintf("%.*s%s", (int)(path - word), word, moved);
        return json_array_append_new(owner, text) == 0 ? json_string_value(text)
                                                       : word;
    }
    return word;
}
