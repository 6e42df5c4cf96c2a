/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/text_files.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/sets/formats/photo_walk.h"
#include "data/sets/formats/text_records.h"
#include "data/sets/written.h"
#include "data/table/charset.h"
#include "data/table/foreign.h"

#include <errno.h>
#include <string.h>

/* A link may lead into a folder that encloses it. */
#define MAX_DEPTH 16
#define PIECE     ((size_t)1 << 20) /* bytes */
/* JSON leaves up to one record for the next piece. */
#define MAX_LEFT ((size_t)64 << 20)

/* ---- names ---- */

/* Where the listing is. */
struct walk {
    size_t n_root; /* bytes of the path before the names of files */
    int depth;
    const char *stray; /* what everything in this folder is, or NULL */
    enum data_rules rules;
};

static int
add_file(struct text_files *f, const char *path, const struct stat *st,
         struct walk at, struct err *err)
{
    char *copy;

    if (f->n == f->room) {
        struct text_file *more =
            mem_resize(f->file, f->n, 2 * f->n + 8, sizeof *more);

        if (!more)
            return err_nomem(err);
        f->file = more;
        f->room = 2 * f->n + 8;
    }
    copy = mem_strdup(path);
    if (!copy)
        return err_nomem(err);
    f->file[f->n++] =
        (struct text_file){.path = copy,
                           .name = copy + at.n_root + (at.depth > 0),
                           .st = *st,
                           .stray = at.stray};
    return 0;
}

static int
add_all(struct text_files *f, const char *path, struct walk at, struct err *err)
{
    struct stat st = {0};
    char **names = NULL;
    size_t n = 0;
    int r;

    if (stat(path, &st) != 0 && (errno != ENOENT || at.depth == 0))
        return err_set(err, ERR_CONFIG, "%s: %s", path, strerror(errno));
    if (S_ISREG(st.st_mode))
        return add_file(f, path, &st, at, err);
    if (!S_ISDIR(st.st_mode) && at.depth == 0)
        return err_set(
            err, ERR_CONFIG,
            "%s: expected a file or a folder: a text is read more than once",
            path);
    if (!S_ISDIR(st.st_mode)) {
        at.stray = st.st_mode ? "no regular file" : "a broken link";
        return add_file(f, path, &st, at, err);
    }
    if (at.depth == MAX_DEPTH)
        return err_set(err, ERR_CONFIG,
                       "%s: more than %d folders within each other", path,
                       MAX_DEPTH);
    r = fs_list(path, &names, &n, err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        struct walk below = {at.n_root, at.depth + 1, at.stray, at.rules};
        char *inner;

        if (names[i][0] == '.' ||
            written_is_passed_over(path, names[i], at.rules))
            continue;
        if (photo_walk_is_hidden(names[i]))
            below.stray = "a file of the operating system";
        inner = mem_printf("%s/%s", path, names[i]);
        r = inner ? add_all(f, inner, below, err) : err_nomem(err);
        mem_free(inner);
    }
    fs_names_free(names, n);
    return r;
}

int
text_files_list(struct text_files *f, const char *path, enum data_rules rules,
                struct err *err)
{
    return add_all(f, path,
                   (struct walk){.n_root = strlen(path), .rules = rules}, err);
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
    struct text_file *file;
    const struct text_options *options;
    struct input *in;
    struct charset charset;
    struct buf raw, text; /* what is not yet decoded, and not yet taken */
    size_t line;          /* of the end of `text`, from 1 */
    bool is_all;          /* nothing follows `raw` in the file */
    bool has_records;     /* then the text goes through `records` */
    struct text_records records;
};

static void
drop_first(struct buf *b, size_t n)
{
    if (n > 0)
        memmove(b->data, b->data + n, b->len - n);
    b->len -= n;
}

static int
read_piece(struct reader *r, struct err *err)
{
    char *to = buf_grow(&r->raw, PIECE);
    size_t got;

    if (!to)
        return err_nomem(err);
    if (input_read_some(r->in, to, PIECE, &got, err) != 0)
        return -1;
    r->raw.len -= PIECE - got;
    r->is_all = got < PIECE;
    return 0;
}

/* Appends what was read to r->text. */
static int
decode_piece(struct reader *r, struct err *err)
{
    const size_t before = r->text.len;
    size_t used;
    const char *why = charset_decode(&r->charset, r->raw.data, r->raw.len,
                                     r->is_all, &used, &r->text);

    for (size_t i = before; i < r->text.len; i++)
        r->line += r->text.data[i] == '\n';
    if (why)
        return err_set(err, ERR_CONFIG, "%s:%zu: %s", r->file->path, r->line,
                       why);
    if (r->options->rules >= DATA_RULES_FOURTH && r->charset.is_misread)
        return err_set(
            err, ERR_CONFIG,
            "%s: it is no UTF-8, and does not look like Windows-1252: "
            "name its encoding by " CHARSET_ADVICE
            ", such as GBK, CP932 (Shift-JIS) or CP1251%s%s",
            r->file->path, *r->charset.other ? "; it may be " : "",
            r->charset.other);
    drop_first(&r->raw, used);
    return buf_ok(&r->text, err) == 0
               ? 0
               : err_wrap(err, "%s:%zu: one %s", r->file->path, r->line,
                          r->has_records ? "record" : "word");
}

static bool
is_named_text(const struct text_file *f)
{
    return strcasestr(f->name, ".txt");
}

/* Looks at the first piece.  A file that is no text is a stray one in a folder,
 * and an error if the user has named it. */
static int
check_is_text(struct reader *r, struct err *err)
{
    struct text_file *f = r->file;
    const struct foreign *is = foreign_find(
        r->raw.data, r->raw.len < FOREIGN_HEAD ? r->raw.len : FOREIGN_HEAD);

    if (foreign_is_text(is)) {
        if (*f->name &&
            (written_begins_onnx(r->raw.data, r->raw.len) ||
             charset_is_binary(&r->charset, r->raw.data, r->raw.len)))
            f->stray =
                is_named_text(f)
                    ? "binary, or UTF-16 or UTF-32 that needs " CHARSET_ADVICE
                    : "a binary file";
    } else if (*f->name) {
        f->stray = is->what;
    } else {
        return err_set(err, ERR_CONFIG, "%s: %s, no text: %s", f->path,
                       is->what,
                       is->kind == FOREIGN_WRAPPED
                           ? is->todo
                           : "save its text as a plain file or as JSON Lines");
    }
    return 0;
}

/* A short binary file may have no zero byte, and shows itself only when its
 * first piece cannot be decoded.  A file that is named as a text is one. */
static int
decode_first(struct reader *r, struct err *err)
{
    struct text_file *f = r->file;
    struct err why = ERR_INIT;

    if (decode_piece(r, &why) == 0)
        return 0;
    if (!*f->name || r->options->rules < DATA_RULES_FOURTH ||
        is_named_text(f) || !charset_fits_none(r->raw.data, r->raw.len))
        return err_set(err, why.code, "%s", why.text);
    f->stray = "a binary file";
    return 0;
}

/* Looks at the first piece when it is decoded.  A folder may have files of JSON
 * that only describe it. */
static void
look_for_records(struct reader *r)
{
    const char *path = r->file->path;
    const struct foreign *is = foreign_find(r->text.data, r->text.len);
    const bool is_lines =
        (is && is->kind == FOREIGN_LINES) || text_is_named_json(path, true);

    r->has_records =
        r->options->field && (text_has_records(r->text.data, r->text.len) ||
                              text_is_named_json(path, false));
    if (*r->file->name && !r->file->is_needed)
        r->records.doubt = is_lines ? RECORDS_MAY_LACK : RECORDS_MAY_BE_ANY;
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

static int
pass_on(struct reader *r, struct err *err)
{
    struct text_records *to = &r->records;
    size_t used = 0;
    int status = 0;

    if (r->has_records)
        status = text_records_take(to, r->text.data, r->text.len, r->is_all,
                                   &used, err);
    else if (to->take(to->ctx, r->text.data, r->text.len, r->is_all, &used,
                      err) != 0)
        status = used < r->text.len ? err_wrap(err, "%s:%zu", r->file->path,
                                               find_line(r, used))
                                    : err_wrap(err, "%s", r->file->path);
    drop_first(&r->text, used);
    if (to->is_stray)
        r->file->stray = TEXT_WITHOUT_FIELD;
    r->file->lacks_field = to->is_stray && to->doubt == RECORDS_MAY_LACK;
    r->file->n_mended = to->n_mended;
    return status;
}

static int
read_all(struct reader *r, struct err *err)
{
    struct text_file *f = r->file;

    for (bool is_first = true; !r->is_all && !f->stray; is_first = false) {
        if (read_piece(r, err) != 0 ||
            (is_first && r->options->rules >= DATA_RULES_FOURTH &&
             check_is_text(r, err) != 0))
            return -1;
        if (!f->stray && (is_first ? decode_first : decode_piece)(r, err) != 0)
            return -1;
        if (f->stray)
            break;
        if (is_first)
            look_for_records(r);
        if (pass_on(r, err) != 0)
            return -1;
    }
    f->is_windows = !f->stray && r->charset.is == CHARSET_WINDOWS;
    return f->stray ? 0 : input_verify(r->in, err);
}

int
text_file_read(struct text_file *f, const struct text_options *o,
               text_take *take, void *ctx, struct err *err)
{
    struct reader r = {
        .file = f,
        .options = o,
        .charset = {.name = o->encoding},
        .raw = BUF_INIT(2 * PIECE),
        .text = BUF_INIT(MAX_LEFT),
        .line = 1,
        .records = {.name = f->path, .options = o, .take = take, .ctx = ctx}};
    int status;

    if (o->rules < DATA_RULES_FOURTH && S_ISREG(f->st.st_mode))
        f->stray = NULL;
    if (f->stray)
        return 0;
    r.in = input_open(f->path, INPUT_GZIP, err);
    buf_adds(&r.text, ""); /* an empty file has a text, too */
    status = r.in && buf_ok(&r.text, err) == 0 ? read_all(&r, err) : -1;
    input_close(r.in);
    charset_release(&r.charset);
    buf_release(&r.raw);
    buf_release(&r.text);
    return status;
}
