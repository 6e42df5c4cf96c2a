/* SPDX-License-Identifier: Apache-2.0 */
/* All copies of a folder: which are in use, and what of them can go. */
#include "hosts/launch/send/copy.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/send/request.h"
#include "hosts/launch/send/send.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* It is a file, because NFS locks no folder between hosts. */
#define LOCK SEND_RECORD "-lock"
/* Workers need this long to end after their coordinator. */
#define PATIENCE_NS ((JOIN_GRACE_S + 2) * NS_PER_S)
#define LOOK_NS     (NS_PER_S / 20)

const char *
copies_name(char to[PATH_MAX], const char *first, uint32_t number)
{
    if (number > 1)
        (void)str_printf(to, PATH_MAX, "%s.%u", first, number);
    else
        (void)str_printf(to, PATH_MAX, "%s", first);
    return to;
}

/* False: the time is over. */
static bool
pause_before(int64_t end_ns)
{
    if (clock_now_ns() >= end_ns)
        return false;
    clock_sleep_until(clock_now_ns() + LOOK_NS);
    return true;
}

/* Its holder removes the file, so a lock counts only if the file still has its
 * name.  A file system without locks is no error. */
int
copies_lock(struct copies *all, const char *first, bool is_patient,
            struct err *err)
{
    int64_t end_ns = clock_now_ns() + PATIENCE_NS;
    char path[PATH_MAX];

    all->first = fs_home(first);
    if (!all->first)
        return err_nomem(err);
    (void)str_printf(path, sizeof path, "%s/" LOCK, all->first);
    for (;;) {
        int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        struct stat own, named;
        bool is_taken;

        if (fd < 0)
            return err_errno(err, "%s", all->first);
        is_taken = flock(fd, LOCK_EX | (is_patient ? 0 : LOCK_NB)) != 0 &&
                   (errno == EWOULDBLOCK || errno == EINTR);
        if (!is_taken && fstat(fd, &own) == 0 && stat(path, &named) == 0 &&
            own.st_ino == named.st_ino) {
            all->lock = fd;
            return 0;
        }
        close(fd);
        if (!is_patient && !pause_before(end_ns))
            return err_set(err, ERR_SYS, "%s is locked", all->first);
    }
}

/* ---- which are in use ---------------------------------------------------- */

/* A run of another machine may have ended unseen.  It counts as lasting, unless
 * it is resumed, or has never started a program. */
static bool
is_held(struct copy *c, const struct send_request *q, int in, int out)
{
    uint32_t session = q ? send_run_find(&q->run, &c->record.owner) : 0;
    int64_t end_ns = clock_now_ns() + PATIENCE_NS;
    enum send_life life;

    if (!c->claims.exist || (q && session == q->run.n_sessions))
        return false;
    if (c->claims.are_rescued && session == 0)
        return true;
    life = send_owner_ask(&c->record.owner, in, out);
    if (life == SEND_ALIVE || (life == SEND_ENDED && session > 0))
        return life == SEND_ALIVE;
    if (life == SEND_UNKNOWN && session == 0 &&
        copy_explain_changes(c) == RECORD_UNFETCHED)
        return true;
    while (c->claims.are_locked && q && (q->is_fixed || session > 0) &&
           pause_before(end_ns))
        c->claims = claims_read(c->path);
    return c->claims.are_locked;
}

static int
by_number(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;

    return (x->number > y->number) - (x->number < y->number);
}

static int
open_one(struct copies *all, uint32_t number, struct err *err)
{
    struct copy *v = mem_resize(all->v, all->n, all->n + 1, sizeof *v);
    char path[PATH_MAX];
    int r;

    if (!v)
        return err_nomem(err);
    all->v = v;
    r = copy_open(&v[all->n], copies_name(path, all->first, number), err);
    v[all->n++].number = number;
    qsort(v, all->n, sizeof *v, by_number);
    return r;
}

static int
open_further(struct copies *all, struct err *err)
{
    const char *slash = strrchr(all->first, '/');
    char parent[PATH_MAX], path[PATH_MAX], **names;
    size_t n;
    int r = 0;

    if (!slash)
        return 0;
    (void)str_printf(parent, sizeof parent, "%.*s", (int)(slash - all->first),
                     all->first);
    if (fs_list(parent, &names, &n, err) != 0)
        return -1;
    for (size_t i = 0; r == 0 && i < n; i++) {
        const char *dot = strrchr(names[i], '.');
        uint64_t k;

        if (dot && str_u64(dot + 1, &k) && k > 1 && k <= UINT32_MAX &&
            !strcmp(copies_name(path, slash + 1, (uint32_t)k), names[i]) &&
            fs_is_dir(copies_name(path, all->first, (uint32_t)k)))
            r = open_one(all, (uint32_t)k, err);
    }
    fs_names_free(names, n);
    return r;
}

/* Its program may have begun since the claims were read. */
static int
survey_held(struct copy *c, struct err *err)
{
    return copy_survey(c, RECORD_UNFETCHED, err);
}

/* Its run may have fetched the files since the record was read. */
static int
survey_ended(struct copy *c, struct err *err)
{
    if (c->claims.exist) {
        record_release(&c->record);
        record_read(&c->record, c->path, SEND_RECORD);
    }
    if (copy_survey(c, copy_explain_changes(c), err) != 0)
        return -1;
    copy_find_sent(c);
    return 0;
}

int
copies_open(struct copies *all, const struct send_request *q, int in, int out,
            struct err *err)
{
    bool is_fixed = q && q->is_fixed;

    if (open_one(all, !is_fixed, err) != 0 ||
        (!is_fixed && open_further(all, err) != 0))
        return -1;
    for (struct copy *c = all->v; c < all->v + all->n; c++) {
        c->is_held = is_held(c, q, in, out);
        if (c->is_held ? q && survey_held(c, err) != 0
                       : survey_ended(c, err) != 0)
            return -1;
    }
    return 0;
}

struct copy *
copies_add(struct copies *all, struct err *err)
{
    char path[PATH_MAX];
    uint32_t i = 0;

    while (i < all->n && all->v[i].number == i + 1)
        i++;
    if (mkdir(copies_name(path, all->first, i + 1), 0700) != 0) {
        err_errno(err, "%s", path);
        return NULL;
    }
    return open_one(all, i + 1, err) == 0 ? &all->v[i] : NULL;
}

/* ---- what can go --------------------------------------------------------- */

/* Was the file sent, and would it have to be sent again? */
static bool
is_missed(const struct copy *c, const char *name, const struct copy *kept)
{
    const struct send_file *f = send_manifest_find(&c->record.sent, name);
    const struct send_file *same =
        kept ? send_manifest_find(&kept->record.sent, name) : NULL;

    return f && (!same || same->hash != f->hash);
}

/* A run whose files wait in the copy finds there what runs have made. */
static void
empty(struct copy *c, const struct copy *kept, bool keeps_missed)
{
    bool is_free = !copy_has(c, RECORD_UNFETCHED);
    size_t n_left = 0;

    for (size_t i = 0; i < c->record.n; i++) {
        const struct record_file *f = &c->record.v[i];
        bool is_home =
            f->origin == RECORD_FETCHED || f->origin == RECORD_EARLIER;

        if (f->origin == RECORD_SPARE
                ? keeps_missed && is_missed(c, f->name, kept)
                : !is_home || !is_free)
            n_left++;
        else
            copy_remove(c, f->name);
    }
    if (n_left == 0 && c->number > 1)
        (void)fs_remove(c->path, NULL);
}

void
copies_tidy(struct copies *all, const struct copy *taken)
{
    const struct copy *kept = NULL;

    for (const struct copy *c = all->v; !kept && c < all->v + all->n; c++)
        if (c == taken || (!c->is_held && !copy_has(c, RECORD_UNFETCHED)))
            kept = c;
    for (struct copy *c = all->v; c < all->v + all->n; c++)
        if (!c->is_held && c != kept && c != taken)
            empty(c, kept, !taken);
}

void
copies_release(struct copies *all)
{
    char path[PATH_MAX];

    if (all->lock >= 0) {
        if (str_printf(path, sizeof path, "%s/" LOCK, all->first))
            (void)unlink(path);
        close(all->lock);
    }
    for (size_t i = 0; i < all->n; i++)
        copy_release(&all->v[i]);
    mem_free(all->v);
    mem_free(all->first);
}
