/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/scratch.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/rng.h"
#include "base/str.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VARIABLE "EBSP_SCRATCH"

/* Checkpoints may go there, and /tmp is often in memory. */
static const char *
find_parent(void)
{
    const char *chosen = getenv("TMPDIR");

    if (chosen && *chosen == '/' && access(chosen, W_OK) == 0)
        return chosen;
    return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
}

int
scratch_choose(struct err *err)
{
    char path[PATH_MAX + 64];
    unsigned long long name;

    if (rng_secret(&name, sizeof name) != 0)
        return err_errno(err, "random numbers for a temporary folder");
    str_printf(path, sizeof path, "%s/ebsp-scratch-%016llx", find_parent(),
               name);
    return setenv(VARIABLE, path, true) == 0 ? 0 : err_nomem(err);
}

static void
remove_link(const char *entry)
{
    const char *path = strchr(entry, '/');
    unsigned long long mtime_ns;
    struct stat st;
    char head[64];

    if (!path || lstat(path, &st) != 0 || !S_ISLNK(st.st_mode))
        return;
    mtime_ns = (unsigned long long)st.st_mtim.tv_sec * NS_PER_S +
               (unsigned long long)st.st_mtim.tv_nsec;
    str_printf(head, sizeof head, "%llu %llu ", (unsigned long long)st.st_ino,
               mtime_ns);
    if (strncmp(entry, head, strlen(head)) == 0)
        (void)unlink(path);
}

void
scratch_clear(void)
{
    const char *folder = getenv(VARIABLE);
    struct buf list = BUF_INIT(1 << 24);
    char path[PATH_MAX + 128];
    struct stat st;

    if (!folder || lstat(folder, &st) != 0 || !S_ISDIR(st.st_mode) ||
        st.st_uid != geteuid())
        return;
    str_printf(path, sizeof path, "%s/links", folder);
    if (fs_read_regular(path, &list, &(struct err)ERR_INIT) == 0)
        for (size_t i = 0; i < list.len; i += strlen(list.data + i) + 1)
            remove_link(list.data + i);
    buf_release(&list);
    (void)fs_remove(folder, &(struct err)ERR_INIT);
}
