/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/claim.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define OPEN_CLAIM (O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

const char *
claim_name(char to[CLAIM_CAP], const struct send_owner *o, uint64_t host)
{
    (void)str_printf(to, CLAIM_CAP, "%016" PRIx64 "-%016" PRIx64,
                     send_owner_get_id(o), host);
    return to;
}

bool
claim_is_of(const char *name, const struct send_owner *o)
{
    char own[CLAIM_CAP];

    claim_name(own, o, 0);
    return strncmp(name, own, strcspn(own, "-") + 1) == 0;
}

/* The name "" gives the folder of the claims. */
static const char *
get_path(char to[PATH_MAX], const char *copy, const char *name)
{
    return str_printf(to, PATH_MAX, "%s/" CLAIMS "/%s", copy, name) ? to : "";
}

bool
claim_exists(const char *copy, const char *name)
{
    char path[PATH_MAX];

    return fs_exists(get_path(path, copy, name));
}

static bool
names_folder(int fd)
{
    char path[PATH_MAX] = "";

    return pread(fd, path, sizeof path - 1, 0) > 1 && fs_is_dir(path);
}

struct claims
claims_read(const char *copy)
{
    char path[PATH_MAX], **names;
    struct claims all = {0};
    size_t n;

    if (fs_list(get_path(path, copy, ""), &names, &n, NULL) != 0)
        return all;
    all.exist = all.are_unused = n > 0;
    for (size_t i = 0; i < n; i++) {
        int fd = open(get_path(path, copy, names[i]), OPEN_CLAIM);
        enum fs_lock lock;

        if (fd < 0)
            continue;
        all.are_unused &= lseek(fd, 0, SEEK_END) == 0;
        all.are_rescued |= names_folder(fd);
        all.are_locked |=
            fs_lock(fd, path, &lock, NULL) == 0 && lock == FS_LOCKED_BY_OTHER;
        close(fd);
    }
    fs_names_free(names, n);
    return all;
}

int
claim_make(const char *copy, const struct send_owner *o, uint64_t host,
           struct err *err)
{
    char path[PATH_MAX], own[CLAIM_CAP], **names;
    size_t n;
    int fd;

    if (fs_mkdir(get_path(path, copy, ""), false, err) != 0 ||
        fs_list(path, &names, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++)
        if (!claim_is_of(names[i], o))
            (void)unlink(get_path(path, copy, names[i]));
    fs_names_free(names, n);
    fd = open(get_path(path, copy, claim_name(own, o, host)),
              OPEN_CLAIM | O_CREAT, 0600);
    return fd >= 0 && close(fd) == 0 ? 0 : err_errno(err, "%s", path);
}

void
claim_drop(const char *copy, const char *name)
{
    char path[PATH_MAX];

    (void)unlink(get_path(path, copy, name));
    (void)rmdir(get_path(path, copy, ""));
}
