/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/fetch.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/owner.h"
#include "hosts/launch/send/place.h"
#include "hosts/launch/ssh.h"
#include "net/wire/join.h"

#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A file has this name until it is whole.  No host can offer it. */
#define PART            SEND_RECORD "-part"
#define ANNOUNCED_BYTES 10000000 /* more take a while */
/* The host has this long for each PACE_BYTES, and for the rest and its exit. */
#define PACE_S           clock_limit(120)
#define PACE_BYTES       4000000
#define BLOCKS_UNCHECKED 64 /* between two looks at the free space */

struct fetcher {
    const struct fetch_task *task;
    int from, to;
    int root; /* task->here; -1: it does not exist yet */
    struct fetch_offer offer;
    struct buf wanted; /* a byte for each offered file */
    struct buf block;
    uint64_t n_blocks; /* of files */
    struct fetch_result *result;
};

static int
read_block(struct fetcher *f, size_t max, struct err *err)
{
    buf_release(&f->block);
    f->block = (struct buf)BUF_INIT(max);
    if (send_read_block(f->from, &f->block, err) != 0)
        return -1;
    if (f->task->on_block)
        f->task->on_block(f->block.len);
    return 0;
}

/* ---- choosing ------------------------------------------------------------ */

/* An earlier session of the run may have fetched it. */
static bool
is_here(const struct fetcher *f, const struct fetch_file *file)
{
    struct send_place p = send_place_open(f->root, file->name, false);
    struct timespec modified = send_get_timespec(file->modified_ns);
    struct stat st;
    bool is = p.dir >= 0 &&
              fstatat(p.dir, p.base, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
              S_ISREG(st.st_mode) && (uint64_t)st.st_size == file->size &&
              st.st_mtim.tv_sec == modified.tv_sec &&
              st.st_mtim.tv_nsec == modified.tv_nsec;

    send_place_close(p);
    return is;
}

static void
note_fate(struct fetch_result *to, struct fetch_file *file,
          enum fetch_fate fate)
{
    const char *name = file->name;

    file->fate = fate;
    send_names_add(&to->names[fate], name);
    if (fate != FETCH_COMES) {
        buf_adds(&to->left, "./"); /* so that no name is an option */
        buf_add(&to->left, name, strlen(name) + 1);
    }
}

/* The folder for the files may not exist yet, but one above it does. */
static uint64_t
get_room(const struct fetcher *f)
{
    char path[PATH_MAX], *folder = path;
    uint64_t room;
    int fd;

    (void)str_printf(path, sizeof path, "%s", f->task->here);
    while ((fd = open(folder, SEND_OPEN_FOLDER)) < 0 &&
           strcmp(folder, ".") != 0 && strcmp(folder, "/") != 0)
        folder = dirname(folder);
    if (fd < 0)
        return UINT64_MAX;
    room = send_get_room(fd);
    close(fd);
    return room;
}

/* Returns the bytes of the wanted files. */
static uint64_t
choose(struct fetcher *f)
{
    const struct send_limit *limit = &f->task->limit;
    uint64_t n_bytes = 0, n_files = 0, room = get_room(f);

    for (size_t i = 0; i < f->offer.n; i++) {
        struct fetch_file *file = &f->offer.v[i];

        f->wanted.data[i] = false;
        if (file->fate != FETCH_COMES || is_here(f, file)) {
            note_fate(f->result, file, file->fate);
        } else if (file->size > limit->bytes - n_bytes ||
                   n_files == limit->files) {
            note_fate(f->result, file, FETCH_OVER_LIMIT);
        } else if (file->size > room - n_bytes) {
            note_fate(f->result, file, FETCH_NO_ROOM);
        } else {
            f->wanted.data[i] = true;
            n_bytes += file->size;
            n_files++;
        }
    }
    return n_bytes;
}

/* ---- writing ------------------------------------------------------------- */

/* Copies blocks into the descriptor until the file is whole or given up.
 * Other hosts may fill the same disk meanwhile. */
static int
copy(struct fetcher *f, uint64_t left, int fd, bool *is_whole, struct err *err)
{
    for (; left > 0; left -= f->block.len) {
        if (read_block(f, left < SEND_BLOCK ? left : SEND_BLOCK, err) != 0 ||
            send_append_content(fd, f->block.data, f->block.len, err) != 0)
            return -1;
        if (f->n_blocks++ % BLOCKS_UNCHECKED == 0 &&
            send_get_room(f->root) < left - f->block.len)
            return err_set(err, ERR_SYS, "the disk of the run is nearly full");
        if (f->block.len == 0)
            break;
    }
    *is_whole = left == 0;
    return 0;
}

/* False: a file is in the place of one of its folders, or the reverse. */
static bool
name_part(const struct fetcher *f, const char *name)
{
    struct send_place p = send_place_open(f->root, name, true);
    bool is_named = p.dir >= 0 && renameat(f->root, PART, p.dir, p.base) == 0;

    send_place_close(p);
    return is_named;
}

static int
open_part(struct fetcher *f, struct err *err)
{
    const char *here = f->task->here;
    int fd = -1;

    if (f->root < 0 && fs_mkdir(here, true, err) == 0)
        f->root = open(here, SEND_OPEN_FOLDER);
    if (f->root >= 0) {
        (void)unlinkat(f->root, PART, 0);
        fd = openat(f->root, PART, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    0666);
    }
    return fd < 0 ? err_errno(err, "%s", here) : fd;
}

static int
take_file(struct fetcher *f, const struct fetch_file *file,
          enum fetch_fate *fate, struct err *err)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                     send_get_timespec(file->modified_ns)};
    int fd = open_part(f, err), r;
    bool is_whole = false;

    if (fd < 0)
        return -1;
    r = copy(f, file->size, fd, &is_whole, err);
    (void)futimens(fd, times);
    if (close(fd) != 0)
        r = err_errno(err, "%s", f->task->here);
    if (r == 0 && !is_whole)
        *fate = FETCH_CHANGED;
    else if (r == 0)
        *fate = name_part(f, file->name) ? FETCH_COMES : FETCH_NAME_TAKEN;
    if (*fate != FETCH_COMES)
        (void)unlinkat(f->root, PART, 0);
    return r;
}

/* Tells the host which files are here.  If it does not hear that, it keeps them
 * all. */
static void
confirm(struct fetcher *f)
{
    for (size_t i = 0; i < f->offer.n; i++)
        f->wanted.data[i] = (char)(f->offer.v[i].fate == FETCH_COMES);
    if (f->task->has_failed)
        buf_u8(&f->wanted, 1);
    if (send_write_block(f->to, f->wanted.data, f->wanted.len, NULL) == 0)
        (void)send_owner_answer_all(f->from, f->to, NULL);
}

static int
take_files(struct fetcher *f, struct err *err)
{
    uint64_t n_bytes = choose(f);
    int r = send_write_block(f->to, f->wanted.data, f->offer.n, err);

    if (f->task->on_begin)
        f->task->on_begin(f->task, n_bytes);
    for (size_t i = 0; i < f->offer.n; i++) {
        enum fetch_fate fate = FETCH_BROKEN_OFF;

        if (!f->wanted.data[i])
            continue;
        if (r == 0)
            r = take_file(f, &f->offer.v[i], &fate, err);
        note_fate(f->result, &f->offer.v[i], fate);
    }
    f->result->n_omitted = f->offer.n_omitted;
    if (r == 0)
        confirm(f);
    return r;
}

static int
ask_for_offer(struct fetcher *f, struct err *err)
{
    const struct fetch_task *t = f->task;

    if (send_write_block(f->to, t->there, strlen(t->there), err) != 0 ||
        send_write_block(f->to, t->claim, strlen(t->claim), err) != 0 ||
        read_block(f, FETCH_MAX_OFFER, err) != 0 ||
        fetch_offer_decode(&f->offer, f->block.data, f->block.len, err) != 0)
        return -1;
    return buf_grow(&f->wanted, f->offer.n) ? 0 : err_nomem(err);
}

int
fetch_take(const struct fetch_task *t, int from, int to,
           struct fetch_result *result, struct err *err)
{
    struct fetcher f = {.task = t,
                        .from = from,
                        .to = to,
                        .root = open(t->here, SEND_OPEN_FOLDER),
                        .wanted = BUF_INIT(SEND_MAX_FILES + 1),
                        .result = result};
    int r;

    *result = (struct fetch_result){.left = BUF_INIT(FETCH_MAX_OFFER)};
    r = ask_for_offer(&f, err) == 0 ? take_files(&f, err) : -1;
    if (f.root >= 0)
        close(f.root);
    fetch_offer_release(&f.offer);
    buf_release(&f.wanted);
    buf_release(&f.block);
    return r;
}

/* ---- the process --------------------------------------------------------- */

static struct ticker *ticker; /* the process makes one transfer */

static void
announce(const struct fetch_task *t, uint64_t n_bytes)
{
    char size[32];

    ticker =
        piped_show_transfer("fetching the program's files", n_bytes, false);
    if (n_bytes > ANNOUNCED_BYTES)
        dprintf(STDERR_FILENO, JOIN_NOTE "fetching %s from %s\n",
                str_bytes(size, (double)n_bytes), t->there);
}

static void
on_alarm(int signum)
{
    static const char text[] = "the host sends too slowly, or not at all\n";

    (void)signum;
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    _exit(ERR_SYS);
}

static void
set_alarm(void)
{
    (void)signal(SIGALRM, on_alarm);
    alarm((unsigned)PACE_S + 1);
}

/* A trickle of small blocks does not put the alarm off. */
static void
keep_pace(size_t n_bytes)
{
    static size_t since_alarm; /* the alarm belongs to the process, too */

    since_alarm += n_bytes;
    if (since_alarm < PACE_BYTES)
        return;
    since_alarm = 0;
    set_alarm();
}

int
fetch_run_fetcher(struct fetch_task t, const char *const *ssh, int *status,
                  struct err *err)
{
    struct fetch_result result = {0};
    struct err why = ERR_INIT;
    struct piped giver;
    bool has_greeted;
    int r = 0;

    t.on_begin = announce;
    t.on_block = keep_pace;
    if (piped_start(&giver, ssh, false, err) != 0)
        return -1;
    set_alarm();
    has_greeted = piped_pass_lines(&giver, JOIN_GREETING);
    if (has_greeted)
        r = fetch_take(&t, giver.from, giver.to, &result, &why);
    ticker_stop(ticker);
    *status = piped_wait(&giver);
    if (r != 0 && ssh_has_died(*status)) /* the launcher tries again */
        r = 0;
    else if (has_greeted)
        fetch_tell(&t, &result);
    buf_release(&result.left);
    return r == 0 ? 0 : err_set(err, why.code, "%s", why.text);
}
