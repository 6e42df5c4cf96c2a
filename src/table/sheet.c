/* SPDX-License-Identifier: Apache-2.0 */
#include "table/sheet.h"

#include "base/buf.h"
#include "base/compose.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "table/feed.h"
#include "table/separator.h"

#include <string.h>
#include <strings.h>

#define HEAD ((size_t)1 << 20) /* bytes read to detect the dialect */

struct sheet {
    struct feed feed;
    struct dialect dialect;
    uint32_t line;   /* of the next row, from 1 */
    bool is_row_bad; /* the last row had too many or too few cells */
    struct row row;
    char **column; /* names */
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

int
sheet_next(struct sheet *s, const struct table_cell **cells, uint32_t *line,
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

static bool
has_name(const struct sheet *s, const char *name, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(s->column[i], name) == 0)
            return true;
    return false;
}

static int
add_name(struct sheet *s, size_t i, const struct table_cell *c, struct err *err)
{
    char *name = c && c->n > 0 ? mem_printf("%.*s", (int)c->n, c->s)
                               : mem_printf("column %zu", i + 1);

    for (size_t k = 2; name && has_name(s, name, i); k++) {
        mem_free(name);
        name = c && c->n > 0 ? mem_printf("%.*s (%zu)", (int)c->n, c->s, k)
                             : mem_printf("column %zu (%zu)", i + 1, k);
    }
    s->column[i] = name;
    return name ? 0 : err_nomem(err);
}

/* Reads or makes up the names of the columns.  R writes no name above its
 * column of row numbers. */
static int
read_names(struct sheet *s, struct err *err)
{
    size_t width = s->dialect.width, shift = 0, n = 0;
    uint32_t line;
    int r;

    s->column = mem_alloc(width, sizeof *s->column);
    if (!s->column)
        return err_nomem(err);
    if (s->dialect.header == HEADER_FIRST) {
        r = next_row(s, &line, err);
        if (r != 1)
            return r;
        n = s->row.n;
        shift = n + 1 == width;
        if (!shift && !fits(s))
            return refuse_width(s, line, err);
    }
    for (size_t i = 0; i < width; i++)
        if (add_name(s, i,
                     i >= shift && i - shift < n ? &s->row.cell[i - shift]
                                                 : NULL,
                     err) != 0)
            return -1;
    return 0;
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

static int
begin(struct sheet *s, const struct dialect *d, struct err *err)
{
    const char *text;

    do {
        if (feed_more(&s->feed, s->line, err) != 0)
            return -1;
    } while (!s->feed.is_all && s->feed.text.len < HEAD && !has_live_row(s));
    text = s->feed.text.data;
    feed_mend(&s->feed);
    if (d)
        s->dialect = *d;
    if (dialect_find(&s->dialect, s->feed.name, text, text + s->feed.text.len,
                     s->feed.is_all, err) != 0)
        return -1;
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
    for (size_t i = 0; s->column && i < s->dialect.width; i++)
        mem_free(s->column[i]);
    mem_free(s->column);
    row_release(&s->row);
    feed_release(&s->feed);
    mem_free(s);
}

const struct dialect *
sheet_get_dialect(const struct sheet *s)
{
    return &s->dialect;
}

enum charset_kind
sheet_get_charset(const struct sheet *s)
{
    return s->feed.charset.is;
}

const char *
sheet_get_name(const struct sheet *s, size_t column)
{
    return s->column[column];
}

static bool
is_same_text(const char *a, const char *b)
{
    char *x = compose_text(a), *y = compose_text(b);
    bool same = x && y && strcasecmp(x, y) == 0;

    mem_free(x);
    mem_free(y);
    return same;
}

size_t
sheet_find(const struct sheet *s, const char *name)
{
    size_t width = s->dialect.width, found = width, n = 0;

    for (size_t i = 0; i < width; i++)
        if (strcmp(s->column[i], name) == 0)
            return i;
    for (size_t i = 0; i < width; i++)
        if (is_same_text(s->column[i], name)) {
            found = i;
            n++;
        }
    return n == 1 ? found : width;
}
