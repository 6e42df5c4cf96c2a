/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a copy on this host equal to a manifest.  It follows no symbolic link
 * below the folder, and replaces or removes only files that are as it has
 * written them. */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/send/copy.h"
#include "hosts/launch/send/place.h"
#include "hosts/launch/send/request.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct receiver {
    int in, out;
    struct send_request q;
    struct send_manifest m;
    struct copies all;
    struct copy *copy; /* the one of these that the run gets */
    struct buf wanted; /* an enum send_answer for each file of a transfer */
};

/* ---- what is there ------------------------------------------------------- */

static void
remove_stale(const struct receiver *r, const struct send_manifest *old)
{
    for (const struct send_file *f = old->v; f < old->v + old->n; f++) {
        struct send_place p;

        if (send_manifest_find(&r->m, f->name))
            continue;
        p = send_place_open(r->copy->root, f->name, false);
        if (send_place_has(p, f))
            copy_remove(r->copy, f->name);
        send_place_close(p);
    }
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

/* A spare file may also have been taken from another copy. */
static enum send_answer
judge(const struct copy *c, struct send_place p, const struct send_file *f)
{
    const struct record_file *known = record_find(&c->record, f->name);
    struct stat st;

    if (p.dir < 0 || fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return SEND_WANTED;
    if (send_place_has(p, f)) {
        set_mode(p, f);
        return SEND_EQUAL;
    }
    return (known && known->origin == RECORD_SPARE) ||
                   send_place_has(p,
                                  send_manifest_find(&c->record.sent, f->name))
               ? SEND_WANTED
               : SEND_KEPT;
}

/* For a file of an earlier session.  It may replace what has come home. */
static enum send_answer
judge_fetched(const struct copy *c, struct send_place p,
              const struct send_file *f)
{
    const struct record_file *known = record_find(&c->record, f->name);

    if (send_place_has(p, f))
        return SEND_EQUAL;
    return !known || known->origin == RECORD_SPARE ||
                   known->origin == RECORD_EARLIER
               ? SEND_WANTED
               : SEND_KEPT;
}

typedef enum send_answer judge_fn(const struct copy *c, struct send_place p,
                                  const struct send_file *f);

/* Sets *need to the bytes of the wanted files. */
static int
judge_all(struct receiver *r, const struct send_manifest *m, judge_fn *fn,
          double *need, struct err *err)
{
    *need = 0;
    buf_clear(&r->wanted);
    if (!buf_grow(&r->wanted, m->n))
        return err_nomem(err);
    for (size_t i = 0; i < m->n; i++) {
        struct send_place p =
            send_place_open(r->copy->root, m->v[i].name, false);

        r->wanted.data[i] = (char)fn(r->copy, p, &m->v[i]);
        send_place_close(p);
        if (r->wanted.data[i] == SEND_WANTED)
            *need += (double)m->v[i].size;
    }
    return 0;
}

/* Another copy may have the file, which then need not cross the network. */
static bool
take_from_others(const struct receiver *r, const struct send_file *f)
{
    for (const struct copy *c = r->all.v; c < r->all.v + r->all.n; c++) {
        const struct send_file *sent =
            send_manifest_find(&c->record.sent, f->name);
        const struct record_file *there = record_find(&c->record, f->name);

        if (c != r->copy && sent && sent->hash == f->hash && there &&
            there->origin != RECORD_UNFETCHED && S_ISREG(there->mode) &&
            copy_duplicate(c, there, r->copy->root, f))
            return true;
    }
    return false;
}

/* ---- writing ------------------------------------------------------------- */

/* The content may have changed since it was listed, so *f is corrected. */
static int
create(const struct receiver *r, struct send_place p, struct send_file *f,
       struct err *err)
{
    int fd, x;

    if (f->target)
        return symlinkat(f->target, p.dir, p.base) == 0
                   ? 0
                   : err_errno(err, "link");
    fd = openat(p.dir, p.base, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_errno(err, "open");
    x = send_receive_content(r->in, fd, f, err);
    (void)fchmod(fd, f->mode);
    return close(fd) == 0 ? x : err_errno(err, "write");
}

/* Replaces the file in one step. */
static int
put(const struct receiver *r, struct send_file *f, struct err *err)
{
    struct send_place p = send_place_open(r->copy->root, f->name, true);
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
    if (create(r, (struct send_place){p.dir, part}, f, err) != 0)
        x = err_wrap(err, "%s", f->name);
    else if (renameat(p.dir, part, p.dir, p.base) != 0)
        x = err_errno(err, "%s", f->name);
    if (x != 0)
        (void)unlinkat(p.dir, part, 0);
    send_place_close(p);
    return x;
}

static int
receive_wanted(struct receiver *r, struct send_manifest *m, struct err *err)
{
    struct send_names edited = {0};

    if (send_write_block(r->out, r->wanted.data, m->n, err) != 0)
        return -1;
    for (size_t i = 0; i < m->n; i++) {
        uint64_t listed = m->v[i].hash;

        if (r->wanted.data[i] == SEND_WANTED && put(r, &m->v[i], err) != 0)
            return -1;
        if (m->v[i].hash != listed)
            send_names_add(&edited, m->v[i].name);
    }
    if (edited.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "these files have changed since the command began, "
                "and this host has got them as they are now: %s\n",
                edited.text);
    return 0;
}

/* Records the copy as it is after a transfer, whose files get this origin. */
static int
survey(const struct receiver *r, const struct send_manifest *m,
       enum record_origin origin, struct err *err)
{
    if (copy_survey(r->copy, copy_explain_changes(r->copy), err) != 0)
        return -1;
    for (size_t i = 0; i < m->n; i++) {
        struct record_file *f = record_find(&r->copy->record, m->v[i].name);

        if (f && r->wanted.data[i] != SEND_KEPT)
            f->origin = origin;
    }
    return 0;
}

/* ---- the transfers ------------------------------------------------------- */

static int
read_manifest(int in, struct send_manifest *m, struct err *err)
{
    struct buf bytes = BUF_INIT(SEND_MAX_MANIFEST);
    int x = send_read_block(in, &bytes, err);

    if (x == 0)
        x = send_manifest_decode(m, bytes.data, bytes.len, err);
    buf_release(&bytes);
    return x;
}

static int
receive_fetched(struct receiver *r, struct err *err)
{
    struct send_manifest m = {0};
    double need;
    int x;

    send_set_patience(0); /* the sender reads all these files first */
    x = read_manifest(r->in, &m, err);
    send_set_patience(SEND_PATIENCE_S);
    if (x == 0 && (x = judge_all(r, &m, judge_fetched, &need, err)) == 0) {
        bool has_room = need <= (double)send_get_room(r->copy->root);

        for (size_t i = 0; !has_room && i < m.n; i++)
            if (r->wanted.data[i] == SEND_WANTED)
                r->wanted.data[i] = SEND_KEPT;
        x = receive_wanted(r, &m, err);
        if (x == 0)
            x = survey(r, &m, RECORD_FETCHED, err);
    }
    send_manifest_release(&m);
    return x;
}

static int
check_room(const struct receiver *r, double need, struct err *err)
{
    double room = (double)send_get_room(r->copy->root);
    char needed[32], left[32];

    if (need <= room)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s are to come, but the disk has room for %s: see dir= in "
                   "ebsp-hosts(5)",
                   str_bytes(needed, need), str_bytes(left, room));
}

static int
receive_folder(struct receiver *r, struct err *err)
{
    struct copy *c = r->copy;
    double need;

    remove_stale(r, &c->record.sent);
    remove_stale(r, &c->next.sent);
    if (judge_all(r, &r->m, judge, &need, err) != 0 ||
        check_room(r, need, err) != 0 ||
        record_write(&c->record, c->path, SEND_RECORD, err) != 0 ||
        record_write(&(struct record){.sent = r->m}, c->path, COPY_NEXT_RECORD,
                     err) != 0)
        return -1;
    for (size_t i = 0; i < r->m.n; i++)
        if (r->wanted.data[i] == SEND_WANTED && !r->m.v[i].target &&
            take_from_others(r, &r->m.v[i]))
            r->wanted.data[i] = SEND_EQUAL;
    if (receive_wanted(r, &r->m, err) != 0)
        return -1;
    return survey(r, &r->m, RECORD_SPARE, err);
}

/* Where times are whole seconds, or even two, a file that the program changed
 * at once could keep its stamp. */
static void
outwait_coarse_times(int root)
{
    struct stat st;

    if (fstat(root, &st) == 0 && st.st_ctim.tv_nsec == 0)
        clock_sleep_until(clock_now_ns() + 2 * NS_PER_S);
}

static int
finish(struct receiver *r, struct err *err)
{
    struct copy *c = r->copy;

    send_manifest_release(&c->record.sent);
    c->record.sent = r->m;
    r->m = (struct send_manifest){0};
    if (record_write(&c->record, c->path, SEND_RECORD, err) != 0)
        return -1;
    (void)unlinkat(c->root, COPY_NEXT_RECORD, 0);
    copies_tidy(&r->all, c);
    outwait_coarse_times(c->root);
    return 0;
}

/* ---- the folder ---------------------------------------------------------- */

/* The empty block ends the questions. */
static int
tell_choice(const struct receiver *r, enum send_choice choice, uint32_t number,
            struct err *err)
{
    struct buf b = BUF_INIT(16);
    int x = 0;

    buf_u8(&b, (uint8_t)choice);
    buf_u32(&b, number);
    if (buf_ok(&b, err) != 0 || send_write_block(r->out, "", 0, err) != 0 ||
        send_write_block(r->out, b.data, b.len, err) != 0)
        x = -1;
    buf_release(&b);
    return x;
}

static bool
is_original(const struct receiver *r, const char *dir)
{
    struct stat st;

    return stat(dir, &st) == 0 && st.st_ino == r->m.inode &&
           send_get_ns(st.st_ctim) == r->m.changed_ns;
}

/* Nothing is changed under a program that runs. */
static int
share_running(struct receiver *r, struct err *err)
{
    if (!buf_grow(&r->wanted, r->m.n))
        return err_nomem(err);
    memset(r->wanted.data, SEND_EQUAL, r->m.n);
    if (claim_make(r->copy->path, &r->q.run.owner, r->q.host, err) != 0 ||
        tell_choice(r, SEND_OWN, r->copy->number, err) != 0)
        return -1;
    return receive_wanted(r, &r->m, err);
}

/* Commands take turns, so the files of a sweep cross the network once. */
static int
update(struct receiver *r, const char *dir, struct err *err)
{
    bool is_new = !fs_exists(dir), is_own;

    if (is_original(r, dir))
        return tell_choice(r, SEND_ORIGINAL, 0, err);
    if (fs_mkdir(dir, true, err) != 0)
        return -1;
    if (is_new)
        (void)chmod(dir, 0700);
    if (copies_lock(&r->all, dir, true, err) != 0 ||
        copies_open(&r->all, &r->q, r->in, r->out, err) != 0)
        return -1;
    r->copy = takeover_find_running(&r->all, &r->q);
    if (r->copy)
        return share_running(r, err);
    r->copy = takeover_begin(&r->all, &r->q, &is_own, err);
    if (!r->copy ||
        tell_choice(r, is_own ? SEND_OWN : SEND_OTHER, r->copy->number, err) !=
            0 ||
        (!is_own && *r->q.files && receive_fetched(r, err) != 0) ||
        receive_folder(r, err) != 0 ||
        takeover_inherit(&r->all, r->copy, &r->q, is_own, &r->m, err) != 0)
        return -1;
    return finish(r, err);
}

int
send_run_receiver(int in, int out, struct err *err)
{
    struct receiver r = {.in = in,
                         .out = out,
                         .all = COPIES_INIT,
                         .wanted = BUF_INIT(SEND_MAX_FILES)};
    struct buf request = BUF_INIT(SEND_MAX_REQUEST);
    char *dir = NULL;
    int x = -1;

    if (send_read_block(in, &request, err) == 0 &&
        send_request_decode(&r.q, request.data, request.len, err) == 0 &&
        read_manifest(in, &r.m, err) == 0) {
        dir = fs_home(r.q.there);
        x = dir ? update(&r, dir, err) : err_nomem(err);
    }
    copies_release(&r.all);
    send_manifest_release(&r.m);
    buf_release(&r.wanted);
    buf_release(&request);
    mem_free(dir);
    return x;
}
