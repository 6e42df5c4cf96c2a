/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/place.h"

#include "base/clock.h"
#include "base/str.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/send.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct send_place
send_place_open(int root, const char *name, bool makes_folders)
{
    struct send_place p = {.dir = openat(root, ".", SEND_OPEN_FOLDER),
                           .base = name};
    char part[NAME_MAX + 1];
    const char *slash;

    while (p.dir >= 0 && (slash = strchr(p.base, '/'))) {
        int parent = p.dir;

        (void)str_printf(part, sizeof part, "%.*s", (int)(slash - p.base),
                         p.base);
        p.dir =
            makes_folders && mkdirat(parent, part, 0777) != 0 && errno != EEXIST
                ? -1
                : openat(parent, part, SEND_OPEN_FOLDER | O_NOFOLLOW);
        p.base = slash + 1;
        close(parent);
    }
    return p;
}

void
send_place_close(struct send_place p)
{
    if (p.dir >= 0)
        close(p.dir);
}

bool
send_place_has(struct send_place p, const struct send_file *f)
{
    char target[PATH_MAX] = "";
    struct send_file found;
    struct stat st;

    if (p.dir < 0 || !f)
        return false;
    if (f->target)
        return readlinkat(p.dir, p.base, target, sizeof target - 1) > 0 &&
               strcmp(target, f->target) == 0;
    return fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           (uint64_t)st.st_size == f->size &&
           send_hash_content(p.dir, p.base, &found, NULL) == 0 &&
           found.hash == f->hash;
}

int64_t
send_get_ns(struct timespec t)
{
    return (int64_t)((uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec);
}

struct timespec
send_get_timespec(int64_t ns)
{
    return ns > 0 ? (struct timespec){ns / NS_PER_S, ns % NS_PER_S}
                  : (struct timespec){0};
}
