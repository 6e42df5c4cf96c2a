/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a folder of this host equal to a manifest.  It follows no symbolic link
 * below the folder, and removes only files that it has written itself. */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/send/manifest.h"
#include "net/wire/frame.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

struct receiver {
    int in, out;
    int root; /* the folder */
    struct send_manifest m;
    struct buf manifest; /* the bytes of `m` */
    struct buf wanted;   /* a byte for each of its files */
};

/* A name below the folder. */
struct place {
    int dir; /* the folder that holds it; -1 with errno: there is none */
    const char *base;
};

static struct place
open_place(int root, const char *name, bool makes_folders)
{
    struct place p = {.dir = openat(root, ".", FOLDER), .base = name};
    char part[NAME_MAX + 1];
    const char *slash;

    while (p.dir >= 0 && (slash = strchr(p.base, '/'))) {
        int parent = p.dir;

        (void)str_printf(part, sizeof part, "%.*s", (int)(slash - p.base),
                         p.base);
        p.dir =
            makes_folders && mkdirat(parent, part, 0777) != 0 && errno != EEXIST
                ? -1
                : openat(parent, part, FOLDER | O_NOFOLLOW);
        p.base = slash + 1;
        close(parent);
    }
    return p;
}

static void
close_place(struct place p)
{
    if (p.dir >= 0)
        close(p.dir);
}

/* ---- what is there ------------------------------------------------------- */

/* Reads a regular file of at most to->max bytes, and sets its mode. */
static bool
read_file(struct place p, uint32_t mode, struct buf *to)
{
    int fd =
        openat(p.dir, p.base, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat st;
    bool is_read = false;

    if (fd < 0)
        return false;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
        buf_grow(to, (size_t)st.st_size))
        is_read = read(fd, to->data, to->len) == st.st_size;
    if (is_read && (st.st_mode & 07777) != mode)
        (void)fchmod(fd, mode); /* some file systems have no modes */
    close(fd);
    return is_read;
}

static bool
is_equal(struct place p, const struct send_file *f)
{
    struct buf bytes = BUF_INIT((size_t)f->size);
    char target[PATH_MAX] = "";
    bool is;

    if (p.dir < 0)
        return false;
    if (f->target)
        return readlinkat(p.dir, p.base, target, sizeof target - 1) > 0 &&
               strcmp(target, f->target) == 0;
    is = read_file(p, f->mode, &bytes) && bytes.len == f->size &&
         wire_hash(bytes.data, bytes.len) == f->hash;
    buf_release(&bytes);
    return is;
}

/* Also removes the folders that become empty. */
static void
remove_unless_changed(int root, const struct send_file *f)
{
    struct place p = open_place(root, f->name, false);
    bool is_removed = is_equal(p, f) && unlinkat(p.dir, p.base, 0) == 0;
    char name[PATH_MAX], *slash;

    close_place(p);
    (void)str_printf(name, sizeof name, "%s", f->name);
    while (is_removed && (slash = strrchr(name, '/'))) {
        *slash = '\0';
        p = open_place(root, name, false);
        is_removed = p.dir >= 0 && unlinkat(p.dir, p.base, AT_REMOVEDIR) == 0;
        close_place(p);
    }
}

/* Without a valid record nothing is known to be ours. */
static void
remove_stale(const struct receiver *r)
{
    struct buf bytes = BUF_INIT(SEND_MAX_MANIFEST);
    struct send_manifest old = {0};

    if (read_file((struct place){r->root, SEND_RECORD}, 0600, &bytes) &&
        send_manifest_decode(&old, bytes.data, bytes.len, NULL) == 0)
        for (size_t i = 0; i < old.n; i++)
            if (!send_manifest_find(&r->m, old.v[i].name))
                remove_unless_changed(r->root, &old.v[i]);
    send_manifest_release(&old);
    buf_release(&bytes);
}

/* ---- writing ------------------------------------------------------------- */

static bool
create(struct place p, const struct send_file *f, const struct buf *bytes)
{
    bool is_written;
    int fd;

    if (f->target)
        return symlinkat(f->target, p.dir, p.base) == 0;
    fd = openat(p.dir, p.base, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    is_written = fs_write_all(fd, bytes->data, bytes->len, NULL) == 0;
    (void)fchmod(fd, f->mode);
    return close(fd) == 0 && is_written;
}

/* Replaces the file in one step: another run may be reading it. */
static int
put(int root, const struct send_file *f, const struct buf *bytes,
    struct err *err)
{
    struct place p = open_place(root, f->name, true);
    char part[64];
    int r = 0;

    if (p.dir < 0 && (errno == ENOTDIR || errno == ELOOP))
        return err_set(err, ERR_CONFIG,
                       "%s: this host has a file or a link in the place of its "
                       "folder",
                       f->name);
    if (p.dir < 0)
        return err_errno(err, "%s", f->name);
    (void)str_printf(part, sizeof part, SEND_RECORD "-%" PRId64,
                     clock_real_ns());
    if (!create((struct place){p.dir, part}, f, bytes) ||
        renameat(p.dir, part, p.dir, p.base) != 0) {
        r = err_errno(err, "%s", f->name);
        (void)unlinkat(p.dir, part, 0);
    }
    close_place(p);
    return r;
}

static int
receive_files(const struct receiver *r, struct err *err)
{
    size_t room = SEND_MAX_BYTES;
    int x = 0;

    for (size_t i = 0; x == 0 && i < r->m.n; i++) {
        const struct send_file *f = &r->m.v[i];
        struct buf bytes = BUF_INIT(room);

        if (!r->wanted.data[i])
            continue;
        if (!f->target)
            x = send_read_block(r->in, &bytes, err);
        if (x == 0)
            x = put(r->root, f, &bytes, err);
        room -= bytes.len;
        buf_release(&bytes);
    }
    return x;
}

/* ---- the folder ---------------------------------------------------------- */

static bool
is_original(const struct receiver *r)
{
    struct stat st;

    return fstat(r->root, &st) == 0 && st.st_ino == r->m.inode &&
           st.st_ctim.tv_sec * NS_PER_S + st.st_ctim.tv_nsec == r->m.changed_ns;
}

/* Brings the record up to date, and finds the files that differ. */
static int
compare(struct receiver *r, struct err *err)
{
    char name[] = SEND_RECORD;
    const struct send_file record = {.name = name, .mode = 0600};

    remove_stale(r);
    for (size_t i = 0; i < r->m.n; i++) {
        struct place p = open_place(r->root, r->m.v[i].name, false);

        r->wanted.data[i] = (char)!is_equal(p, &r->m.v[i]);
        close_place(p);
    }
    return put(r->root, &record, &r->manifest, err);
}

/* Hosts that share a file system take turns, where it has locks. */
static int
update(struct receiver *r, const char *dir, struct err *err)
{
    bool is_new = !fs_exists(dir);

    if (fs_mkdir(dir, true, err) != 0)
        return -1;
    r->root = open(dir, FOLDER);
    if (r->root < 0)
        return err_errno(err, "open");
    if (is_new)
        (void)fchmod(r->root, 0700);
    (void)flock(r->root, LOCK_EX);
    if (!buf_grow(&r->wanted, r->m.n))
        return err_nomem(err);
    memset(r->wanted.data, 0, r->m.n);
    if ((!is_original(r) && compare(r, err) != 0) ||
        send_write_block(r->out, r->wanted.data, r->m.n, err) != 0)
        return -1;
    return receive_files(r, err);
}

int
send_run_receiver(int in, int out, struct err *err)
{
    struct receiver r = {.in = in,
                         .out = out,
                         .root = -1,
                         .manifest = BUF_INIT(SEND_MAX_MANIFEST),
                         .wanted = BUF_INIT(SEND_MAX_FILES)};
    struct buf there = BUF_INIT(PATH_MAX);
    char *dir = NULL;
    int x = -1;

    if (send_read_block(in, &there, err) == 0 &&
        send_read_block(in, &r.manifest, err) == 0 &&
        send_manifest_decode(&r.m, r.manifest.data, r.manifest.len, err) == 0) {
        dir = fs_home(there.data);
        x = dir ? update(&r, dir, err) : err_nomem(err);
    }
    if (r.root >= 0)
        close(r.root);
    send_manifest_release(&r.m);
    buf_release(&r.manifest);
    buf_release(&r.wanted);
    buf_release(&there);
    mem_free(dir);
    return x;
}
