/* SPDX-License-Identifier: Apache-2.0 */
/* Offers the files of a folder that were made or changed during a run. It
 * follows no symbolic link below the folder. */
#include "hosts/launch/send/fetch.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/send/copy.h"
#include "hosts/launch/send/place.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct giver {
    int in, out;
    struct copy copy;
    struct buf claim; /* its name */
    struct fetch_offer offer;
};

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

/* A folder is one that cannot be entered. */
static enum fetch_fate
get_fate(const struct giver *g, const struct record_file *f)
{
    if (S_ISLNK(f->mode))
        return FETCH_LINK;
    return S_ISREG(f->mode) && faccessat(g->copy.root, f->name, R_OK, 0) == 0
               ? FETCH_COMES
               : FETCH_UNREADABLE;
}

/* What has come home is offered again: the run directory may have lost it, or
 * may know this host by a second name. */
static int
make_offer(struct giver *g, struct err *err)
{
    const struct record *all = &g->copy.record;
    struct fetch_offer *o = &g->offer;

    o->v = mem_alloc(all->n, sizeof *o->v);
    if (!o->v)
        return err_nomem(err);
    for (size_t i = 0; i < all->n; i++) {
        const struct record_file *f = &all->v[i];

        if (f->origin != RECORD_UNFETCHED && f->origin != RECORD_FETCHED)
            continue;
        if (!fetch_is_name(f->name)) {
            o->n_omitted++;
            continue;
        }
        o->v[o->n] = (struct fetch_file){mem_strdup(f->name), f->size,
                                         f->modified_ns, get_fate(g, f)};
        if (!o->v[o->n++].name)
            return err_nomem(err);
    }
    keep_newest(o);
    return 0;
}

/* ---- the files ----------------------------------------------------------- */

static bool
is_as_offered(int fd, const struct fetch_file *f)
{
    struct stat st;

    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
           (uint64_t)st.st_size == f->size &&
           send_get_ns(st.st_mtim) == f->modified_ns;
}

static int
give_file(const struct giver *g, const struct fetch_file *f, char *block,
          struct err *err)
{
    struct send_place p = send_place_open(g->copy.root, f->name, false);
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

    r = block ? make_offer(g, err) : err_nomem(err);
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

/* ---- the end ------------------------------------------------------------- */

/* The stored record still tells what the copy had before the run.  A sent file
 * can be sent again. */
static void
note_leftovers(const struct copy *c)
{
    struct record before, made = {.v = mem_alloc(c->record.n, sizeof *made.v)};

    record_read(&before, c->path, SEND_RECORD);
    for (size_t i = 0; made.v && i < c->record.n; i++) {
        const struct record_file *f = &c->record.v[i];
        const struct record_file *old = record_find(&before, f->name);

        if (f->origin == RECORD_FETCHED &&
            (!old || old->origin == RECORD_SPARE))
            made.v[made.n++] = *f;
    }
    if (made.n > 0 && before.owner.pid)
        (void)record_write(&made, c->path, COPY_FAILED, NULL);
    mem_free(made.v);
    record_release(&before);
}

/* Libraries make links in every run, so these alone do not keep a copy. */
static int
note_arrivals(struct giver *g)
{
    struct buf has_come = BUF_INIT(SEND_MAX_FILES + 1);
    struct record *all = &g->copy.record;
    int r = send_read_block(g->in, &has_come, NULL);

    for (size_t i = 0; r == 0 && i < g->offer.n && i < has_come.len; i++) {
        struct record_file *f = record_find(all, g->offer.v[i].name);

        if (f && has_come.data[i])
            f->origin = RECORD_FETCHED;
        else if (f && S_ISLNK(f->mode))
            f->origin = RECORD_IGNORED;
    }
    if (r == 0 && has_come.len > g->offer.n)
        note_leftovers(&g->copy);
    buf_release(&has_come);
    all->is_fetched = true;
    return r == 0 ? record_write(all, g->copy.path, SEND_RECORD, NULL) : -1;
}

/* What fails here is left to the next command that sends the folder. */
static void
free_copy(struct giver *g)
{
    const struct copy *c = &g->copy;
    const char *dot = strrchr(c->path, '.');
    struct copies all = COPIES_INIT;
    char first[PATH_MAX];

    if (!c->record.owner.pid || note_arrivals(g) != 0)
        return;
    claim_drop(c->path, g->claim.data);
    (void)str_printf(
        first, sizeof first, "%.*s",
        c->record.number > 1 && dot ? (int)(dot - c->path) : PATH_MAX, c->path);
    if (c->record.number > 0 && copies_lock(&all, first, false, NULL) == 0 &&
        copies_open(&all, NULL, g->in, g->out, NULL) == 0)
        copies_tidy(&all, NULL);
    copies_release(&all);
}

/* ---- the request --------------------------------------------------------- */

/* A folder that has lost its record gives all of its files. */
static int
open_copy(struct giver *g, struct err *err)
{
    struct buf there = BUF_INIT(PATH_MAX);
    struct copy *c = &g->copy;
    int r = send_read_block(g->in, &there, err);

    if (r == 0)
        r = copy_open(c, there.data, err);
    buf_release(&there);
    if (r != 0 || send_read_block(g->in, &g->claim, err) != 0)
        return -1;
    if (strchr(g->claim.data, '/') ||
        (c->record.owner.pid && !claim_is_of(g->claim.data, &c->record.owner)))
        return err_set(err, ERR_SYS, "%s belongs to another run now", c->path);
    if (copy_survey(c, RECORD_UNFETCHED, err) != 0)
        return -1;
    copy_find_sent(c);
    return 0;
}

int
fetch_run_giver(int in, int out, struct err *err)
{
    struct giver g = {
        .in = in, .out = out, .copy.root = -1, .claim = BUF_INIT(CLAIM_CAP)};
    int r = open_copy(&g, err) == 0 ? give(&g, err) : -1;

    if (r == 0) {
        free_copy(&g);
        (void)send_write_block(out, "", 0, NULL); /* no further question */
    }
    copy_release(&g.copy);
    buf_release(&g.claim);
    fetch_offer_release(&g.offer);
    return r;
}
