/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/inputs.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/image/image.h"
#include "data/table/foreign.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void
inputs_init(struct inputs *in, struct model_signature *m, char *const *path,
            size_t n)
{
    *in = (struct inputs){.m = m, .path = path, .n = n, .kept = -1};
    in->stream.fd = -1;
}

static void
close_source(struct inputs *in)
{
    if (in->source)
        in->source->close(in->source);
    in->source = NULL;
    stream_release(&in->stream);
    if (in->stream.fd > STDIN_FILENO)
        close(in->stream.fd);
    in->stream.fd = -1;
    if (in->kept >= 0)
        close(in->kept);
    in->kept = -1;
}

void
inputs_release(struct inputs *in)
{
    close_source(in);
}

/* ---- what it is ---------------------------------------------------------- */

enum form { FORM_OTHER, FORM_PHOTO, FORM_ARRAY, FORM_ARRAYS, FORM_GZIP };

static bool
begins(const char *head, size_t n, const char *mark, size_t n_mark)
{
    return n >= n_mark && memcmp(head, mark, n_mark) == 0;
}

static enum form
recognize(const struct model_signature *m, const char *head, size_t n)
{
    const struct foreign *f = foreign_find(head, n);
    enum foreign_kind kind = f ? f->kind : FOREIGN_OTHER;

    /* The head is too short to show the names in a zip archive. */
    if (m->takes_arrays && begins(head, n, "PK\3\4", 4))
        return FORM_ARRAYS;
    return kind == FOREIGN_NPY              ? FORM_ARRAY
           : kind == FOREIGN_NPZ            ? FORM_ARRAYS
           : begins(head, n, "\x1f\x8b", 2) ? FORM_GZIP
           : image_is_one(head, n)          ? FORM_PHOTO
                                            : FORM_OTHER;
}

static const char *
expected(const struct model_signature *m)
{
    return m->takes_rows     ? "tables"
           : m->takes_photos ? "photos, or arrays of them"
                             : "arrays of NumPy (.npy)";
}

static int
refuse_form(const struct inputs *in, const char *name, enum form form,
            struct err *err)
{
    return err_set(err, ERR_CONFIG, "%s: %s; the model reads %s", name,
                   form == FORM_PHOTO   ? "a photo"
                   : form == FORM_OTHER ? "no array"
                                        : "an array",
                   expected(in->m));
}

/* A file that lies at `path`: 0 and its source, or *is_photo. */
static int
open_form(struct inputs *in, const char *name, const char *path, enum form form,
          bool *is_photo, struct err *err)
{
    const struct model_signature *m = in->m;
    bool is_array = form == FORM_ARRAY || form == FORM_ARRAYS ||
                    (form == FORM_GZIP && !m->takes_rows);

    if (is_array && m->takes_arrays)
        in->source = source_array(name, path, form == FORM_ARRAYS, in->m, err);
    else if (m->takes_rows && !is_array && form != FORM_PHOTO)
        in->source = source_rows(name, path, in->m, err);
    else if (m->takes_photos && !is_array)
        *is_photo = true;
    else
        return refuse_form(in, name, form, err);
    return in->source || *is_photo ? 0 : -1;
}

/* ---- streams ------------------------------------------------------------- */

/* Reads the beginning, but does not wait for more than a line of text. */
static int
look(struct stream *s, struct err *err)
{
    do {
        if (stream_fill(s, err) != 0)
            return -1;
    } while (!s->is_over && s->n < IMAGE_HEAD &&
             !(s->piece[0] >= ' ' && memchr(s->piece, '\n', s->n)));
    return 0;
}

/* A photo, an array or a compressed table is a file first. */
static int
open_kept(struct inputs *in, const char *name, enum form form,
          struct samples *to, struct err *err)
{
    char path[64];
    bool is_photo = false;

    in->kept = stream_keep(&in->stream, err);
    if (in->kept < 0)
        return -1;
    snprintf(path, sizeof path, "/proc/self/fd/%d", in->kept);
    if (open_form(in, name, path, form, &is_photo, err) != 0)
        return -1;
    return is_photo ? samples_add_photo_as(to, name, path, &in->m->photo, err)
                    : 0;
}

static int
open_stream(struct inputs *in, const char *name, int fd, struct samples *to,
            struct err *err)
{
    struct stream *s = &in->stream;
    enum form form;

    if (stream_init(s, fd, err) != 0 || look(s, err) != 0)
        return -1;
    form = recognize(in->m, s->piece, s->n);
    if (form != FORM_OTHER)
        return open_kept(in, name, form, to, err);
    if (in->m->takes_rows)
        in->source = source_live_rows(name, s, in->m, err);
    else if (in->m->takes_photos)
        in->source = source_names(s, err);
    else
        return refuse_form(in, name, form, err);
    return in->source ? 0 : -1;
}

/* ---- files --------------------------------------------------------------- */

static int
open_file(struct inputs *in, const char *path, struct samples *to,
          struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    char head[IMAGE_HEAD];
    bool is_photo = false;
    struct stat st;
    ssize_t n;

    if (fd < 0 || fstat(fd, &st) != 0) {
        err_errno(err, "%s", path);
        if (fd >= 0)
            close(fd);
        return -1;
    }
    if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
        return open_stream(in, path, fd, to, err);
    n = read(fd, head, sizeof head);
    close(fd);
    if (S_ISDIR(st.st_mode)) {
        in->source = in->m->takes_photos ? source_folder(path, err) : NULL;
        return in->source ? 0
                          : err_set(err, ERR_CONFIG,
                                    "%s: a folder; the model reads %s", path,
                                    expected(in->m));
    }
    if (open_form(in, path, path, recognize(in->m, head, n < 0 ? 0 : (size_t)n),
                  &is_photo, err) != 0)
        return -1;
    return is_photo ? samples_add_photo(to, path, err) : 0;
}

static bool
is_standard_input(const char *path)
{
    return strcmp(path, "-") == 0;
}

/* What people are told. */
static const char *
name_of(const char *path)
{
    return is_standard_input(path) ? "stdin" : path;
}

/* What cannot be read takes the place of its samples; the others go on. */
static int
add_error(struct inputs *in, const struct err *why, struct samples *to,
          struct err *err)
{
    if (why->code == ERR_NOMEM)
        return err_nomem(err);
    close_source(in);
    return samples_add_refused(to, name_of(in->path[in->next - 1]), why, err);
}

int
inputs_next(struct inputs *in, struct samples *to, struct err *err)
{
    while (!samples_are_full(to)) {
        struct err why = ERR_INIT;
        int r;

        if (in->source) {
            r = in->source->next(in->source, to, &why);
            if (r == 1)
                return 1;
            if (r == 0)
                close_source(in);
        } else {
            const char *path = in->path[in->next];

            if (in->next == in->n ||
                (is_standard_input(path) && to->n > 0)) /* answer these first */
                break;
            in->next++;
            r = is_standard_input(path)
                    ? open_stream(in, name_of(path), STDIN_FILENO, to, &why)
                    : open_file(in, path, to, &why);
            if (r == 0 && !in->source)
                close_source(in);
        }
        if (r < 0 && add_error(in, &why, to, err) != 0)
            return -1;
    }
    return to->n > 0;
}
