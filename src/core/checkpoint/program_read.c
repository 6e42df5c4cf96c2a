/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the files of a user's program, whose tensors have their own types. */
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/checkpoint/program_state.h"
#include "net/io/blob/blob.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE   ((size_t)16 << 20) /* bytes that are read at a time */
#define ROOM_NS clock_limit(5 * NS_PER_S)
#define BLOCK   ((size_t)8192) /* numbers that are converted at a time */

struct file {
    const char *path;
    int fd;
    uint64_t n_bytes;
    uint64_t *at; /* of each tensor, if it is a model */
    uint8_t *type;
    struct checkpoint_progress *progress; /* may be NULL */
};

/* A pipe in place of the file must not block. */
static int
open_file(struct file *f, struct err *err)
{
    struct stat st;

    f->fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (f->fd < 0 || fstat(f->fd, &st) != 0)
        return err_errno(err, "%s", f->path);
    f->n_bytes = (uint64_t)st.st_size;
    return S_ISREG(st.st_mode)
               ? 0
               : err_set(err, ERR_CONFIG, "%s: not a file", f->path);
}

static int
open_model(struct file *f, const struct segtab *t, struct err *err)
{
    f->at = mem_alloc(t->n, sizeof *f->at);
    f->type = mem_alloc(t->n, 1);
    if (!f->at || !f->type) {
        err_nomem(err);
        return -1;
    }
    return tensors_locate(f->path, t, f->at, f->type, err) == 0
               ? open_file(f, err)
               : -1;
}

static void
close_file(const struct file *f)
{
    if (f->fd >= 0)
        close(f->fd);
    mem_free(f->at);
    mem_free(f->type);
}

static int
read_bytes(const struct file *f, uint64_t at, size_t n, void *to,
           struct err *err)
{
    for (size_t done = 0; done < n;) {
        ssize_t got =
            pread(f->fd, (char *)to + done, n - done < PIECE ? n - done : PIECE,
                  (off_t)(at + done));

        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return err_errno(err, "%s", f->path);
        if (got == 0)
            return err_set(err, ERR_CONFIG, "%s: it has become shorter",
                           f->path);
        done += (size_t)got;
        if (f->progress)
            f->progress->done += (uint64_t)got;
    }
    return 0;
}

static int
read_floats(const struct file *f, size_t i, size_t count, float *to,
            struct err *err)
{
    size_t width = tensors_get_width(f->type[i]);
    float block[BLOCK];

    for (size_t k = 0; k < count; k += BLOCK) {
        size_t n = count - k < BLOCK ? count - k : BLOCK;

        if (read_bytes(f, f->at[i] + k * width, n * width, block, err) != 0)
            return -1;
        program_state_widen(f->type[i], block, n, to + k);
    }
    return 0;
}

int
checkpoint_load_model(const char *file, const struct job *job, float *v,
                      struct err *err)
{
    const struct segtab *t = job_get_segments(job);
    struct file f = {.path = file, .fd = -1};
    int r;

    if (!job_is_program(job))
        return tensors_load(file, t, v, err);
    r = open_model(&f, t, err);
    if (r == 0)
        memset(v, 0, t->n_floats * sizeof *v); /* gaps */
    for (size_t i = 0; r == 0 && i < t->n; i++)
        r = read_floats(&f, i, t->seg[i].count, v + t->seg[i].offset, err);
    close_file(&f);
    return r;
}

/* A lost worker may still be giving its memory back. */
static int
await_room(uint64_t n_bytes, struct err *err)
{
    int64_t end_ns = clock_now_ns() + ROOM_NS;

    while (blob_check_room(n_bytes, BLOB_REQUIRED, NULL) != 0) {
        if (clock_now_ns() > end_ns)
            return blob_check_room(n_bytes, BLOB_REQUIRED, err);
        clock_sleep_until(clock_now_ns() + NS_PER_S / 10);
    }
    return 0;
}

static int
fill_blob(struct checkpoint_reading *x, const struct file *model,
          const struct file *note, struct err *err)
{
    struct program_state s;

    x->progress.total = model->n_bytes + note->n_bytes;
    x->state =
        program_state_new(&s, x->id, x->t, model->type, note->n_bytes, err);
    if (!x->state || await_room(x->state->shm.n_bytes, err) != 0)
        return -1;
    for (size_t i = 0; i < x->t->n; i++)
        if (read_bytes(model, model->at[i],
                       x->t->seg[i].count * tensors_get_width(model->type[i]),
                       x->state->shm.base + s.values.at[i], err) != 0)
            return -1;
    if (read_bytes(note, 0, s.n_note, x->state->shm.base + s.note_at, err) != 0)
        return -1;
    blob_seal(x->state);
    return program_state_hash(x->state, x->t, &x->hash, err);
}

int
checkpoint_read_program_state(const char *path, struct checkpoint_reading *x,
                              struct err *err)
{
    char *model_path = fs_join(path, CHECKPOINT_MODEL);
    char *note_path = fs_join(path, CHECKPOINT_PROGRAM);
    struct file model = {
        .path = model_path, .fd = -1, .progress = &x->progress};
    struct file note = {.path = note_path, .fd = -1, .progress = &x->progress};
    int r = -1;

    if (!model_path || !note_path)
        err_nomem(err);
    else if (open_model(&model, x->t, err) == 0 && open_file(&note, err) == 0 &&
             fill_blob(x, &model, &note, err) == 0)
        r = checkpoint_check_hash(path, x->hash, err);
    if (r != 0)
        blob_drop(&x->state);
    close_file(&model);
    close_file(&note);
    mem_free(model_path);
    mem_free(note_path);
    return r;
}
