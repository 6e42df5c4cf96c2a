/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/place.h"

#include "base/buf.h"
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

/* Reads a regular file of at most to->max bytes. */
static bool
read_file(struct send_place p, struct buf *to)
{
    int fd = openat(p.dir, p.base, SEND_OPEN_FILE);
    struct stat st;
    bool is_read = false;

    if (fd < 0)
        return false;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
        buf_grow(to, (size_t)st.st_size))
        is_read = read(fd, to->data, to->len) == st.st_size;
    close(fd);
    return is_read;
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

void
send_read_record(int root, const char *name, struct send_manifest *to)
{
    struct buf bytes = BUF_INIT(SEND_MAX_MANIFEST);

    *to = (struct send_manifest){0};
    if (read_file((struct send_place){root, name}, &bytes) &&
        send_manifest_decode(to, bytes.data, bytes.len, NULL) != 0)
        send_manifest_release(to);
    buf_release(&bytes);
}
