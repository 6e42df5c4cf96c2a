/* SPDX-License-Identifier: Apache-2.0 */
/* Offers the files of a folder that were made or changed during a run. It
 * follows no symbolic link below the folder. */
#include "hosts/launch/send/fetch.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rd.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/place.h"

#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLACK_MS 2000 /* some file systems have coarse times */

struct giver {
    int in, out;
    int root; /* the folder */
    int64_t since_ms;
    struct send_manifest sent;
    struct fetch_offer offer; /* has room for twice as many as are offered */
};

static int64_t
get_modified_ns(const struct stat *st)
{
    return (int64_t)((uint64_t)st->st_mtim.tv_sec * NS_PER_S +
                     (uint64_t)st->st_mtim.tv_nsec);
}

/* ---- the offer ----------------------------------------------------------- */

static int
by_age(const void *a, const void *b)
{
    const struct fetch_file *x = a, *y = b;

    if (x->modified_ns == y->modified_ns)
        return strcmp(x->name, y->name);
    return x->modified_ns < y->modified_ns ? 1 : -1;
}

/* What a program writes last is most likely its result. */
static void
keep_newest(struct fetch_offer *o)
{
    qsort(o->v, o->n, sizeof *o->v, by_age);
    for (; o->n > SEND_MAX_FILES; o->n_omitted++)
        mem_free(o->v[--o->n].name);
}

/* The time of the inode also shows a file that was moved or unpacked. */
static bool
is_new(const struct giver *g, const char *name, const struct stat *st)
{
    struct send_place p;
    bool was_sent;

    if (st->st_ctim.tv_sec < g->since_ms / 1000 || !send_is_name(name))
        return false;
    p = send_place_open(g->root, name, false);
    was_sent = send_place_has(p, send_manifest_find(&g->sent, name));
    send_place_close(p);
    return !was_sent;
}

static enum fetch_fate
get_fate(const FTSENT *e)
{
    if (e->fts_info == FTS_SL)
        return FETCH_LINK;
    return e->fts_info == FTS_F && access(e->fts_path, R_OK) == 0
               ? FETCH_COMES
               : FETCH_UNREADABLE;
}

static int
add_file(struct fetch_offer *o, const char *name, const FTSENT *e,
         struct err *err)
{
    struct fetch_file f = {NULL, (uint64_t)e->fts_statp->st_size,
                           get_modified_ns(e->fts_statp), get_fate(e)};

    if (!fetch_is_name(name)) {
        o->n_omitted++;
        return 0;
    }
    f.name = mem_strdup(name);
    if (!f.name)
        return err_nomem(err);
    o->v[o->n++] = f;
    if (o->n == 2 * SEND_MAX_FILES)
        keep_newest(o);
    return 0;
}

static bool
is_skipped(const FTSENT *folder)
{
    return !strcmp(folder->fts_name, ".git") ||
           !strcmp(folder->fts_name, "__pycache__") ||
           send_is_private_folder(folder->fts_path, folder->fts_pathlen);
}

/* A folder that cannot be entered is offered in place of its files. */
static bool
is_closed(const FTSENT *e)
{
    return e->fts_info == FTS_DNR ||
           (e->fts_info == FTS_D && access(e->fts_path, R_OK) == 0 &&
            access(e->fts_path, X_OK) != 0);
}

static int
make_offer(struct giver *g, struct err *err)
{
    char top[] = ".", *tops[] = {top, NULL};
    FTS *walk = fts_open(tops, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    int r = 0;

    if (!walk)
        return err_errno(err, "list the folder");
    for (FTSENT *e; r == 0 && (e = fts_read(walk));) {
        if (e->fts_info == FTS_D && e->fts_level > 0 && is_skipped(e))
            (void)fts_set(walk, e, FTS_SKIP);
        else if ((e->fts_info == FTS_F || e->fts_info == FTS_SL ||
                  is_closed(e)) &&
                 e->fts_level > 0 &&
                 is_new(g, e->fts_path + strlen("./"), e->fts_statp))
            r = add_file(&g->offer, e->fts_path + strlen("./"), e, err);
    }
    (void)fts_close(walk);
    keep_newest(&g->offer);
    return r;
}

/* ---- the files ----------------------------------------------------------- */

static bool
is_as_offered(int fd, const struct fetch_file *f)
{
    struct stat st;

    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
           (uint64_t)st.st_size == f->size &&
           get_modified_ns(&st) == f->modified_ns;
}

static int
give_file(const struct giver *g, const struct fetch_file *f, char *block,
          struct err *err)
{
    struct send_place p = send_place_open(g->root, f->name, false);
    int fd = openat(p.dir, p.base, SEND_OPEN_FILE), r = 0;

    send_place_close(p);
    for (uint64_t left = f->size; r == 0 && left > 0;) {
        ssize_t got = read(fd, block, left < SEND_BLOCK ? left : SEND_BLOCK);
        size_t n = got > 0 && is_as_offered(fd, f) ? (size_t)got : 0;

        r = send_write_block(g->out, block, n, err);
        left = n > 0 ? left - n : 0;
    }
    if (fd >= 0)
        close(fd);
    return r;
}

static int
give(struct giver *g, struct err *err)
{
    struct buf bytes = BUF_INIT(FETCH_MAX_OFFER);
    char *block = mem_alloc(SEND_BLOCK, 1);
    int r;

    g->offer.v = mem_alloc(2 * SEND_MAX_FILES, sizeof *g->offer.v);
    r = block && g->offer.v ? make_offer(g, err) : err_nomem(err);
    fetch_offer_encode(&g->offer, &bytes);
    if (r != 0 || buf_ok(&bytes, err) != 0 ||
        send_write_block(g->out, bytes.data, bytes.len, err) != 0 ||
        send_read_block(g->in, &bytes, err) != 0)
        r = -1;
    for (size_t i = 0; r == 0 && i < g->offer.n && i < bytes.len; i++)
        if (bytes.data[i])
            r = give_file(g, &g->offer.v[i], block, err);
    mem_free(block);
    buf_release(&bytes);
    return r;
}

/* ---- the request --------------------------------------------------------- */

static int
enter_folder(struct giver *g, struct err *err)
{
    struct buf there = BUF_INIT(PATH_MAX);
    char *dir = NULL;
    int r = send_read_block(g->in, &there, err);

    if (r == 0 && !(dir = fs_home(there.data)))
        r = err_nomem(err);
    if (dir && (chdir(dir) != 0 || (g->root = open(".", SEND_OPEN_FOLDER)) < 0))
        r = err_errno(err, "%s", dir);
    mem_free(dir);
    buf_release(&there);
    return r;
}

/* The clocks of two machines may differ, so the request has a duration. */
static int
read_age(struct giver *g, struct err *err)
{
    struct buf age = BUF_INIT(sizeof(uint64_t));
    int r = send_read_block(g->in, &age, err);
    struct rd bytes;

    rd_init(&bytes, age.data, age.len);
    g->since_ms = clock_real_ns() / 1000000 - SLACK_MS -
                  (int64_t)(rd_u64(&bytes) & INT64_MAX);
    buf_release(&age);
    return r;
}

int
fetch_run_giver(int in, int out, struct err *err)
{
    struct giver g = {.in = in, .out = out, .root = -1};
    int r = -1;

    if (enter_folder(&g, err) == 0 && read_age(&g, err) == 0) {
        send_read_record(g.root, SEND_RECORD, &g.sent);
        r = give(&g, err);
    }
    if (g.root >= 0)
        close(g.root);
    send_manifest_release(&g.sent);
    fetch_offer_release(&g.offer);
    return r;
}
