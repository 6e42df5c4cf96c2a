/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/copy.h"
#include "hosts/launch/send/request.h"
#include "net/wire/join.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct sender {
    struct piped ssh;
    struct send_request q;
    uint32_t number;      /* of the copy */
    bool is_original;     /* there is none */
    char there[PATH_MAX]; /* its path */
    struct buf block;
    size_t n_files, n_bytes; /* that were sent */
    struct err lost;         /* why the receiver takes nothing more */
};

/* The files of one folder. */
struct transfer {
    const char *dir;
    struct send_manifest m;
    struct buf wanted;      /* an enum send_answer for each */
    struct send_names kept; /* those that the host has declined */
};

static int
send_block(void *ctx, const void *bytes, size_t n)
{
    struct sender *s = ctx;

    s->n_bytes += n;
    return send_write_block(s->ssh.to, bytes, n, &s->lost);
}

/* Sends the file as it is now, which may be hours after it was listed. */
static int
send_file(struct sender *s, const char *dir, const struct send_file *f,
          struct err *err)
{
    char *path = send_get_source(dir, f->name);
    int r = path ? send_read_content(AT_FDCWD, path, send_block, s, err)
                 : err_nomem(err);

    s->n_files++;
    mem_free(path);
    return r == 0 ? send_block(s, "", 0) : -1;
}

static bool
is_wanted(const struct transfer *t, size_t i)
{
    return t->wanted.data[i] == SEND_WANTED && !t->m.v[i].target;
}

static int
send_wanted(struct sender *s, struct transfer *t, struct err *err)
{
    struct ticker *ticker;
    uint64_t n_bytes = 0;
    int r = 0;

    if (send_read_block(s->ssh.from, &t->wanted, &s->lost) != 0)
        return -1;
    if (t->wanted.len != t->m.n)
        return err_set(err, ERR_PROTO, "the host answers for %zu of %zu files",
                       t->wanted.len, t->m.n);
    for (size_t i = 0; i < t->m.n; i++) {
        n_bytes += is_wanted(t, i) ? t->m.v[i].size : 0;
        if (t->wanted.data[i] == SEND_KEPT)
            send_names_add(&t->kept, t->m.v[i].name);
    }
    ticker = piped_show_transfer("sending the folder", n_bytes, true);
    for (size_t i = 0; r == 0 && i < t->m.n; i++)
        if (is_wanted(t, i))
            r = send_file(s, t->dir, &t->m.v[i], err);
    ticker_stop(ticker);
    return r;
}

/* ---- the files of earlier sessions --------------------------------------- */

/* The names move from the folder's record into the manifest. */
static int
list_fetched(struct copy *here, struct send_manifest *m, struct err *err)
{
    if (copy_survey(here, RECORD_FOUND, err) != 0)
        return -1;
    m->v = mem_alloc(here->record.n, sizeof *m->v);
    if (!m->v)
        return err_nomem(err);
    for (size_t i = 0; i < here->record.n && m->n < SEND_MAX_FILES; i++) {
        struct record_file *f = &here->record.v[i];
        struct send_file file = {.name = f->name, .mode = f->mode & 0777};

        if (!S_ISREG(f->mode) ||
            send_hash_content(here->root, f->name, &file, NULL) != 0)
            continue;
        m->v[m->n++] = file;
        f->name = NULL;
    }
    send_manifest_sort(m);
    return 0;
}

/* The program may go on with them, as with a log to which it appends. */
static int
send_fetched(struct sender *s, struct err *err)
{
    struct transfer t = {.wanted = BUF_INIT(SEND_MAX_FILES)};
    struct copy here;
    int r = copy_open(&here, s->q.files, err);

    t.dir = here.path;
    if (r == 0)
        r = list_fetched(&here, &t.m, err);
    buf_clear(&s->block);
    send_manifest_encode(&t.m, &s->block);
    if (r != 0 || buf_ok(&s->block, err) != 0 ||
        send_write_block(s->ssh.to, s->block.data, s->block.len, &s->lost) !=
            0 ||
        send_wanted(s, &t, err) != 0)
        r = -1;
    if (t.kept.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "the program will not find these files of %s in "
                "%s: %s (others are in their place, or the disk is "
                "too full)\n",
                s->q.files, s->there, t.kept.text);
    send_manifest_release(&t.m);
    buf_release(&t.wanted);
    copy_release(&here);
    return r;
}

/* ---- the folder ---------------------------------------------------------- */

/* Passes a block on from standard input, and leaves it in s->block. */
static int
pass_block(struct sender *s, struct err *err)
{
    if (send_read_block(STDIN_FILENO, &s->block, err) != 0)
        return -1;
    return send_write_block(s->ssh.to, s->block.data, s->block.len, &s->lost);
}

static int
take_choice(struct sender *s, struct err *err)
{
    enum send_choice choice;
    struct rd r;

    if (send_owner_answer_all(s->ssh.from, s->ssh.to, &s->lost) != 0 ||
        send_read_block(s->ssh.from, &s->block, &s->lost) != 0)
        return -1;
    rd_init(&r, s->block.data, s->block.len);
    choice = (enum send_choice)rd_u8(&r);
    s->number = rd_u32(&r);
    if (!rd_done(&r) || choice > SEND_OTHER || (s->q.is_fixed && s->number > 0))
        return err_set(err, ERR_PROTO, "the host's answer is malformed");
    s->is_original = choice == SEND_ORIGINAL;
    copies_name(s->there, s->q.there, s->number);
    if (s->number > 1)
        dprintf(STDERR_FILENO,
                JOIN_NOTE "this command has its own copy of the folder, %s\n",
                s->there);
    return choice == SEND_OTHER && *s->q.files ? send_fetched(s, err) : 0;
}

static int
send_all(struct sender *s, struct transfer *t, struct err *err)
{
    if (pass_block(s, err) != 0 ||
        send_request_decode(&s->q, s->block.data, s->block.len, err) != 0 ||
        pass_block(s, err) != 0 ||
        send_manifest_decode(&t->m, s->block.data, s->block.len, err) != 0 ||
        take_choice(s, err) != 0 ||
        (!s->is_original && send_wanted(s, t, err) != 0))
        return -1;
    if (t->kept.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "--send does not replace what was made or changed "
                "there: %s; remove a file from %s to have it sent\n",
                t->kept.text, s->there);
    return 0;
}

static void
tell_result(const struct sender *s)
{
    char size[32];

    if (s->is_original)
        dprintf(STDOUT_FILENO, JOIN_SHARED_FOLDER "\n");
    else
        dprintf(STDOUT_FILENO, SEND_COPY "%u\n", s->number);
    if (s->n_files > 0)
        dprintf(STDERR_FILENO, JOIN_NOTE "sent %zu file%s (%s) to %s\n",
                s->n_files, s->n_files == 1 ? "" : "s",
                str_bytes(size, (double)s->n_bytes), s->there);
}

int
send_run_sender(const char *dir, const char *const *ssh, int *status,
                struct err *err)
{
    struct sender s = {.block = BUF_INIT(SEND_MAX_MANIFEST)};
    struct transfer t = {.dir = dir, .wanted = BUF_INIT(SEND_MAX_FILES)};
    bool has_greeted;
    int r = 0;

    if (piped_start(&s.ssh, ssh, false, err) != 0)
        return -1;
    has_greeted = piped_greet(&s.ssh);
    if (has_greeted)
        r = send_all(&s, &t, err);
    *status = piped_wait(&s.ssh);
    if (s.lost.code != ERR_OK)
        r = *status != 0 ? 0 : err_set(err, s.lost.code, "%s", s.lost.text);
    else if (has_greeted && r == 0 && *status == 0)
        tell_result(&s);
    send_manifest_release(&t.m);
    buf_release(&t.wanted);
    buf_release(&s.block);
    return r;
}
