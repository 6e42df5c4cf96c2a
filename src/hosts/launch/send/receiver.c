/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a folder of this host equal to a manifest.  It follows no symbolic link
 * below the folder, and replaces or removes only files that are as it has
 * written them. */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Holds the manifest during a transfer, which may break off. */
#define NEXT_RECORD SEND_RECORD "-next"

struct receiver {
    int in, out;
    int root; /* the folder */
    struct send_manifest m;
    struct buf wanted; /* an enum send_answer for each of its files */
    /* Those of the last complete transfer, and of a later one that broke off.
     */
    struct send_manifest earlier[2];
};

/* ---- what is there ------------------------------------------------------- */

/* Also removes the folders that become empty. */
static void
remove_unless_changed(int root, const struct send_file *f)
{
    struct send_place p = send_place_open(root, f->name, false);
    bool is_removed = send_place_has(p, f) && unlinkat(p.dir, p.base, 0) == 0;
    char name[PATH_MAX], *slash;

    send_place_close(p);
    (void)str_printf(name, sizeof name, "%s", f->name);
    while (is_removed && (slash = strrchr(name, '/'))) {
        *slash = '\0';
        p = send_place_open(root, name, false);
        is_removed = p.dir >= 0 && unlinkat(p.dir, p.base, AT_REMOVEDIR) == 0;
        send_place_close(p);
    }
}

static void
remove_stale(const struct receiver *r, const struct send_manifest *old)
{
    for (size_t i = 0; i < old->n; i++)
        if (!send_manifest_find(&r->m, old->v[i].name))
            remove_unless_changed(r->root, &old->v[i]);
}

/* Some file systems have no modes. */
static void
set_mode(struct send_place p, const struct send_file *f)
{
    struct stat st;

    if (!f->target && fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        (st.st_mode & 07777) != f->mode)
        (void)!fchmodat(p.dir, p.base, f->mode, 0);
}

static enum send_answer
judge(const struct receiver *r, struct send_place p, const struct send_file *f)
{
    struct stat st;

    if (p.dir < 0 || fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return SEND_WANTED;
    if (send_place_has(p, f)) {
        set_mode(p, f);
        return SEND_EQUAL;
    }
    for (size_t i = 0; i < ARRAY_LEN(r->earlier); i++)
        if (send_place_has(p, send_manifest_find(&r->earlier[i], f->name)))
            return SEND_WANTED;
    return SEND_KEPT;
}

/* ---- writing ------------------------------------------------------------- */

/* Without `bytes` the content comes from the sender.  It may have changed since
 * it was listed, so *f is corrected. */
static int
create(const struct receiver *r, struct send_place p, struct send_file *f,
       const struct buf *bytes, struct err *err)
{
    int fd, x;

    if (f->target)
        return symlinkat(f->target, p.dir, p.base) == 0
                   ? 0
                   : err_errno(err, "link");
    fd = openat(p.dir, p.base, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_errno(err, "open");
    x = bytes ? fs_write_all(fd, bytes->data, bytes->len, err)
              : send_receive_content(r->in, fd, f, err);
    (void)fchmod(fd, f->mode);
    return close(fd) == 0 ? x : err_errno(err, "write");
}

/* Replaces the file in one step: another run may be reading it. */
static int
put(const struct receiver *r, struct send_file *f, const struct buf *bytes,
    struct err *err)
{
    struct send_place p = send_place_open(r->root, f->name, true);
    char part[64];
    int x = 0;

    if (p.dir < 0 && (errno == ENOTDIR || errno == ELOOP))
        return err_set(err, ERR_CONFIG,
                       "%s: this host has a file or a link in the place of its "
                       "folder",
                       f->name);
    if (p.dir < 0)
        return err_errno(err, "%s", f->name);
    (void)str_printf(part, sizeof part, SEND_RECORD "-%" PRId64,
                     clock_real_ns());
    if (create(r, (struct send_place){p.dir, part}, f, bytes, err) != 0)
        x = err_wrap(err, "%s", f->name);
    else if (renameat(p.dir, part, p.dir, p.base) != 0)
        x = err_errno(err, "%s", f->name);
    if (x != 0)
        (void)unlinkat(p.dir, part, 0);
    send_place_close(p);
    return x;
}

static int
put_record(const struct receiver *r, char *name, struct err *err)
{
    struct buf bytes = BUF_INIT(SEND_MAX_MANIFEST);
    int x;

    send_manifest_encode(&r->m, &bytes);
    x = buf_ok(&bytes, err);
    if (x == 0)
        x = put(r, &(struct send_file){.name = name, .mode = 0600}, &bytes,
                err);
    buf_release(&bytes);
    return x;
}

static int
check_room(const struct receiver *r, struct err *err)
{
    double need = 0, room = (double)send_get_room(r->root);
    char needed[32], left[32];

    for (size_t i = 0; i < r->m.n; i++)
        if (r->wanted.data[i] == SEND_WANTED)
            need += (double)r->m.v[i].size;
    if (need <= room)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s are to come, but the disk has room for %s: see dir= in "
                   "ebsp-hosts(5)",
                   str_bytes(needed, need), str_bytes(left, room));
}

static int
receive_files(struct receiver *r, struct err *err)
{
    for (size_t i = 0; i < r->m.n; i++)
        if (r->wanted.data[i] == SEND_WANTED &&
            put(r, &r->m.v[i], NULL, err) != 0)
            return -1;
    return 0;
}

/* ---- the folder ---------------------------------------------------------- */

static bool
is_original(const struct receiver *r)
{
    struct stat st;

    return fstat(r->root, &st) == 0 && st.st_ino == r->m.inode &&
           st.st_ctim.tv_sec * NS_PER_S + st.st_ctim.tv_nsec == r->m.changed_ns;
}

static int
transfer(struct receiver *r, struct err *err)
{
    char record[] = SEND_RECORD, next[] = NEXT_RECORD;

    send_read_record(r->root, record, &r->earlier[0]);
    send_read_record(r->root, next, &r->earlier[1]);
    for (size_t i = 0; i < ARRAY_LEN(r->earlier); i++)
        remove_stale(r, &r->earlier[i]);
    for (size_t i = 0; i < r->m.n; i++) {
        struct send_place p = send_place_open(r->root, r->m.v[i].name, false);

        r->wanted.data[i] = (char)judge(r, p, &r->m.v[i]);
        send_place_close(p);
    }
    if (check_room(r, err) != 0 || put_record(r, next, err) != 0 ||
        send_write_block(r->out, r->wanted.data, r->m.n, err) != 0 ||
        receive_files(r, err) != 0 || put_record(r, record, err) != 0)
        return -1;
    (void)unlinkat(r->root, next, 0);
    return 0;
}

/* Hosts that share a file system take turns, where it has locks. */
static int
update(struct receiver *r, const char *dir, struct err *err)
{
    bool is_new = !fs_exists(dir);

    if (fs_mkdir(dir, true, err) != 0)
        return -1;
    r->root = open(dir, SEND_OPEN_FOLDER);
    if (r->root < 0)
        return err_errno(err, "open");
    if (is_new)
        (void)fchmod(r->root, 0700);
    (void)flock(r->root, LOCK_EX);
    if (!buf_grow(&r->wanted, r->m.n))
        return err_nomem(err);
    if (!is_original(r))
        return transfer(r, err);
    memset(r->wanted.data, SEND_EQUAL, r->m.n);
    return send_write_block(r->out, r->wanted.data, r->m.n, err);
}

int
send_run_receiver(int in, int out, struct err *err)
{
    struct receiver r = {
        .in = in, .out = out, .root = -1, .wanted = BUF_INIT(SEND_MAX_FILES)};
    struct buf there = BUF_INIT(PATH_MAX),
               manifest = BUF_INIT(SEND_MAX_MANIFEST);
    char *dir = NULL;
    int x = -1;

    if (send_read_block(in, &there, err) == 0 &&
        send_read_block(in, &manifest, err) == 0 &&
        send_manifest_decode(&r.m, manifest.data, manifest.len, err) == 0) {
        dir = fs_home(there.data);
        x = dir ? update(&r, dir, err) : err_nomem(err);
    }
    if (r.root >= 0)
        close(r.root);
    send_manifest_release(&r.m);
    for (size_t i = 0; i < ARRAY_LEN(r.earlier); i++)
        send_manifest_release(&r.earlier[i]);
    buf_release(&manifest);
    buf_release(&r.wanted);
    buf_release(&there);
    mem_free(dir);
    return x;
}
