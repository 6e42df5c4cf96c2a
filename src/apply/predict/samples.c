/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/samples.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "data/sets/photo.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

int
samples_init(struct samples *s, size_t cap, size_t sample_bytes,
             struct err *err)
{
    *s = (struct samples){.cap = cap, .sample_bytes = sample_bytes};
    s->v = mem_alloc(cap, sizeof *s->v);
    s->x = mem_alloc_aligned(cap * sample_bytes);
    if (s->v && s->x)
        return 0;
    samples_release(s);
    return err_nomem(err);
}

void
samples_drop(struct samples *s, size_t first)
{
    for (size_t i = first; i < s->n; i++) {
        /* NOLINTNEXTLINE(*NullDereference): n is 0 where v is NULL. */
        mem_free(s->v[i].file);
        mem_free(s->v[i].why);
    }
    s->n = first;
}

void
samples_release(struct samples *s)
{
    samples_drop(s, 0);
    mem_free(s->v);
    mem_free(s->x);
    *s = (struct samples){.n = 0};
}

void *
samples_add(struct samples *s, const char *file, enum place_kind kind,
            uint64_t place, struct err *err)
{
    struct sample one = {
        .file = mem_strdup(file), .kind = kind, .place = place};

    if (!one.file) {
        err_nomem(err);
        return NULL;
    }
    s->v[s->n] = one;
    return s->x + s->n++ * s->sample_bytes;
}

/* ---- samples without numbers --------------------------------------------- */

/* The text of an error may begin with the name of the file, or with its line:
 * "t.csv: an empty table", "t.csv:3: 5 cells, expected 4" */
static int
refuse(struct sample *s, const char *why, struct err *err)
{
    size_t n = strlen(s->file);

    if (!strncmp(why, s->file, n) && !strncmp(why + n, ": ", 2)) {
        why += n + 2;
    } else if (!strncmp(why, s->file, n) && why[n] == ':' &&
               isdigit((unsigned char)why[n + 1])) {
        char *end;
        uint64_t line = strtoull(why + n + 1, &end, 10);

        if (!strncmp(end, ": ", 2)) {
            why = end + 2;
            s->place = line;
            s->kind = PLACE_LINE;
        }
    }
    s->why = mem_strdup(why);
    return s->why ? 0 : err_nomem(err);
}

int
samples_refuse(struct samples *s, const struct err *why, struct err *err)
{
    return refuse(&s->v[s->n - 1], why->text, err);
}

int
samples_add_refused(struct samples *s, const char *file, const struct err *why,
                    struct err *err)
{
    return samples_add(s, file, PLACE_NONE, 0, err)
               ? samples_refuse(s, why, err)
               : -1;
}

/* ---- photos -------------------------------------------------------------- */

int
samples_add_photo(struct samples *s, const char *path, struct err *err)
{
    if (!samples_add(s, path, PLACE_NONE, 0, err))
        return -1;
    s->v[s->n - 1].is_waiting = true;
    s->n_waiting++;
    return 0;
}

int
samples_add_photo_as(struct samples *s, const char *name, const char *path,
                     const struct image_size *size, struct err *err)
{
    struct err why = ERR_INIT;
    uint8_t *x = samples_add(s, name, PLACE_NONE, 0, err);

    if (!x)
        return -1;
    if (photo_read(path, size, x, &why) == 0)
        return 0;
    return why.code == ERR_NOMEM ? err_nomem(err)
                                 : samples_refuse(s, &why, err);
}

struct photo_task {
    struct samples *s;
    const struct image_size *size;
    bool no_memory;
};

static void
read_one(void *ctx, unsigned i)
{
    struct photo_task *t = ctx;
    struct sample *s = &t->s->v[i];
    struct err why = ERR_INIT;

    if (!s->is_waiting)
        return;
    s->is_waiting = false;
    if (photo_read(s->file, t->size,
                   (uint8_t *)t->s->x + i * t->s->sample_bytes, &why) == 0)
        return;
    if (why.code == ERR_NOMEM || refuse(s, why.text, NULL) != 0)
        __atomic_store_n(&t->no_memory, true, __ATOMIC_RELAXED);
}

int
samples_read_photos(struct samples *s, const struct image_size *size,
                    struct thread_pool *pool, struct err *err)
{
    struct photo_task t = {.s = s, .size = size};

    if (s->n_waiting == 0)
        return 0;
    thread_pool_run(pool, (unsigned)s->n, read_one, &t);
    s->n_waiting = 0;
    return t.no_memory ? err_nomem(err) : 0;
}
