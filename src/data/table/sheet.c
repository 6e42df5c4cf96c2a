/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/sheet.h"

#include "base/buf.h"
#include "base/compose.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/table/alike.h"
#include "data/table/date.h"
#include "data/table/feed.h"
#include "data/table/scan.h"
#include "data/table/separator.h"

#include <string.h>

#define HEAD       ((size_t)1 << 20) /* bytes read to detect the dialect */
#define HEAD_LINES 4                 /* line ends that they contain at least */

struct sheet {
    struct feed feed;
    struct dialect dialect;
    uint32_t line;   /* of the next row, from 1 */
    bool is_row_bad; /* the last row had too many or too few cells */
    struct row row;
    struct words names; /* of the columns, in their order */
    struct alike alike; /* of the names */
};

/* ---- rows ---------------------------------------------------------------- */

static int
next_row(struct sheet *s, uint32_t *line, struct err *err)
{
    for (;;) {
        const char *next = s->feed.text.data + s->feed.at, *from = next;
        const char *end = s->feed.text.data + s->feed.text.len;
        int r;

        if (from == end && s->feed.is_all)
            return 0;
        r = row_read(&s->row, from, end, s->feed.is_all, &next, err);
        if (r < 0)
            return -1;
        if (r == 1) {
            *line = s->line;
            s->line += s->row.n_lines;
            s->feed.at += (size_t)(next - from);
            return 1;
        }
        if (s->feed.is_all)
            return err_set(err, ERR_CONFIG, "%s:%u: a quote without an end",
                           s->feed.name, s->line);
        if (feed_more(&s->feed, s->line, err) != 0)
            return -1;
    }
}

static int
refuse_width(const struct sheet *s, uint32_t line, struct err *err)
{
    char shown[STR_SHOWN / 8];
    const struct table_cell *c = &s->row.cell[0];

    for (size_t i = 0; i < s->row.n; i++)
        if (s->row.n > s->dialect.width &&
            memchr(s->row.cell[i].s, '\r', s->row.cell[i].n))
            return err_set(err, ERR_CONFIG,
                           "%s:%u: some lines end with CR and others with LF: "
                           "save it with one kind of line end",
                           s->feed.name, line);
    return err_set(err, ERR_CONFIG,
                   "%s:%u: %zu cells, expected %zu as in the other rows (it "
                   "begins with \"%s\")",
                   s->feed.name, line, s->row.n, s->dialect.width,
                   str_escape(shown, sizeof shown, c->s, c->n));
}

/* True if the row has all columns, and only empty cells after them. */
static bool
fits(const struct sheet *s)
{
    for (size_t i = s->dialect.width; i < s->row.n; i++)
        if (s->row.cell[i].n > 0)
            return false;
    return s->row.n >= s->dialect.width;
}

/* True for a footer such as "# end", which numpy.savetxt writes. */
static bool
is_remark(const struct sheet *s)
{
    const struct table_cell *c = &s->row.cell[0];

    return c->n > 0 && c->s[0] == '#' &&
           (c->n == 1 ? s->dialect.separator == SEPARATOR_BLANKS
                      : c->s[1] == ' ' && s->row.n != s->dialect.width);
}

static int
next_of_table(struct sheet *s, const struct table_cell **cells, uint32_t *line,
              struct err *err)
{
    int r;

    s->is_row_bad = false;
    while ((r = next_row(s, line, err)) == 1) {
        *cells = s->row.cell;
        if (s->row.n == s->dialect.width && s->row.cell[0].n > 0 &&
            *s->row.cell[0].s != '#')
            return 1;
        if (row_count_filled(&s->row) == 0 || is_remark(s) ||
            (s->row.n == 1 && *s->row.cell[0].s == '\x1a')) /* end for DOS */
            continue;
        s->is_row_bad = !fits(s);
        return s->is_row_bad ? refuse_width(s, *line, err) : 1;
    }
    return r;
}

int
sheet_next(struct sheet *s, const struct table_cell **cells, uint32_t *line,
           struct err *err)
{
    int r = next_of_table(s, cells, line, err);

    for (size_t i = 0; r == 1 && s->dialect.missing && i < s->row.n; i++)
        if (alike_find(s->dialect.missing, &s->row.cell[i]) != ALIKE_NONE)
            s->row.cell[i].n = 0;
    return r;
}

bool
sheet_goes_on(const struct sheet *s)
{
    return s->is_row_bad;
}

bool
sheet_is_ready(const struct sheet *s)
{
    return !s->feed.source.is_live || s->feed.is_all ||
           memchr(s->feed.text.data + s->feed.at, '\n',
                  s->feed.text.len - s->feed.at);
}

/* ---- names --------------------------------------------------------------- */

/* Adds the name of the next column; c may be NULL.  n_copies[i] counts the
 * names that were derived from name i to make them unique. */
static int
add_name(struct sheet *s, const struct table_cell *c, size_t *n_copies,
         struct err *err)
{
    char *name = c && c->n > 0 ? mem_printf("%.*s", (int)c->n, c->s)
                               : mem_printf("column %zu", s->names.n + 1);
    int first = name ? words_find(&s->names, name, strlen(name)) : -1, r;

    while (name && words_find(&s->names, name, strlen(name)) >= 0) {
        mem_free(name);
        name =
            mem_printf("%s (%zu)", s->names.text[first], ++n_copies[first] + 1);
    }
    r = name ? words_add(&s->names, name, strlen(name), err) : err_nomem(err);
    mem_free(name);
    return r < 0 ? -1 : 0;
}

/* Reads or makes up the names of the columns.  R writes no name above its
 * column of row numbers. */
static int
read_names(struct sheet *s, struct err *err)
{
    size_t width = s->dialect.width, shift = 0, n = 0, *n_copies;
    uint32_t line;
    int r;

    if (s->dialect.header == HEADER_FIRST) {
        r = next_row(s, &line, err);
        if (r != 1)
            return r < 0 ? -1
                         : err_set(err, ERR_CONFIG, "%s: an empty table",
                                   s->feed.name);
        n = s->row.n;
        shift = n + 1 == width;
        if (!shift && !fits(s))
            return refuse_width(s, line, err);
    }
    n_copies = mem_alloc(width, sizeof *n_copies);
    if (!n_copies)
        return err_nomem(err);
    r = 0;
    for (size_t i = 0; r == 0 && i < width; i++)
        r = add_name(
            s, i >= shift && i - shift < n ? &s->row.cell[i - shift] : NULL,
            n_copies, err);
    mem_free(n_copies);
    return r == 0 ? alike_init(&s->alike, &s->names, err) : -1;
}

/* ---- all ----------------------------------------------------------------- */

/* A user who types a row waits for the answer, so the dialect is found from the
 * text that has come so far. */
static bool
has_live_row(const struct sheet *s)
{
    return s->feed.source.is_live &&
           memchr(s->feed.text.data, '\n', s->feed.text.len);
}

/* The dialect shows only in whole rows, however long they are. */
static bool
has_head(const struct sheet *s)
{
    const char *p = s->feed.text.data, *end = p + s->feed.text.len;
    size_t n_lines = 0;

    if (s->feed.text.len < HEAD)
        return false;
    for (; p < end && n_lines < HEAD_LINES; p++)
        n_lines += *p == '\n' || *p == '\r';
    return n_lines == HEAD_LINES;
}

static int
begin(struct sheet *s, const struct dialect *d, struct err *err)
{
    const char *text;

    do {
        if (feed_more(&s->feed, s->line, err) != 0)
            return -1;
    } while (!s->feed.is_all && !has_head(s) && !has_live_row(s));
    text = s->feed.text.data;
    feed_mend(&s->feed);
    if (d)
        s->dialect = *d;
    if (dialect_find(&s->dialect, s->feed.name, text, text + s->feed.text.len,
                     s->feed.is_all, err) != 0)
        return -1;
    if (s->dialect.width >= SEPARATOR_MAX_WIDTH)
        return err_set(err, ERR_CONFIG,
                       "%s: %zu columns, but a table may have at most %d",
                       s->feed.name, s->dialect.width, SEPARATOR_MAX_WIDTH - 1);
    s->feed.at = s->dialect.skip;
    s->line += s->dialect.n_lines;
    row_init(&s->row, s->dialect.separator, ROW_CSV);
    return read_names(s, err);
}

struct sheet *
sheet_open(const char *name, struct sheet_source source,
           const struct dialect *d, struct err *err)
{
    struct sheet *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    feed_init(&s->feed, name, source);
    s->feed.charset.name = d ? d->encoding : NULL;
    s->line = 1;
    if (begin(s, d, err) != 0) {
        sheet_close(s);
        return NULL;
    }
    return s;
}

void
sheet_close(struct sheet *s)
{
    if (!s)
        return;
    words_release(&s->names);
    alike_release(&s->alike);
    row_release(&s->row);
    feed_release(&s->feed);
    mem_free(s);
}

const struct dialect *
sheet_get_dialect(const struct sheet *s)
{
    return &s->dialect;
}

const struct charset *
sheet_get_charset(const struct sheet *s)
{
    return &s->feed.charset;
}

const char *
sheet_get_name(const struct sheet *s, size_t column)
{
    return s->names.text[column];
}

size_t
sheet_find(const struct sheet *s, const char *name)
{
    int i = words_find(&s->names, name, strlen(name));
    char *composed = i < 0 ? compose_text(name) : NULL;

    if (composed)
        i = alike_find(&s->alike,
                       &(struct table_cell){composed, strlen(composed)});
    mem_free(composed);
    return i < 0 ? s->dialect.width : (size_t)i;
}

int
sheet_find_date_orders(const struct sheet *s, enum value_type *order,
                       struct err *err)
{
    const struct buf *text = &s->feed.text;
    size_t width = s->dialect.width;
    unsigned *seen = mem_alloc(width, sizeof *seen); /* a bit for each order */
    struct scan rows =
        scan_begin(text->data + s->feed.at, text->data + text->len,
                   s->feed.is_all, s->line, s->dialect.separator);
    int r;

    if (!seen)
        return err_nomem(err);
    while ((r = scan_next(&rows, err)) == 1)
        for (size_t i = 0; i < width && i < rows.row.n; i++)
            seen[i] |= 1U << date_prove_order(&rows.row.cell[i]);
    for (size_t i = 0; i < width; i++) {
        bool is_dmy = seen[i] >> VALUE_DMY & 1,
             is_mdy = seen[i] >> VALUE_MDY & 1;

        order[i] = is_dmy == is_mdy ? VALUE_YMD
                   : is_dmy         ? VALUE_DMY
                                    : VALUE_MDY;
    }
    scan_release(&rows);
    mem_free(seen);
    return r;
}
