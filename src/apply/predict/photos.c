/* SPDX-License-Identifier: Apache-2.0 */
/* Photos: those of a folder, and those whose names come line by line. */
#include "apply/predict/source.h"
#include "apply/predict/stream.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/sets/formats/photo_folder.h"

#include <string.h>

/* ---- folders ------------------------------------------------------------- */

struct folder {
    struct source base;
    struct photo_folder photos;
    size_t next;
};

static int
next_of_folder(struct source *s, struct samples *to, struct err *err)
{
    struct folder *f = (struct folder *)s;

    while (f->next < f->photos.n && !samples_are_full(to))
        if (samples_add_photo(to, f->photos.file[f->next++].path, err) != 0)
            return -1;
    return f->next < f->photos.n;
}

static void
close_folder(struct source *s)
{
    struct folder *f = (struct folder *)s;

    photo_folder_release(&f->photos);
    mem_free(f);
}

struct source *
source_folder(const char *path, struct err *err)
{
    struct folder *f = mem_alloc(1, sizeof *f);

    if (!f) {
        err_nomem(err);
        return NULL;
    }
    f->base = (struct source){next_of_folder, close_folder};
    if (photo_folder_list(&f->photos, path, err) == 0 && f->photos.n > 0)
        return &f->base;
    err_set(err, ERR_CONFIG, "%s: no photos in this folder", path);
    close_folder(&f->base);
    return NULL;
}

/* ---- names --------------------------------------------------------------- */

struct names {
    struct source base;
    struct stream *from;
};

/* The end of the next name: of a line, or a zero as `find -print0` writes. */
static char *
find_end(const struct stream *s)
{
    char *from = s->piece + s->at, *line = memchr(from, '\n', s->n - s->at);
    char *zero = memchr(from, '\0', s->n - s->at);

    return !line || (zero && zero < line) ? zero : line;
}

static int
add_name(const char *from, size_t n, struct samples *to, struct err *err)
{
    char *name;
    int r;

    n -= n > 0 && from[n - 1] == '\r';
    if (n == 0)
        return 0;
    name = mem_printf("%.*s", (int)n, from);
    r = name ? samples_add_photo(to, name, err) : err_nomem(err);
    mem_free(name);
    return r;
}

static int
next_of_names(struct source *source, struct samples *to, struct err *err)
{
    struct stream *s = ((struct names *)source)->from;

    while (!samples_are_full(to)) {
        char *end = find_end(s);
        size_t n = end ? (size_t)(end - s->piece) - s->at : s->n - s->at;

        if (end || (s->is_over && n > 0)) {
            if (add_name(s->piece + s->at, n, to, err) != 0)
                return -1;
            s->at += n + (end != NULL);
            continue;
        }
        if (s->is_over)
            return 0;
        if (to->n > 0)
            break;
        if (stream_fill(s, err) != 0)
            return -1;
        if (!s->is_over && s->n == n)
            return err_set(err, ERR_CONFIG,
                           "a line of %zu bytes, expected names of photos", n);
    }
    return 1;
}

static void
close_names(struct source *s)
{
    mem_free(s);
}

struct source *
source_names(struct stream *from, struct err *err)
{
    struct names *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    *s = (struct names){{next_of_names, close_names}, from};
    return &s->base;
}
