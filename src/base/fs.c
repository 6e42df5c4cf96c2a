/* SPDX-License-Identifier: Apache-2.0 */
#include "base/fs.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Closes fd. */
static int
read_all(int fd, const char *path, struct buf *to, struct err *err)
{
    ssize_t n = -1;

    for (;;) {
        char part[16384];

        n = read(fd, part, sizeof part);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        buf_add(to, part, (size_t)n);
        if (to->bad)
            break;
    }
    if (n < 0)
        err_errno(err, "%s", path);
    close(fd);
    if (n < 0)
        return -1;
    if (to->bad && (size_t)n <= to->max - to->len)
        return err_nomem(err);
    if (to->bad)
        return err_set(err, ERR_SYS, "%s: larger than %zu bytes", path,
                       to->max);
    return 0;
}

int
fs_read(const char *path, struct buf *to, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    return fd < 0 ? err_errno(err, "%s", path) : read_all(fd, path, to, err);
}

int
fs_read_regular(const char *path, struct buf *to, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) != 0) {
        err_errno(err, "%s", path);
    } else if (!S_ISREG(st.st_mode)) {
        err_set(err, ERR_SYS, "%s: not a regular file", path);
    } else {
        return read_all(fd, path, to, err);
    }
    if (fd >= 0)
        close(fd);
    return -1;
}

int
fs_write_all(int fd, const void *data, size_t n, struct err *err)
{
    /* A ticker (os/ticker.h) sees only the calls that have returned. */
    const size_t most = (size_t)256 << 10;
    const char *p = data;

    while (n > 0) {
        ssize_t w = write(fd, p, n < most ? n : most);

        if (w < 0 && errno == EINTR)
            continue;
        if (w < 0)
            return err_errno(err, "write");
        p += w;
        n -= (size_t)w;
    }
    return 0;
}

static char *
parent_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    if (!slash)
        return mem_strdup(".");
    if (slash == path)
        return mem_strdup("/");
    return mem_printf("%.*s", (int)(slash - path), path);
}

int
fs_sync_dir(const char *path, struct err *err)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), r = 0;

    if (fd < 0)
        return err_errno(err, "%s", path);
    if (fsync(fd) != 0 && errno != EINVAL) /* EINVAL: not supported there */
        r = err_errno(err, "%s: fsync", path);
    close(fd);
    return r;
}

int
fs_write(const char *path, const void *data, size_t n, struct err *err)
{
    struct fs_part part = {data, n};

    return fs_write_parts(path, &part, 1, err);
}

/* A secret never goes into a file that somebody else has made. */
static int
open_temporary(const char *tmp, bool is_secret)
{
    if (!is_secret)
        return open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    (void)unlink(tmp);
    return open(tmp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

static int
write_part(int fd, struct fs_part part, _Atomic uint64_t *n_written,
           struct err *err)
{
    const size_t most = (size_t)16 << 20;

    for (size_t at = 0; at < part.n_bytes; at += most) {
        size_t n = part.n_bytes - at < most ? part.n_bytes - at : most;

        if (fs_write_all(fd, (const char *)part.data + at, n, err) != 0)
            return -1;
        if (n_written)
            *n_written += n;
    }
    return 0;
}

static int
replace(const char *path, const struct fs_part *part, size_t n, bool is_secret,
        _Atomic uint64_t *n_written, struct err *err)
{
    char *tmp = mem_printf("%s.tmp-%ld", path, (long)getpid());
    char *dir = parent_of(path);
    int fd = -1, r = -1;

    if (!tmp || !dir) {
        err_nomem(err);
        goto out;
    }
    fd = open_temporary(tmp, is_secret);
    if (fd < 0) {
        err_errno(err, "%s", tmp);
        goto out;
    }
    for (size_t i = 0; i < n; i++) {
        if (write_part(fd, part[i], n_written, err) != 0) {
            err_wrap(err, "%s", path);
            goto out;
        }
    }
    if (fsync(fd) != 0) {
        err_errno(err, "%s: fsync", path);
        goto out;
    }
    if (close(fd) != 0) { /* NFS and quotas report here */
        fd = -1;
        err_errno(err, "%s", path);
        goto out;
    }
    fd = -1;
    if (rename(tmp, path) != 0) {
        err_errno(err, "%s", path);
        goto out;
    }
    r = fs_sync_dir(dir, err);
out:
    if (fd >= 0)
        close(fd);
    if (r != 0 && tmp)
        unlink(tmp);
    mem_free(tmp);
    mem_free(dir);
    return r;
}

int
fs_write_parts(const char *path, const struct fs_part *part, size_t n,
               struct err *err)
{
    return replace(path, part, n, false, NULL, err);
}

int
fs_write_counted(const char *path, const struct fs_part *part, size_t n,
                 _Atomic uint64_t *n_written, struct err *err)
{
    return replace(path, part, n, false, n_written, err);
}

int
fs_write_secret(const char *path, const void *data, size_t n, struct err *err)
{
    return replace(path, &(struct fs_part){data, n}, 1, true, NULL, err);
}

int
fs_lock(int fd, const char *path, enum fs_lock *result, struct err *err)
{
    *result = FS_LOCKED;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno == EWOULDBLOCK)
        *result = FS_LOCKED_BY_OTHER;
    else if (errno == ENOSYS || errno == ENOLCK || errno == EOPNOTSUPP)
        *result = FS_HAS_NO_LOCKS;
    else
        return err_errno(err, "lock %s", path);
    return 0;
}

/* Another process may remove the folder right after mkdir has found it.  The
 * tries are limited, because a link to nothing looks the same. */
static bool
make_folder(const char *path)
{
    for (int tries = 0; tries < 3; tries++) {
        if (mkdir(path, 0777) == 0)
            return true;
        if (errno != EEXIST)
            return false;
        if (fs_is_dir(path))
            return true;
    }
    return false;
}

int
fs_mkdir(const char *path, bool parents, struct err *err)
{
    char part[PATH_MAX];
    size_t n = strlen(path);

    if (n >= sizeof part)
        return err_set(err, ERR_SYS, "%.200s...: path too long", path);
    memcpy(part, path, n + 1);
    for (size_t i = 1; parents && i < n; i++) {
        if (part[i] != '/')
            continue;
        part[i] = '\0';
        if (mkdir(part, 0777) != 0 && errno != EEXIST)
            return err_errno(err, "%s", part);
        part[i] = '/';
    }
    return make_folder(path) ? 0 : err_errno(err, "%s", path);
}

/* A file that another process has removed meanwhile is no error. */
static int
remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
    (void)st;
    (void)flag;
    (void)ftw;
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

/* When another process removes a folder at the same time, nftw fails: walk
 * again over what is left. */
int
fs_remove(const char *path, struct err *err)
{
    struct stat st;

    while (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0)
        if (errno != ENOENT)
            return err_errno(err, "%s", path);
        else if (lstat(path, &st) != 0)
            return 0;
    return 0;
}

bool
fs_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

bool
fs_has(const char *dir, const char *name)
{
    char *path = fs_join(dir, name);
    bool has = path && fs_exists(path);

    mem_free(path);
    return has;
}

bool
fs_is_below(const char *folder, const char *path)
{
    size_t n = strlen(folder);

    if (n > 1 && folder[n - 1] == '/')
        n--;
    return strncmp(folder, path, n) == 0 && (path[n] == '/' || !path[n]);
}

bool
fs_is_dir(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

int64_t
fs_get_birth_ns(const char *dir, const char *name)
{
    char *path = fs_join(dir, name);
    struct statx st;
    bool is_known = path && statx(AT_FDCWD, path, 0, STATX_BTIME, &st) == 0 &&
                    (st.stx_mask & STATX_BTIME);

    mem_free(path);
    return is_known ? st.stx_btime.tv_sec * NS_PER_S + st.stx_btime.tv_nsec : 0;
}

int
fs_size(const char *path, uint64_t *n_bytes, struct err *err)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return err_errno(err, "%s", path);
    *n_bytes = (uint64_t)st.st_size;
    return 0;
}

int
fs_space(const char *path, uint64_t *n_bytes, struct err *err)
{
    struct statvfs st;

    if (statvfs(path, &st) != 0)
        return err_errno(err, "%s", path);
    *n_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    return 0;
}

char *
fs_home(const char *path)
{
    const char *home = getenv("HOME");
    struct passwd entry, *user = NULL;
    char text[4096];

    if (path[0] != '~' || (path[1] != '/' && path[1] != '\0'))
        return mem_strdup(path);
    if (!home || !*home) { /* as in a cron job */
        (void)getpwuid_r(getuid(), &entry, text, sizeof text, &user);
        home = user ? user->pw_dir : "~";
    }
    return mem_printf("%s%s", home, path + 1);
}

char *
fs_join(const char *dir, const char *name)
{
    if (!strncmp(name, "~/", 2))
        return fs_home(name);
    if (*name == '/' || *dir == '\0')
        return mem_strdup(name);
    return mem_printf("%s%s%s", dir, dir[strlen(dir) - 1] == '/' ? "" : "/",
                      name);
}

char *
fs_exe_dir(void)
{
    char path[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", path, sizeof path - 1);

    if (n <= 0)
        return NULL;
    path[n] = '\0';
    return parent_of(path);
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int
fs_list(const char *path, char ***names, size_t *n, struct err *err)
{
    DIR *d = opendir(path);
    struct dirent *e;

    *names = NULL;
    *n = 0;
    if (!d)
        return err_errno(err, "%s", path);
    while ((e = readdir(d)) != NULL) {
        char **more;

        if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
            continue;
        more = mem_resize(*names, *n, *n + 1, sizeof **names);
        if (!more)
            goto nomem;
        *names = more;
        more[*n] = mem_strdup(e->d_name);
        if (!more[*n])
            goto nomem;
        ++*n;
    }
    closedir(d);
    if (*n > 0)
        qsort(*names, *n, sizeof **names, by_name);
    return 0;
nomem:
    closedir(d);
    fs_names_free(*names, *n);
    *names = NULL;
    *n = 0;
    return err_nomem(err);
}

void
fs_names_free(char **names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        mem_free(names[i]);
    mem_free(names);
}
