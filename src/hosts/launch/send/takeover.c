/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a run a copy of the folder that is its own. */
#include "hosts/launch/send/copy.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"
#include "hosts/launch/send/place.h"
#include "hosts/launch/send/request.h"
#include "hosts/launch/send/send.h"
#include "net/wire/join.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Has a folder for each run whose files were in the way. */
#define KEPT SEND_RECORD "-kept"
/* A program may read what earlier runs have made, but most of that is unused.
 */
#define MAX_EARLIER_BYTES UINT64_C(1000000000)
#define SLACK_NS          (2 * NS_PER_S) /* some file systems have coarse times */

/* ---- choosing ------------------------------------------------------------ */

/* Returns the session of the run that has left files in the copy, or 0. */
static uint32_t
find_session(const struct copy *c, const struct send_run *run)
{
    uint32_t session = c->is_held ? 0 : send_run_find(run, &c->record.owner);

    return (session == run->n_sessions && c->claims.exist) ||
                   copy_has(c, RECORD_UNFETCHED) || copy_has(c, RECORD_FETCHED)
               ? session
               : 0;
}

static struct copy *
find_own(const struct copies *all, const struct send_run *run)
{
    struct copy *own = NULL;
    uint32_t last = 0;

    for (struct copy *c = all->v; c < all->v + all->n; c++) {
        uint32_t session = find_session(c, run);

        if (session > last) {
            last = session;
            own = c;
        }
    }
    return own;
}

static struct copy *
take_fixed(struct copy *c, const char *there, struct err *err)
{
    char host[STR_SHOWN];

    if (!c->is_held)
        return c;
    err_set(err, ERR_CONFIG,
            "%s is in use by another run (process %u on %s)\n"
            "wait for its end, give this run another dir=, or leave dir= out\n"
            "if that run is gone, remove " CLAIMS " in that folder",
            there, c->record.owner.pid, str_show(host, c->record.owner.host));
    return NULL;
}

static struct copy *
take_free(struct copies *all, const char *there, struct err *err)
{
    struct send_names waiting = {0};
    struct copy *found = NULL;
    char path[PATH_MAX];

    for (struct copy *c = all->v; c < all->v + all->n; c++)
        if (!c->is_held && copy_has(c, RECORD_UNFETCHED))
            send_names_add(&waiting, copies_name(path, there, c->number));
        else if (!c->is_held && !found)
            found = c;
    if (waiting.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_NOTE "files of earlier runs have not come home from %s; "
                          "--resume fetches them, or remove them there\n",
                waiting.text);
    return found ? found : copies_add(all, err);
}

/* ---- the files of other runs in a folder that the user has named --------- */

static bool
move_file(int from, int to, const char *name)
{
    struct send_place a = send_place_open(from, name, false);
    struct send_place b = send_place_open(to, name, true);
    bool is_moved = renameat(a.dir, a.base, b.dir, b.base) == 0;

    send_place_close(a);
    send_place_close(b);
    return is_moved;
}

static const char *
name_kept(char to[PATH_MAX], const struct copy *c, uint64_t owner)
{
    (void)str_printf(to, PATH_MAX, "%s/" KEPT "/%016" PRIx64, c->path, owner);
    return to;
}

/* The next program may overwrite them, but it may also want to read them.  So
 * they stay in their place, too, if the disk has room for both. */
static int
keep_unfetched(struct copy *c, struct err *err)
{
    struct send_names names = {0};
    char path[PATH_MAX];
    int kept, r = 0;

    name_kept(path, c, send_owner_get_id(&c->record.owner));
    if (fs_mkdir(path, true, err) != 0)
        return -1;
    kept = open(path, SEND_OPEN_FOLDER);
    if (kept < 0)
        return err_errno(err, "%s", path);
    for (size_t i = 0; r == 0 && i < c->record.n; i++) {
        struct record_file *f = &c->record.v[i];

        if (f->origin != RECORD_UNFETCHED)
            continue;
        if ((f->size > send_get_room(kept) / 2 ||
             !copy_duplicate(c, f, kept, NULL)) &&
            !move_file(c->root, kept, f->name))
            r = err_errno(err, "put aside %s", f->name);
        f->origin = RECORD_EARLIER;
        send_names_add(&names, f->name);
    }
    close(kept);
    if (r == 0)
        dprintf(STDERR_FILENO,
                JOIN_NOTE "files of an earlier run have not come home, and are "
                          "kept for its --resume in %s: %s\n",
                path, names.text);
    return r;
}

/* A file that was put there by hand meanwhile is not replaced. */
static int
restore(struct copy *c, uint64_t owner, struct err *err)
{
    char path[PATH_MAX];
    struct copy kept;
    size_t n_moved = 0;
    int r;

    if (!fs_is_dir(name_kept(path, c, owner)))
        return 0;
    r = copy_open(&kept, path, err);
    if (r == 0)
        r = copy_survey(&kept, RECORD_UNFETCHED, err);
    for (size_t i = 0; r == 0 && i < kept.record.n; i++) {
        const char *name = kept.record.v[i].name;
        const struct record_file *f = record_find(&c->record, name);

        if (!f || (f->origin != RECORD_FOUND && f->origin != RECORD_UNFETCHED))
            n_moved += move_file(kept.root, c->root, name);
    }
    if (r == 0 && n_moved == kept.record.n)
        (void)fs_remove(path, NULL);
    else if (r == 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING "some files of this run stay in %s, because "
                             "others are in their place\n",
                path);
    (void)unlinkat(c->root, KEPT, AT_REMOVEDIR);
    copy_release(&kept);
    return r == 0 ? copy_survey(c, RECORD_UNFETCHED, err) : -1;
}

/* ---- taking -------------------------------------------------------------- */

/* An earlier version has made no list at the start of its runs, so only the
 * clock can tell their files. */
static bool
is_unlisted_result(const struct record_file *f, const struct send_request *q,
                   int64_t now_ns)
{
    return q->run.begun_ns >= 0 && f->origin == RECORD_FOUND &&
           !f->is_private &&
           f->changed_ns >= now_ns - SLACK_NS - (q->now_ns - q->run.begun_ns);
}

/* No later program is to go on from them.  They have come home. */
static void
remove_leftovers(struct copy *c)
{
    struct record made;

    record_read(&made, c->path, COPY_FAILED);
    for (size_t i = 0; c->number > 0 && i < c->record.n; i++)
        if (c->record.v[i].origin == RECORD_FETCHED &&
            record_find(&made, c->record.v[i].name))
            copy_remove(c, c->record.v[i].name);
    record_release(&made);
}

static int
change_run(struct copy *c, const struct send_request *q, struct err *err)
{
    int64_t now_ns = clock_real_ns();

    if (copy_has(c, RECORD_UNFETCHED) && keep_unfetched(c, err) != 0)
        return -1;
    remove_leftovers(c);
    for (size_t i = 0; i < c->record.n; i++) {
        struct record_file *f = &c->record.v[i];

        if (f->origin == RECORD_FETCHED)
            f->origin = RECORD_EARLIER;
        if (is_unlisted_result(f, q, now_ns))
            f->origin = RECORD_UNFETCHED;
    }
    if (q->run.begun_ns >= 0)
        copy_find_sent(c);
    for (uint32_t i = q->run.n_sessions; i-- > 0;)
        if (restore(c, q->run.session[i], err) != 0)
            return -1;
    return 0;
}

struct copy *
takeover_find_running(const struct copies *all, const struct send_request *q)
{
    struct copy *c = find_own(all, &q->run);
    char name[CLAIM_CAP];

    claim_name(name, &q->run.owner, q->host);
    return c && claim_is_of(name, &c->record.owner) && c->claims.exist &&
                   !c->claims.are_unused && !claim_exists(c->path, name)
               ? c
               : NULL;
}

struct copy *
takeover_begin(struct copies *all, const struct send_request *q, bool *is_own,
               struct err *err)
{
    struct copy *c = find_own(all, &q->run);

    *is_own = c != NULL;
    if (!c)
        c = q->is_fixed ? take_fixed(all->v, q->there, err)
                        : take_free(all, q->there, err);
    if (!c || (!*is_own && change_run(c, q, err) != 0))
        return NULL;
    (void)unlinkat(c->root, COPY_FAILED, 0);
    c->record.owner = q->run.owner;
    c->record.number = c->number;
    c->record.is_fetched = false;
    if (record_write(&c->record, c->path, SEND_RECORD, err) != 0 ||
        claim_make(c->path, &q->run.owner, q->host, err) != 0)
        return NULL;
    c->claims = claims_read(c->path);
    return c;
}

/* ---- what a program would find in another copy --------------------------- */

struct heir {
    struct copy *copy;
    const struct send_request *q;
    const struct send_manifest *m;
    int64_t now_ns;
    bool is_own;
    uint64_t room; /* bytes; the program needs the other half of the disk */
    uint64_t n_earlier_bytes;
    struct send_names lacking;
};

static bool
is_lacking(const struct heir *h, const struct record_file *f)
{
    const struct record_file *own = record_find(&h->copy->record, f->name);
    const char *base = strrchr(f->name, '/');

    if (send_manifest_find(h->m, f->name) ||
        !strcmp(base ? base + 1 : f->name, ".git"))
        return false;
    if (f->origin != RECORD_FOUND)
        return f->origin == RECORD_EARLIER && !own &&
               f->size <= MAX_EARLIER_BYTES - h->n_earlier_bytes;
    return !own ||
           (own->origin == RECORD_SPARE && S_ISREG(f->mode) &&
            (own->size != f->size || own->modified_ns != f->modified_ns));
}

/* Takes the files that get this origin. */
static int
inherit(struct heir *h, const struct copy *from, enum record_origin origin,
        struct err *err)
{
    bool has_taken = false;

    for (size_t i = 0; i < from->record.n; i++) {
        const struct record_file *f = &from->record.v[i];
        bool is_result = !h->is_own && is_unlisted_result(f, h->q, h->now_ns);

        if (is_result != (origin == RECORD_UNFETCHED) || !is_lacking(h, f))
            continue;
        if (f->size > h->room ||
            !copy_duplicate(from, f, h->copy->root, NULL)) {
            send_names_add(&h->lacking, f->name);
            continue;
        }
        h->room -= f->size;
        h->n_earlier_bytes += f->origin == RECORD_EARLIER ? f->size : 0;
        has_taken = true;
    }
    return has_taken ? copy_survey(h->copy, origin, err) : 0;
}

int
takeover_inherit(const struct copies *all, struct copy *c,
                 const struct send_request *q, bool is_own,
                 const struct send_manifest *m, struct err *err)
{
    struct heir h = {.copy = c,
                     .q = q,
                     .m = m,
                     .now_ns = clock_real_ns(),
                     .is_own = is_own,
                     .room = send_get_room(c->root) / 2};

    if (!c->claims.are_unused) /* it got them before its program began */
        return 0;
    for (const struct copy *from = all->v; from < all->v + all->n; from++)
        if (from != c && (inherit(&h, from, RECORD_UNFETCHED, err) != 0 ||
                          inherit(&h, from, RECORD_SPARE, err) != 0))
            return -1;
    if (h.lacking.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "%s lacks files that another copy of the folder has: "
                "%s; keep large data outside of it, and link to them\n",
                c->path, h.lacking.text);
    return 0;
}
