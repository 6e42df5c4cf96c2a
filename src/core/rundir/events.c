/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/events.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "core/rundir/events_pack.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FLUSH_BYTES ((size_t)64 << 10)
#define NS_DECIMALS 9 /* of a second */

struct events {
    int fd;
    int64_t start_ns;
    char *path;
    struct buf b;
    size_t whole;                 /* bytes in b that form complete events */
    size_t flush_at;              /* bytes in b at which it is written */
    struct err stuck;             /* why b cannot be written at present */
    struct err failed;            /* why events were lost */
    int64_t pack_at;              /* size of the file at which it is packed */
    struct events_packer *packer; /* NULL: none is at work */
    /* The writer of a task has only b, in which it builds one event. */
    struct events *stream;
    uint32_t task;
};

/* A run that has packed its events has replaced the file with its lock. */
static bool
is_replaced(const struct events *e)
{
    struct stat opened, named;

    return fstat(e->fd, &opened) == 0 && stat(e->path, &named) == 0 &&
           opened.st_ino != named.st_ino;
}

/* Keeps a second run out of the directory, as two would ruin each other's
 * files.  The lock ends with the process; without locks in the file system the
 * check is skipped. */
static int
lock(const struct events *e, struct err *err)
{
    enum fs_lock lock;

    if (fs_lock(e->fd, e->path, &lock, NULL) == 0 &&
        (lock == FS_LOCKED_BY_OTHER || is_replaced(e)))
        return err_set(err, ERR_SYS, "%s: another ebsp train is running there",
                       e->path);
    return 0;
}

/* Removes a partial line, which a killed process may leave. */
static int
cut_torn_line(const struct events *e, struct err *err)
{
    off_t end = lseek(e->fd, 0, SEEK_END), whole = end;
    char last = '\n';

    while (whole > 0 && pread(e->fd, &last, 1, whole - 1) == 1 && last != '\n')
        whole--;
    if (end < 0 || (whole < end && ftruncate(e->fd, whole) != 0))
        return err_errno(err, "%s", e->path);
    return 0;
}

struct events *
events_open(const char *path, bool append, int64_t start_ns, struct err *err)
{
    struct events *e = mem_alloc(1, sizeof *e);
    int flags = O_RDWR | O_CREAT | O_CLOEXEC | (append ? O_APPEND : O_EXCL);

    if (!e || !(e->path = mem_strdup(path))) {
        mem_free(e);
        err_nomem(err);
        return NULL;
    }
    e->b.max = (size_t)64 << 20;
    e->start_ns = start_ns;
    e->flush_at = FLUSH_BYTES;
    e->pack_at = events_pack_get_limit();
    e->fd = open(path, flags, 0666);
    if (e->fd < 0) {
        err_errno(err, "%s", path);
    } else if (lock(e, err) == 0 && cut_torn_line(e, err) == 0) {
        return e;
    } else {
        close(e->fd);
    }
    mem_free(e->path);
    mem_free(e);
    return NULL;
}

struct events *
events_open_task(struct events *stream, uint32_t task, struct err *err)
{
    struct events *e = mem_alloc(1, sizeof *e);

    if (e)
        *e = (struct events){.start_ns = stream->start_ns,
                             .b = BUF_INIT(stream->b.max),
                             .stream = stream,
                             .task = task};
    else
        err_nomem(err);
    return e;
}

void
events_close_task(struct events *e)
{
    if (e)
        buf_release(&e->b);
    mem_free(e);
}

/* A packing that has failed is tried again when the file has grown further. */
static void
finish_packing(struct events *e)
{
    int fd = events_packer_finish(e->packer);

    e->packer = NULL;
    if (fd < 0)
        return;
    close(e->fd);
    e->fd = fd;
    e->pack_at = events_pack_get_limit();
}

/* The file has to end with a complete line. */
static void
pack_if_due(struct events *e)
{
    int64_t size = lseek(e->fd, 0, SEEK_CUR);

    if (e->packer && events_packer_is_done(e->packer)) {
        finish_packing(e);
    } else if (!e->packer && size >= e->pack_at) {
        e->packer = events_packer_new(e->fd, e->path, size);
        e->pack_at = size + events_pack_get_limit();
    }
}

/* Bytes that cannot be written stay in the buffer and are written later, so
 * nothing is lost unless the buffer gets too long.  Returns whether the file
 * has grown and has all events. */
static bool
write_buffer(struct events *e)
{
    size_t done = 0;
    bool lost = e->b.bad;

    if (e->b.len == 0 && !lost)
        return false;
    if (lost) { /* the last event is incomplete */
        e->b.len = e->whole;
        e->b.bad = false;
    }
    err_clear(&e->stuck);
    while (done < e->b.len) {
        ssize_t n = write(e->fd, e->b.data + done, e->b.len - done);

        if (n > 0)
            done += (size_t)n;
        else if (n == 0 || errno != EINTR)
            break;
    }
    if (done < e->b.len)
        err_errno(&e->stuck, "%s", e->path);
    if (lost && e->stuck.code == ERR_OK)
        err_nomem(&e->failed);
    else if (lost)
        err_set(&e->failed, e->stuck.code, "%s", e->stuck.text);
    if (done > 0)
        memmove(e->b.data, e->b.data + done, e->b.len - done);
    e->b.len -= done;
    e->whole = e->b.len;
    e->flush_at = e->b.len + FLUSH_BYTES;
    return done > 0 && e->b.len == 0;
}

void
events_flush(struct events *e)
{
    if (e && e->stream)
        e = e->stream;
    if (e && write_buffer(e))
        pack_if_due(e);
}

int
events_check(const struct events *e, struct err *err)
{
    const struct err *why;

    if (!e || (e->failed.code == ERR_OK && e->stuck.code == ERR_OK))
        return 0;
    why = e->failed.code ? &e->failed : &e->stuck;
    return err_set(err, why->code, "%s", why->text);
}

/* It begins no packing, so the last events of a run stay in events.jsonl.  A
 * reader that begins at the stream's end then needs no events.pack. */
int
events_sync(struct events *e, struct err *err)
{
    if (!e)
        return 0;
    (void)write_buffer(e);
    if (e->packer)
        finish_packing(e);
    if (fsync(e->fd) != 0 && errno != EINVAL && errno != EROFS)
        err_errno(&e->failed, "%s: fsync", e->path);
    return events_check(e, err);
}

int
events_close(struct events *e, struct err *err)
{
    int r;

    if (!e)
        return 0;
    (void)events_sync(e, NULL);
    if (close(e->fd) != 0)
        err_errno(&e->failed, "%s", e->path);
    r = events_check(e, err);
    buf_release(&e->b);
    mem_free(e->path);
    mem_free(e);
    return r;
}

/* Adds v / 10^decimals.  A step of a run writes some 70 numbers, on which
 * printf would spend a fifth of the coordinator's time if the model is small.
 */
static void
add_signed(struct buf *b, int64_t v, int decimals)
{
    if (v < 0)
        buf_adds(b, "-");
    buf_add_decimal(b, v < 0 ? 0 - (uint64_t)v : (uint64_t)v, decimals);
}

/* Returns the buffer, in which the value has to follow. */
static struct buf *
add_key(struct events *e, const char *key)
{
    buf_adds(&e->b, ",\"");
    buf_adds(&e->b, key);
    buf_adds(&e->b, "\":");
    return &e->b;
}

void
events_begin(struct events *e, int64_t now_ns, const char *kind)
{
    if (!e)
        return;
    buf_adds(&e->b, "{\"t\":");
    /* The time is written exactly, because a replay passes it to the policy. */
    add_signed(&e->b, now_ns - e->start_ns, NS_DECIMALS);
    buf_adds(add_key(e, "event"), "\"");
    buf_adds(&e->b, kind);
    buf_adds(&e->b, "\"");
}

void
events_int(struct events *e, const char *key, int64_t v)
{
    if (e)
        add_signed(add_key(e, key), v, 0);
}

void
events_uint(struct events *e, const char *key, uint64_t v)
{
    if (e)
        buf_add_decimal(add_key(e, key), v, 0);
}

void
events_num(struct events *e, const char *key, double v)
{
    if (!e)
        return;
    if (isfinite(v))
        buf_addf(add_key(e, key), "%.17g", v);
    else
        buf_adds(add_key(e, key), "null");
}

void
events_seconds(struct events *e, const char *key, int64_t ns)
{
    if (e)
        add_signed(add_key(e, key), ns, NS_DECIMALS);
}

void
events_str(struct events *e, const char *key, const char *v)
{
    json_t *text = e ? json_text(v) : NULL;

    if (!e)
        return;
    (void)add_key(e, key);
    if (!text || json_dump(text, 0, &e->b, NULL) != 0)
        buf_adds(&e->b, "null");
    json_decref(text);
}

void
events_hex(struct events *e, const char *key, uint64_t v)
{
    if (e)
        buf_addf(add_key(e, key), "\"%016" PRIx64 "\"", v);
}

void
events_json(struct events *e, const char *key, const char *v)
{
    if (e)
        buf_adds(add_key(e, key), v);
}

void
events_task(struct events *e, uint32_t task)
{
    if (e && !e->stream && task > 0)
        events_uint(e, "task", task);
}

/* Moves the open event of a task into the stream, and returns that. */
static struct events *
hand_over(struct events *e)
{
    events_uint(e, "task", e->task);
    buf_add(&e->stream->b, e->b.data, e->b.len);
    e->stream->b.bad |= e->b.bad;
    buf_clear(&e->b);
    return e->stream;
}

void
events_end(struct events *e)
{
    if (!e)
        return;
    if (e->stream)
        e = hand_over(e);
    buf_adds(&e->b, "}\n");
    if (!e->b.bad)
        e->whole = e->b.len;
    if (e->b.len >= e->flush_at || e->b.bad)
        events_flush(e);
}
