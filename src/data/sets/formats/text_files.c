/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/text_files.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/table/charset.h"

#include <errno.h>
#include <string.h>

#define MAX_DEPTH                                                              \
    16 /* of folders; a link may lead into one that encloses it                \
        */
#define PIECE ((size_t)1 << 20) /* bytes */
/* A tokenizer leaves about one word for the next piece. */
#define MAX_LEFT ((size_t)64 << 20)

/* ---- names ---- */

static int
add_file(struct text_files *f, const char *path, const struct stat *st,
         struct err *err)
{
    if (f->n == f->room) {
        struct text_file *more =
            mem_resize(f->file, f->n, 2 * f->n + 8, sizeof *more);

        if (!more)
            return err_nomem(err);
        f->file = more;
        f->room = 2 * f->n + 8;
    }
    f->file[f->n] = (struct text_file){mem_strdup(path), *st};
    return f->file[f->n++].path ? 0 : err_nomem(err);
}

static int
add_all(struct text_files *f, const char *path, int depth, struct err *err)
{
    struct stat st;
    char **names = NULL;
    size_t n = 0;
    int r;

    if (stat(path, &st) != 0)
        return err_set(err, ERR_CONFIG, "%s: %s", path, strerror(errno));
    if (S_ISREG(st.st_mode))
        return add_file(f, path, &st, err);
    if (!S_ISDIR(st.st_mode))
        return err_set(
            err, ERR_CONFIG,
            "%s: expected a file or a folder: a text is read more than once",
            path);
    if (depth == MAX_DEPTH)
        return err_set(err, ERR_CONFIG,
                       "%s: more than %d folders within each other", path,
                       MAX_DEPTH);
    r = fs_list(path, &names, &n, err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        char *inner;

        if (names[i][0] == '.')
            continue;
        inner = mem_printf("%s/%s", path, names[i]);
        r = inner ? add_all(f, inner, depth + 1, err) : err_nomem(err);
        mem_free(inner);
    }
    fs_names_free(names, n);
    return r;
}

int
text_files_list(struct text_files *f, const char *path, struct err *err)
{
    return add_all(f, path, 0, err);
}

void
text_files_release(struct text_files *f)
{
    for (size_t i = 0; i < f->n; i++)
        mem_free(f->file[i].path);
    mem_free(f->file);
    *f = (struct text_files){0};
}

/* ---- contents ---- */

struct reader {
    struct input *in;
    struct charset charset;
    struct buf raw, text; /* what is not yet decoded, and not yet taken */
    size_t line;          /* of the end of `text`, from 1 */
};

static void
drop_first(struct buf *b, size_t n)
{
    if (n > 0)
        memmove(b->data, b->data + n, b->len - n);
    b->len -= n;
}

/* Appends the next piece to r->text. */
static int
decode_piece(struct reader *r, bool *is_last, struct err *err)
{
    const size_t before = r->text.len;
    char *to = buf_grow(&r->raw, PIECE);
    const char *why;
    size_t got, used;

    if (!to)
        return err_nomem(err);
    if (input_read_some(r->in, to, PIECE, &got, err) != 0)
        return -1;
    r->raw.len -= PIECE - got;
    *is_last = got < PIECE;
    why = charset_decode(&r->charset, r->raw.data, r->raw.len, *is_last, &used,
                         &r->text);
    for (size_t i = before; i < r->text.len; i++)
        r->line += r->text.data[i] == '\n';
    if (why)
        return err_set(err, ERR_CONFIG, "%s:%zu: %s", input_name(r->in),
                       r->line, why);
    drop_first(&r->raw, used);
    return buf_ok(&r->text, err) == 0
               ? 0
               : err_wrap(err, "%s:%zu: one word", input_name(r->in), r->line);
}

/* The line of a byte of r->text. */
static size_t
find_line(const struct reader *r, size_t at)
{
    size_t line = r->line;

    for (; at < r->text.len; at++)
        line -= r->text.data[at] == '\n';
    return line;
}

int
text_file_read(const char *path, text_take *take, void *ctx, struct err *err)
{
    struct reader r = {.in = input_open(path, INPUT_GZIP, err),
                       .raw = BUF_INIT(2 * PIECE),
                       .text = BUF_INIT(MAX_LEFT),
                       .line = 1};
    bool is_last = false;
    int status = r.in ? 0 : -1;

    buf_adds(&r.text, ""); /* an empty file has a text, too */
    while (status == 0 && !is_last) {
        size_t used = 0;

        status = decode_piece(&r, &is_last, err);
        if (status == 0 &&
            take(ctx, r.text.data, r.text.len, is_last, &used, err) != 0)
            status = err_wrap(err, "%s:%zu", path, find_line(&r, used));
        drop_first(&r.text, used);
    }
    if (status == 0)
        status = input_verify(r.in, err);
    input_close(r.in);
    buf_release(&r.raw);
    buf_release(&r.text);
    return status;
}
