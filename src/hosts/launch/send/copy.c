/* SPDX-License-Identifier: Apache-2.0 */
/* One copy of a folder, and its files. */
#include "hosts/launch/send/copy.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/launch/send/place.h"
#include "hosts/launch/send/send.h"

#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BYTECODE "__pycache__"
#define PART     SEND_RECORD "-part" /* a file's name until it is whole */

int
copy_open(struct copy *c, const char *path, struct err *err)
{
    *c = (struct copy){.path = fs_home(path), .root = -1};
    if (!c->path)
        return err_nomem(err);
    c->root = open(c->path, SEND_OPEN_FOLDER);
    if (c->root < 0)
        return err_errno(err, "%s", c->path);
    /* A fetch that ends writes the record first, and then drops its claim. */
    c->claims = claims_read(c->path);
    record_read(&c->record, c->path, SEND_RECORD);
    record_read(&c->next, c->path, COPY_NEXT_RECORD);
    return 0;
}

void
copy_release(struct copy *c)
{
    if (c->root >= 0)
        close(c->root);
    record_release(&c->record);
    record_release(&c->next);
    mem_free(c->path);
}

/* ---- the survey ---------------------------------------------------------- */

/* The time of the inode also shows a file that was moved or unpacked. */
static uint64_t
get_stamp(const struct stat *st)
{
    if (S_ISDIR(st->st_mode))
        return 0;
    return rng_hash((uint64_t)st->st_size, (uint64_t)send_get_ns(st->st_mtim),
                    (uint64_t)send_get_ns(st->st_ctim));
}

static bool
is_private(const FTSENT *e)
{
    return e->fts_info == FTS_D &&
           (!strcmp(e->fts_name, ".git") ||
            send_is_private_folder(e->fts_path, e->fts_pathlen));
}

/* A folder that cannot be entered stands for its files. */
static bool
is_listed(const FTSENT *e)
{
    if (e->fts_info == FTS_D)
        return is_private(e) || access(e->fts_path, R_OK | X_OK) != 0;
    return e->fts_info == FTS_F || e->fts_info == FTS_SL;
}

static struct record_file
describe(const struct copy *c, const char *name, const FTSENT *e,
         enum record_origin origin)
{
    const struct record_file *old = record_find(&c->record, name);
    const struct stat *st = e->fts_statp;
    struct record_file f = {.key = record_get_key(name),
                            .stamp = get_stamp(st),
                            .origin = origin,
                            .name = mem_strdup(name),
                            .size = (uint64_t)st->st_size,
                            .modified_ns = send_get_ns(st->st_mtim),
                            .changed_ns = send_get_ns(st->st_ctim),
                            .mode = st->st_mode,
                            .is_private = is_private(e)};

    f.has_changed = !old || old->stamp != f.stamp;
    if (old && (!f.has_changed || old->origin == RECORD_UNFETCHED))
        f.origin = old->origin;
    else if (f.is_private && origin == RECORD_UNFETCHED)
        f.origin = RECORD_IGNORED;
    return f;
}

/* The array doubles whenever its length is a power of two. */
static int
append(struct record *to, struct record_file f, struct err *err)
{
    struct record_file *v = to->v;

    if ((to->n & (to->n - 1)) == 0)
        v = mem_resize(v, to->n, to->n ? 2 * to->n : 1, sizeof f);
    if (!v) {
        mem_free(f.name);
        return err_nomem(err);
    }
    to->v = v;
    v[to->n++] = f;
    return f.name ? 0 : err_nomem(err);
}

int
copy_survey(struct copy *c, enum record_origin origin, struct err *err)
{
    char top[PATH_MAX], *tops[] = {top, NULL};
    struct record now = {0};
    FTS *walk = str_printf(top, sizeof top, "%s/.", c->path)
                    ? fts_open(tops, FTS_PHYSICAL | FTS_NOCHDIR, NULL)
                    : NULL;
    int r = 0;

    if (!walk)
        return err_errno(err, "list %s", c->path);
    for (FTSENT *e; r == 0 && (e = fts_read(walk));) {
        const char *name;

        if (e->fts_level == 0)
            continue;
        name = e->fts_path + strlen(top) + 1;
        if (send_is_name(name) && strcmp(e->fts_name, BYTECODE) != 0) {
            if (!is_listed(e))
                continue;
            r = append(&now, describe(c, name, e, origin), err);
        }
        (void)fts_set(walk, e, FTS_SKIP);
    }
    (void)fts_close(walk);
    record_release_files(&c->record);
    c->record.v = now.v;
    c->record.n = now.n;
    record_sort(&c->record);
    return r;
}

enum record_origin
copy_explain_changes(const struct copy *c)
{
    return c->record.owner.pid && !c->record.is_fetched && !c->claims.are_unused
               ? RECORD_UNFETCHED
               : RECORD_FOUND;
}

void
copy_find_sent(struct copy *c)
{
    for (size_t i = 0; i < c->record.n; i++) {
        struct record_file *f = &c->record.v[i];
        const struct send_file *next, *sent = NULL;
        struct send_place p;

        if (!f->has_changed)
            continue;
        next = send_manifest_find(&c->next.sent, f->name);
        if (f->origin == RECORD_UNFETCHED)
            sent = send_manifest_find(&c->record.sent, f->name);
        if (!next && !sent)
            continue;
        p = send_place_open(c->root, f->name, false);
        if (send_place_has(p, next) || send_place_has(p, sent))
            f->origin = RECORD_SPARE;
        send_place_close(p);
    }
}

bool
copy_has(const struct copy *c, enum record_origin origin)
{
    for (size_t i = 0; i < c->record.n; i++)
        if (c->record.v[i].origin == origin)
            return true;
    return false;
}

/* ---- files --------------------------------------------------------------- */

void
copy_remove(const struct copy *c, const char *name)
{
    char path[PATH_MAX];
    int flags = 0;

    (void)str_printf(path, sizeof path, "%s", name);
    for (;; flags = AT_REMOVEDIR) {
        struct send_place p = send_place_open(c->root, path, false);
        bool is_removed = p.dir >= 0 && unlinkat(p.dir, p.base, flags) == 0;
        char *slash = strrchr(path, '/');

        send_place_close(p);
        if (!is_removed || !slash)
            return;
        *slash = '\0';
    }
}

static bool
is_unchanged(struct send_place p, const struct record_file *f)
{
    struct stat st;

    return fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           get_stamp(&st) == f->stamp;
}

static bool
write_link(const struct copy *c, const struct record_file *f,
           struct send_place from, int dir)
{
    char target[PATH_MAX] = "";

    if (f->is_private
            ? !str_printf(target, sizeof target, "%s/%s", c->path, f->name)
            : readlinkat(from.dir, from.base, target, sizeof target - 1) <= 0)
        return false;
    return symlinkat(target, dir, PART) == 0;
}

static bool
write_file(const struct record_file *f, struct send_place from, int dir,
           const struct send_file *expected)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                     send_get_timespec(f->modified_ns)};
    int fd = openat(dir, PART, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    struct send_file got;
    bool is_good;

    if (fd < 0)
        return false;
    is_good = send_copy_content(from.dir, from.base, fd, &got) == 0 &&
              (!expected || got.hash == expected->hash);
    (void)fchmod(fd, expected ? expected->mode : f->mode & 0777);
    if (!expected) /* a file that is sent is new, as make and Python need it */
        (void)futimens(fd, times);
    return close(fd) == 0 && is_good;
}

bool
copy_duplicate(const struct copy *c, const struct record_file *f, int to,
               const struct send_file *expected)
{
    struct send_place from = send_place_open(c->root, f->name, false);
    struct send_place p = send_place_open(to, f->name, true);
    bool is_done;

    (void)unlinkat(p.dir, PART, 0);
    is_done = is_unchanged(from, f) &&
              (S_ISREG(f->mode) ? write_file(f, from, p.dir, expected)
                                : write_link(c, f, from, p.dir)) &&
              is_unchanged(from, f) &&
              renameat(p.dir, PART, p.dir, p.base) == 0;
    if (!is_done)
        (void)unlinkat(p.dir, PART, 0);
    send_place_close(from);
    send_place_close(p);
    return is_done;
}
