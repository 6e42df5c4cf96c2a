/* SPDX-License-Identifier: Apache-2.0 */
/* While the set NAME is fetched, its folder .NAME.part has
 *
 *   lock        locked by the process that fetches
 *   FILE.part   what has come of a file (and FILE.part.from, fetch/http.c)
 *   set/        what is whole; at the end it becomes the folder NAME
 */
#include "data/fetch/fetch.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "data/fetch/download.h"
#include "data/fetch/sha256.h"
#include "data/fetch/sums.h"
#include "data/fetch/unpack.h"
#include "data/fetch/url_name.h"
#include "data/sets/sets.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WAIT_US 100000 /* between two looks at a lock */

struct place {
    const struct data_set *set;
    const struct fetch_options *o;
    fetch_fill *fill; /* takes the place of the files of the set; or NULL */
    void *ctx;
    char *path;        /* the folder of the set */
    char *part, *done; /* .NAME.part and "set" in it */
    int lock;
    bool was_there; /* that folder, before the download */
};

/* ---- one process at a time ----------------------------------------------- */

/* Is the lock still that of the folder?  A process that has finished removes
 * both. */
static bool
is_lock_of(int fd, const char *path)
{
    struct stat a, b;

    return fstat(fd, &a) == 0 && stat(path, &b) == 0 && a.st_ino == b.st_ino &&
           a.st_dev == b.st_dev;
}

/* A file system without locks: each process writes to a folder of its own. */
static int
take_own_part(struct place *p, const char *lock, struct err *err)
{
    char *own;
    uint32_t unique;

    if (rng_secret(&unique, sizeof unique) != 0)
        return err_errno(err, "random numbers");
    own = mem_printf("%s-%08" PRIx32, p->part, unique);
    if (!own)
        return err_nomem(err);
    (void)unlink(lock);
    (void)rmdir(p->part);
    mem_free(p->part);
    p->part = own;
    return fs_mkdir(own, false, err);
}

static int
wait_for_lock(struct place *p, const char *path, enum fs_lock *result,
              struct err *err)
{
    bool said = false;

    for (;;) {
        if (fs_lock(p->lock, path, result, err) != 0)
            return -1;
        if (*result != FS_LOCKED_BY_OTHER)
            return 0;
        if (!said)
            p->o->say("another process fetches it; waiting for that one");
        said = true;
        usleep(WAIT_US);
    }
}

static int
take_part(struct place *p, struct err *err)
{
    enum fs_lock result = FS_LOCKED;
    char *path = fs_join(p->part, "lock");
    int r = path ? 0 : err_nomem(err);

    while (r == 0) {
        r = fs_mkdir(p->part, true, err);
        if (r != 0)
            break;
        p->lock = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0666);
        if (p->lock < 0 && errno == ENOENT)
            continue; /* the other process has just finished */
        if (p->lock < 0)
            r = err_errno(err, "%s", path);
        else
            r = wait_for_lock(p, path, &result, err);
        if (r == 0 && result == FS_HAS_NO_LOCKS)
            r = take_own_part(p, path, err);
        if (r != 0 || result == FS_HAS_NO_LOCKS || is_lock_of(p->lock, path))
            break;
        close(p->lock);
        p->lock = -1;
    }
    mem_free(path);
    return r;
}

/* ---- one file ------------------------------------------------------------ */

/* Fills url and returns their number. */
static size_t
list_addresses(const struct place *p, const struct set_file *f,
               char *url[SET_MAX_FILES], struct err *err)
{
    const char *mirror = p->o->mirror;
    size_t n = 0;

    if (f->url)
        url[n++] = mem_strdup(f->url);
    else if (mirror)
        url[n++] = mem_printf("%s%s%s/%s", mirror,
                              mirror[strlen(mirror) - 1] == '/' ? "" : "/",
                              p->set->name, f->name);
    else
        for (; n < SET_MAX_FILES && p->set->address[n]; n++)
            url[n] = mem_printf("%s%s", p->set->address[n], f->name);
    for (size_t i = 0; i < n; i++)
        if (!url[i])
            err_nomem(err);
    return n;
}

/* Downloads to `path`, unless it is there. */
static int
get_file(const struct place *p, const struct set_file *f, const char *path,
         struct err *err)
{
    char *url[SET_MAX_FILES] = {NULL};
    char *part = mem_printf("%s/%s.part", p->part, f->name);
    char sum[SHA256_CHARS];
    size_t n = list_addresses(p, f, url, err);
    struct download d = {.name = f->name,
                         .url = (const char *const *)url,
                         .n_urls = n,
                         .path = path,
                         .part = part,
                         .n_bytes = f->n_bytes,
                         .sha256 = f->sha256,
                         .max_bytes = p->o->max_bytes,
                         .timeout_s = p->o->timeout_s,
                         .max_wait_s = p->o->timeout_s,
                         .warn = p->o->say};
    int r = 0;

    if (!part || err->code)
        r = err_nomem(err);
    else if (!fs_exists(path) || !f->sha256 ||
             sha256_file(path, sum, NULL) != 0 || !sha256_equal(sum, f->sha256))
        r = download(&d, err);
    for (size_t i = 0; i < n; i++)
        mem_free(url[i]);
    mem_free(part);
    return r;
}

static int
get_archive(const struct place *p, struct err *err)
{
    const struct set_file *f = &p->set->file[0];
    char *archive = fs_join(p->part, f->name);
    int r = archive ? 0 : err_nomem(err);

    if (r == 0 && get_file(p, f, archive, err) == 0 &&
        fs_remove(p->done, err) == 0)
        r = unpack(f->name, archive, p->done, p->set->place, p->o->max_bytes,
                   err);
    else
        r = -1;
    if (r == 0)
        (void)syncfs(p->lock); /* the set is whole after a crash, too */
    if (r != 0)
        (void)fs_remove(p->done, NULL);
    if (r != 0 && err->code == ERR_CONFIG) /* will not be better next time */
        (void)fs_remove(archive, NULL);
    mem_free(archive);
    return r;
}

static int
get_files(const struct place *p, struct err *err)
{
    int r = fs_mkdir(p->done, true, err);

    if (r == 0 && p->fill)
        return p->fill(p->ctx, p->part, p->done, err);
    for (size_t i = 0; r == 0 && i < SET_MAX_FILES && p->set->file[i].name;
         i++) {
        char *path = fs_join(p->done, p->set->file[i].name);

        r = path ? get_file(p, &p->set->file[i], path, err) : err_nomem(err);
        mem_free(path);
    }
    return r;
}

/* ---- the set ------------------------------------------------------------- */

/* What the list of sums says about the origin: the address and the sum that
 * the user gave, or the name in the catalogue. */
static char *
make_origin(const struct place *p)
{
    const struct set_file *f = &p->set->file[0];

    return f->url ? mem_printf("%s %s", f->url, f->sha256 ? f->sha256 : "")
                  : mem_strdup(p->set->name);
}

static bool
is_same_address(const char *origin, const char *was)
{
    size_t n = strcspn(origin, " ");

    return !strncmp(origin, was, n) && (!was[n] || was[n] == ' ');
}

/* 1: whole; 0: absent, damaged or with another sum; -1: something else has this
 * name. */
static int
look_at(struct place *p, const char *origin, struct err *err)
{
    struct err why = ERR_INIT;
    char *was;
    size_t n;
    int r = 0;

    p->was_there = fs_exists(p->path);
    if (!p->was_there)
        return 0;
    was = sums_from(p->path);
    if (!was || !is_same_address(origin, was))
        r = err_set(err, ERR_CONFIG,
                    "\"%s\" is there, but from %.*s: remove it first", p->path,
                    was ? (int)strcspn(was, " ") : 9, was ? was : "elsewhere");
    else if (p->set->file[0].sha256 && strcmp(was, origin) != 0)
        r = 0;
    else if (sums_check(p->path, &n, &why) == 0)
        r = 1;
    else
        p->o->say(why.text);
    mem_free(was);
    return r;
}

/* Without locks another process may have been faster, and use its set. */
static int
put_in_place(const struct place *p, const char *origin, struct err *err)
{
    if (sums_write(p->done, origin, err) != 0 ||
        (p->was_there && fs_remove(p->path, err) != 0))
        return -1;
    if (rename(p->done, p->path) != 0 && errno != ENOTEMPTY && errno != EEXIST)
        return err_errno(err, "%s", p->path);
    return fs_remove(p->part, err);
}

static int
fetch_to(struct place *p, struct err *err)
{
    char *origin = make_origin(p);
    int r = origin ? take_part(p, err) : err_nomem(err);

    p->done = r == 0 ? fs_join(p->part, "set") : NULL;
    if (r == 0)
        r = p->done ? look_at(p, origin, err) : err_nomem(err);
    if (r > 0) {
        r = fs_remove(p->part, err);
    } else if (r == 0) {
        r = p->set->is_packed ? get_archive(p, err) : get_files(p, err);
        r = r == 0 ? put_in_place(p, origin, err) : -1;
    }
    mem_free(origin);
    return r;
}

/* After a failure: leaves nothing unless some bytes of the set are there. */
static void
tidy(const struct place *p)
{
    char *lock = fs_join(p->part, "lock");

    if (lock && p->done && p->lock >= 0) {
        (void)rmdir(p->done);
        (void)unlink(lock);
        (void)rmdir(p->part);
    }
    mem_free(lock);
}

struct fetch_options
fetch_defaults(void (*say)(const char *text))
{
    const char *mirror = getenv("EBSP_DATA_MIRROR");

    return (struct fetch_options){.mirror = mirror && *mirror ? mirror : NULL,
                                  .max_bytes = FETCH_MAX_BYTES,
                                  .timeout_s = FETCH_TIMEOUT_S,
                                  .say = say};
}

static int
fetch_into(struct place p, const char *parent, struct err *err)
{
    struct err why = ERR_INIT;
    int r = -1;

    p.lock = -1;
    p.path = fs_join(parent, p.set->name);
    p.part = mem_printf("%s/.%s.part", parent, p.set->name);
    if (p.path && p.part)
        r = fetch_to(&p, &why);
    else
        err_nomem(&why);
    if (r != 0) {
        err_set(err, why.code, "%s", why.text);
        tidy(&p);
    }
    if (p.lock >= 0)
        close(p.lock);
    mem_free(p.path);
    mem_free(p.part);
    mem_free(p.done);
    return r;
}

int
fetch_folder(const char *parent, const char *name, fetch_fill *fill, void *ctx,
             const struct fetch_options *o, struct err *err)
{
    const struct data_set set = {.name = name};

    return fetch_into(
        (struct place){.set = &set, .o = o, .fill = fill, .ctx = ctx}, parent,
        err);
}

int
fetch_set(const struct data_set *set, const struct fetch_options *o,
          struct err *err)
{
    char *all = sets_folder(err);
    int r = all ? fetch_into((struct place){.set = set, .o = o}, all, err) : -1;

    mem_free(all);
    return r;
}

/* ---- any file ------------------------------------------------------------ */

int
fetch_url(const char *url, const struct fetch_options *o, char **name,
          struct err *err)
{
    char *file = url_name(url, err);
    struct data_set set = {
        .file = {{.name = file, .sha256 = o->sha256, .url = url}}};
    size_t stem;
    int r;

    *name = NULL;
    if (!file)
        return -1;
    set.is_packed = unpack_is_archive(file, &stem);
    *name =
        set.is_packed ? mem_printf("%.*s", (int)stem, file) : mem_strdup(file);
    set.name = *name;
    r = *name ? fetch_set(&set, o, err) : err_nomem(err);
    mem_free(file);
    return r;
}
