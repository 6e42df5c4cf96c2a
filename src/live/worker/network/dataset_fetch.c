/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/network/dataset_fetch.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/prepared.h"
#include "net/wire/join.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define POLL_MS 100  /* between checks while another worker receives */
#define OLD_S   3600 /* age of an abandoned HASH.part-XXXXXX */

struct dataset_fetch {
    uv_loop_t *loop;
    uv_timer_t timer;
    uv_fs_t sync;
    bool syncing, closing;
    const struct dataset_fetch_handlers *h;
    void *ctx;
    uint64_t hash;
    char *dir, *path, *part, *lock;
    bool is_own;          /* no other worker writes to `part`, so remove it */
    int lock_fd, part_fd; /* -1: not open */
    bool asked;
    uint64_t got;       /* bytes in `part` */
    struct msg_data at; /* the chunk being received */
    uint8_t chunk[WIRE_MAX_DATA];
};

/* ---- the end ------------------------------------------------------------- */

static void
close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static void
destroy(struct dataset_fetch *f)
{
    close_fd(&f->part_fd);
    close_fd(&f->lock_fd);    /* releases the lock */
    if (f->is_own && f->part) /* a complete file has been renamed */
        (void)unlink(f->part);
    mem_free(f->dir);
    mem_free(f->path);
    mem_free(f->part);
    mem_free(f->lock);
    mem_free(f);
}

static void
on_timer_closed(uv_handle_t *handle)
{
    struct dataset_fetch *f = handle->data;

    f->closing = true;
    if (!f->syncing)
        destroy(f);
}

void
dataset_fetch_close(struct dataset_fetch *f)
{
    if (!f)
        return;
    f->h = NULL;
    uv_close((uv_handle_t *)&f->timer, on_timer_closed);
}

/* Releases the lock first: on_done may take a while. */
static void
done(struct dataset_fetch *f, const struct err *why)
{
    close_fd(&f->part_fd);
    close_fd(&f->lock_fd);
    uv_timer_stop(&f->timer);
    f->h->on_done(f->ctx, f->path, why);
}

static void
fail(struct dataset_fetch *f, const char *what)
{
    struct err err = ERR_INIT;

    err_errno(&err, "%s", what);
    done(f, &err);
}

/* ---- receiving ----------------------------------------------------------- */

static void
ask(struct dataset_fetch *f)
{
    struct msg_fetch m = {.data_hash = f->hash, .offset = f->got};

    f->asked = true;
    f->h->ask(f->ctx, &m);
}

void
dataset_fetch_resume(struct dataset_fetch *f)
{
    if (f->asked && f->part_fd >= 0 && !f->syncing)
        ask(f);
}

int
dataset_fetch_on_body(struct dataset_fetch *f, const struct frame_head *h,
                      const void *body, void **bulk, struct err *err)
{
    if (!f->asked || f->part_fd < 0 || f->syncing)
        return err_set(err, ERR_PROTO, "unexpected DATA");
    if (msg_get_data(&f->at, body, h->body_len, err) != 0)
        return -1;
    if (f->at.offset != f->got || h->bulk_len == 0 ||
        h->bulk_len > sizeof f->chunk ||
        h->bulk_len > f->at.total - f->at.offset)
        return err_set(err, ERR_PROTO, "DATA: not what comes next");
    *bulk = f->chunk;
    return 0;
}

static void
on_synced(uv_fs_t *req)
{
    struct dataset_fetch *f = req->data;
    struct err err = ERR_INIT;
    ssize_t result = req->result;

    uv_fs_req_cleanup(req);
    f->syncing = false;
    if (!f->h) { /* closed meanwhile */
        if (f->closing)
            destroy(f);
        return;
    }
    if (result < 0) {
        err_set(&err, ERR_SYS, "%s: %s", f->part, uv_strerror((int)result));
        done(f, &err);
    } else if (rename(f->part, f->path) != 0) {
        fail(f, f->path);
    } else {
        (void)fs_sync_dir(f->dir, NULL); /* else it is sent once more */
        done(f, &err);
    }
}

void
dataset_fetch_on_frame(struct dataset_fetch *f, const struct frame_head *h)
{
    struct err err = ERR_INIT;
    int rc;

    if (fs_write_all(f->part_fd, f->chunk, (size_t)h->bulk_len, &err) != 0) {
        err_wrap(&err, "%s", f->part);
        done(f, &err);
        return;
    }
    f->got += h->bulk_len;
    if (f->got < f->at.total)
        return;
    f->sync.data = f;
    f->syncing = true;
    rc = uv_fs_fsync(f->loop, &f->sync, f->part_fd, on_synced);
    if (rc < 0) {
        f->syncing = false;
        err_set(&err, ERR_SYS, "%s: %s", f->part, uv_strerror(rc));
        done(f, &err);
    }
}

/* ---- the cache ----------------------------------------------------------- */

/* Removes the files of workers that were killed while they received: nothing
 * has been written to them for OLD_S. */
static void
remove_old_parts(const struct dataset_fetch *f)
{
    const char *part = strrchr(f->part, '/') + 1;
    char **names = NULL;
    size_t n = 0;

    (void)fs_list(f->dir, &names, &n, NULL);
    for (size_t i = 0; i < n; i++) {
        char *path = fs_join(f->dir, names[i]);
        struct stat st;

        if (path && strncmp(names[i], part, strlen(part)) == 0 &&
            stat(path, &st) == 0 && time(NULL) - st.st_mtime > OLD_S)
            (void)unlink(path);
        mem_free(path);
    }
    fs_names_free(names, n);
}

/* Opens a file that no other worker writes to. */
static int
open_own_part(struct dataset_fetch *f)
{
    char *path;

    remove_old_parts(f);
    path = mem_printf("%s-XXXXXX", f->part);
    if (!path) {
        errno = ENOMEM;
        return -1;
    }
    mem_free(f->part);
    f->part = path;
    f->part_fd = mkostemp(path, O_CLOEXEC);
    f->is_own = f->part_fd >= 0;
    fprintf(stderr,
            JOIN_NOTE "%s: the file system has no locks: each worker receives "
                      "the data set, not one for all\n",
            f->dir);
    return f->part_fd;
}

/* The worker that gets the lock receives the data set, unless another one has
 * completed it by then. */
static void
check_cache(uv_timer_t *timer)
{
    struct dataset_fetch *f = timer->data;
    enum fs_lock lock;
    struct err none = ERR_INIT, err = ERR_INIT;

    if (fs_exists(f->path)) {
        done(f, &none);
        return;
    }
    if (f->lock_fd < 0)
        f->lock_fd = open(f->lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (f->lock_fd < 0) {
        fail(f, f->lock);
        return;
    }
    if (fs_lock(f->lock_fd, f->lock, &lock, &err) != 0) {
        done(f, &err);
        return;
    }
    if (lock == FS_LOCKED_BY_OTHER) {
        uv_timer_start(timer, check_cache, POLL_MS, 0);
        return;
    }
    if (fs_exists(f->path)) {
        done(f, &none);
        return;
    }
    f->part_fd =
        lock == FS_HAS_NO_LOCKS
            ? open_own_part(f)
            : open(f->part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (f->part_fd < 0)
        fail(f, f->part);
    else
        ask(f);
}

struct dataset_fetch *
dataset_fetch_new(uv_loop_t *loop, uint64_t data_hash,
                  const struct dataset_fetch_handlers *h, void *ctx,
                  struct err *err)
{
    struct dataset_fetch *f = mem_alloc(1, sizeof *f);

    if (!f) {
        err_nomem(err);
        return NULL;
    }
    f->loop = loop;
    f->hash = data_hash;
    f->h = h;
    f->ctx = ctx;
    f->lock_fd = f->part_fd = -1;
    f->timer.data = f;
    f->dir = prepared_folder(err);
    if (!f->dir || fs_mkdir(f->dir, true, err) != 0)
        goto fail;
    f->path = mem_printf("%s/%016llx", f->dir, (unsigned long long)data_hash);
    f->part = mem_printf("%s.part", f->path ? f->path : "");
    f->lock = mem_printf("%s.lock", f->path ? f->path : "");
    if (!f->path || !f->part || !f->lock) {
        err_nomem(err);
        goto fail;
    }
    uv_timer_init(loop, &f->timer);
    uv_timer_start(&f->timer, check_cache, 0, 0);
    return f;
fail:
    destroy(f);
    return NULL;
}
