/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/spool.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_HELD   ((size_t)1 << 20)
#define MAX_STORED ((off_t)1 << 30)
#define PIECE      ((size_t)64 << 10) /* of the file, read at once */
/* A write waits so long for a reader that has kept up so far.  So a process
 * that is killed has normally said all that it has printed. */
#define PATIENCE_NS (NS_PER_S / 10)

/* The bytes for one pipe or terminal.  Their order is: piece, held, the file,
 * the lost ones. */
struct spool {
    FILE *own; /* the old stream */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct buf piece; /* which the thread is writing */
    struct buf held;
    int file;       /* -1: none is needed */
    off_t from, to; /* the part of it that waits */
    uint64_t n_lost;
    bool is_behind; /* some bytes are not written yet */
    bool has_failed, ends;
};

/* These are stdout and stderr.  If both lead to the same place, they share a
 * spool, which keeps their order. */
static struct stream {
    FILE *own, *spooled; /* spooled is NULL if it was not replaced */
    struct spool *spool;
} streams[2];

/* ---- the thread ---------------------------------------------------------- */

static void
take_stored(struct spool *s)
{
    size_t n =
        s->to - s->from < (off_t)PIECE ? (size_t)(s->to - s->from) : PIECE;
    char *to = buf_grow(&s->piece, n);

    if (to && pread(s->file, to, n, s->from) == (ssize_t)n) {
        s->from += (off_t)n;
    } else {
        buf_clear(&s->piece);
        s->n_lost += (uint64_t)(s->to - s->from);
        s->from = s->to;
    }
    if (s->from < s->to)
        return;
    close(s->file);
    s->file = -1;
    s->from = s->to = 0;
}

/* False: nothing waits. */
static bool
take_piece(struct spool *s)
{
    struct buf empty;
    char size[32];

    buf_clear(&s->piece);
    if (s->held.len > 0) {
        empty = s->piece;
        s->piece = s->held;
        s->held = empty;
    } else if (s->to > 0) {
        take_stored(s);
    } else if (s->n_lost > 0) {
        buf_addf(&s->piece,
                 "\nebsp: warning: %s of output are left out here, because "
                 "nobody has read it and $TMPDIR has no more room; the run's "
                 "log has what its programs have printed\n",
                 str_bytes(size, (double)s->n_lost));
        s->n_lost = 0;
    } else {
        return false;
    }
    return true;
}

static void *
drain(void *ctx)
{
    struct spool *s = ctx;

    pthread_mutex_lock(&s->lock);
    while (s->is_behind || !s->ends) {
        if (!take_piece(s)) {
            s->is_behind = false;
            pthread_cond_broadcast(&s->changed);
            if (!s->ends)
                pthread_cond_wait(&s->changed, &s->lock);
            continue;
        }
        pthread_mutex_unlock(&s->lock);
        if (fs_write_all(fileno(s->own), s->piece.data, s->piece.len, NULL) !=
            0)
            s->has_failed = true;
        pthread_mutex_lock(&s->lock);
    }
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* ---- writing ------------------------------------------------------------- */

static bool
hold(struct spool *s, const char *bytes, size_t n)
{
    if (s->to > 0 || s->held.len + n > MAX_HELD)
        return false;
    buf_add(&s->held, bytes, n);
    return !s->held.bad;
}

static bool
store(struct spool *s, const char *bytes, size_t n)
{
    const char *dir = getenv("TMPDIR");

    if (s->file < 0)
        s->file = open(dir && *dir ? dir : "/var/tmp",
                       O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (s->file < 0 || s->to > MAX_STORED ||
        pwrite(s->file, bytes, n, s->to) != (ssize_t)n)
        return false;
    s->to += (off_t)n;
    return true;
}

static void
await_reader(struct spool *s)
{
    int64_t end_ns = clock_real_ns() + PATIENCE_NS;
    const struct timespec end = {end_ns / NS_PER_S, end_ns % NS_PER_S};

    while (s->is_behind &&
           pthread_cond_timedwait(&s->changed, &s->lock, &end) == 0)
        ;
}

static ssize_t
add(void *ctx, const char *bytes, size_t n)
{
    struct spool *s = ctx;
    bool was_behind;

    pthread_mutex_lock(&s->lock);
    if (s->n_lost > 0 || (!hold(s, bytes, n) && !store(s, bytes, n)))
        s->n_lost += n;
    was_behind = s->is_behind;
    s->is_behind = true;
    pthread_cond_broadcast(&s->changed);
    if (!was_behind)
        await_reader(s);
    pthread_mutex_unlock(&s->lock);
    return (ssize_t)n;
}

/* ---- life ---------------------------------------------------------------- */

static struct spool *
start(FILE *own)
{
    struct spool *s = mem_alloc(1, sizeof *s);
    sigset_t all, before;
    bool runs;

    if (!s)
        return NULL;
    *s = (struct spool){.own = own,
                        .lock = PTHREAD_MUTEX_INITIALIZER,
                        .changed = PTHREAD_COND_INITIALIZER,
                        .piece = BUF_INIT(2 * MAX_HELD),
                        .held = BUF_INIT(2 * MAX_HELD),
                        .file = -1};
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    runs = pthread_create(&s->thread, NULL, drain, s) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (runs)
        return s;
    mem_free(s);
    return NULL;
}

static void
stop(struct spool *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->lock);
    s->ends = true;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    pthread_join(s->thread, NULL);
    if (s->has_failed) /* it fails again when it is flushed */
        (void)fputc('\n', s->own);
    if (s->file >= 0)
        close(s->file);
    buf_release(&s->piece);
    buf_release(&s->held);
    mem_free(s);
}

/* Returns the stream to print to.  `shared` may be NULL. */
static FILE *
replace(struct stream *t, FILE *own, struct spool *shared, int buffering)
{
    struct stat st;

    *t = (struct stream){.own = own};
    if (fflush(own) != 0 || fstat(fileno(own), &st) != 0 || S_ISREG(st.st_mode))
        return own;
    t->spool = shared ? shared : start(own);
    if (t->spool)
        t->spooled =
            fopencookie(t->spool, "w", (cookie_io_functions_t){.write = add});
    if (!t->spooled)
        return own;
    (void)setvbuf(t->spooled, NULL, buffering, 0);
    return t->spooled;
}

void
spool_begin(void)
{
    struct stat out, errors;
    bool is_shared = fstat(STDOUT_FILENO, &out) == 0 &&
                     fstat(STDERR_FILENO, &errors) == 0 &&
                     out.st_dev == errors.st_dev && out.st_ino == errors.st_ino;

    stdout = replace(&streams[0], stdout, NULL,
                     isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF);
    stderr = replace(&streams[1], stderr, is_shared ? streams[0].spool : NULL,
                     _IONBF);
}

void
spool_end(void)
{
    if (!streams[0].own)
        return;
    stdout = streams[0].own;
    stderr = streams[1].own;
    for (size_t i = 0; i < ARRAY_LEN(streams); i++)
        if (streams[i].spooled)
            (void)fclose(streams[i].spooled);
    if (streams[1].spool != streams[0].spool)
        stop(streams[1].spool);
    stop(streams[0].spool);
    streams[0] = streams[1] = (struct stream){0};
}

int
spool_get_fd(FILE *f)
{
    for (size_t i = 0; i < ARRAY_LEN(streams); i++)
        if (f == streams[i].spooled)
            return fileno(streams[i].own);
    return fileno(f);
}
