/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/dialect.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "data/table/alike.h"
#include "data/table/header.h"
#include "data/table/scan.h"
#include "data/table/separator.h"
#include "data/table/value.h"
#include "data/table/words.h"

#include <string.h>

#define DECIMAL_OPTIONS "--set data.decimal=, or --set data.decimal=."

/* What the rows below the first one show about a column. */
struct look_column {
    uint32_t n_filled, n_values; /* cells with text; with numbers or dates */
    bool repeats_first;          /* a cell repeats the text of the first row */
    /* Lines of cells that prove their decimal mark, and of one that can mean
     * two numbers; 0: none. */
    uint32_t point, comma, doubtful;
    struct table_cell doubt;
};

/* The first rows of the table, and what was found in them. */
struct look {
    const char *name, *text, *end;
    bool is_all;
    struct look_column *column; /* d->width */
};

static struct scan
start(const struct look *l, const struct dialect *d)
{
    return scan_begin(l->text + d->skip, l->end, l->is_all, d->n_lines + 1,
                      d->separator);
}

/* ---- the first row ------------------------------------------------------- */

/* A title fills one cell or two, however many a spreadsheet saves.  Blanks make
 * a cell of each of its words. */
static bool
is_title(const struct row *r, size_t width)
{
    size_t n = row_count_filled(r);

    if (r->separator == SEPARATOR_BLANKS && r->n > width)
        return true;
    return width > 1 && (r->n + 1 < width || (n < width && n <= 1 + width / 6));
}

static int
skip_titles(struct dialect *d, const struct look *l, struct scan *first,
            struct err *err)
{
    int r;

    *first = start(l, d);
    while ((r = scan_next(first, err)) == 1 && is_title(&first->row, d->width))
        continue;
    if (r == 1) {
        d->skip = (size_t)(first->from - l->text);
        d->n_lines = first->line - 1;
    }
    return r;
}

/* ---- columns ------------------------------------------------------------- */

static void
look_at_mark(struct look_column *to, const struct table_cell *c, uint32_t line)
{
    struct table_cell bare = value_bare(c);
    char mark = number_decimal_mark(bare.s, bare.n);

    if (value_has_exponent(c))
        return;
    if (mark == '.' && !to->point)
        to->point = line;
    else if (mark == ',' && !to->comma)
        to->comma = line;
    else if (!mark && !to->doubtful && value_is_doubtful(c)) {
        to->doubtful = line;
        to->doubt = *c;
    }
}

static int
look_at_columns(const struct dialect *d, struct look *l,
                const struct scan *first, struct err *err)
{
    struct scan p = start(l, d);
    int r;

    while ((r = scan_next(&p, err)) == 1) {
        for (size_t i = 0; i < p.row.n && i < d->width; i++) {
            const struct table_cell *c = &p.row.cell[i],
                                    *top = &first->row.cell[i];
            struct look_column *to = &l->column[i];

            if (value_is_absent(c, true) ||
                (d->missing && alike_find(d->missing, c) != ALIKE_NONE))
                continue;
            look_at_mark(to, c, p.line);
            if (p.n_rows == 1)
                continue;
            to->n_filled++;
            to->n_values += value_is_any(c);
            to->repeats_first |= i < first->row.n && top->n == c->n &&
                                 !memcmp(top->s, c->s, c->n);
        }
    }
    scan_release(&p);
    return r;
}

static bool
has_values(const struct look_column *c)
{
    return c->n_filled > 0 && c->n_values >= c->n_filled - c->n_filled / 10;
}

/* One name that is a word is enough.  Names that are numbers occur in rows of
 * data, too, so all of them must be there. */
static bool
has_known_name(const struct dialect *d, const struct row *r)
{
    size_t n = 0;

    for (size_t i = 0; i < r->n; i++) {
        if (words_find(d->names, r->cell[i].s, r->cell[i].n) < 0)
            continue;
        if (d->has_old_rules || !value_is_any(&r->cell[i]))
            return true;
        n++;
    }
    return n >= d->names->n;
}

/* True if the first row is a header.  A text above numbers is a name.  In a
 * table without numbers, the first row is a header if no row below repeats one
 * of its cells. */
static bool
is_header(const struct dialect *d, const struct look *l, const struct row *r)
{
    bool numbers = false, repeats = false, is_alone = true;

    if (d->names && has_known_name(d, r))
        return true;
    for (size_t i = 0; i < d->width && i < r->n; i++) {
        const struct look_column *c = &l->column[i];

        if (has_values(c) && !value_is_absent(&r->cell[i], true) &&
            !value_is_any(&r->cell[i]))
            return true;
        numbers |= has_values(c);
        repeats |= c->repeats_first;
        is_alone &= c->n_filled == 0;
    }
    if (d->usual && !d->names && !d->has_old_rules)
        return false; /* the model has learned from a table without names */
    return !numbers && !repeats && !(d->names && is_alone);
}

static int
find_header(struct dialect *d, const struct look *l, const struct scan *first,
            struct err *err)
{
    enum header_odds odds = HEADER_UNLIKELY;

    if (is_header(d, l, &first->row))
        odds = HEADER_LIKELY;
    else if (!d->has_old_rules && !d->usual &&
             header_weigh(first, d->width, &odds, err) != 0)
        return -1;
    d->header = odds == HEADER_LIKELY ? HEADER_FIRST : HEADER_NONE;
    d->may_have_header = odds == HEADER_POSSIBLE;
    return 0;
}

/* ---- decimal mark -------------------------------------------------------- */

static int
refuse_marks(const struct look *l, uint32_t point, uint32_t comma,
             struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "%s:%u: a decimal point, in line %u a decimal comma: say "
                   "which it is by " DECIMAL_OPTIONS,
                   l->name, point, comma);
}

static int
refuse_doubt(const struct look *l, size_t column, struct err *err)
{
    const struct look_column *c = &l->column[column];
    char shown[80];

    str_escape(shown, sizeof shown, c->doubt.s, c->doubt.n);
    return err_set(err, ERR_CONFIG,
                   "%s:%u: column %zu: \"%s\": a thousand or a fraction? say "
                   "which mark is the decimal one: " DECIMAL_OPTIONS,
                   l->name, c->doubtful, column + 1, shown);
}

/* One number that proves its decimal mark decides for all.  Without such a
 * number, points are decimal if commas or bars separate the cells. */
static int
find_decimal(struct dialect *d, const struct look *l, struct err *err)
{
    uint32_t point = 0, comma = 0;
    size_t doubtful = d->width;

    for (size_t i = 0; i < d->width; i++) {
        const struct look_column *c = &l->column[i];

        if (!has_values(c))
            continue;
        point = point ? point : c->point;
        comma = comma ? comma : c->comma;
        if (c->doubtful && doubtful == d->width)
            doubtful = i;
    }
    d->is_decimal_assumed = !point == !comma;
    if (d->is_decimal_assumed && d->usual && !d->has_old_rules) {
        d->decimal = d->separator == ',' && !comma ? '.' : d->usual;
        return 0;
    }
    if (point && comma)
        return refuse_marks(l, point, comma, err);
    d->decimal = comma ? ',' : point || !d->usual ? '.' : d->usual;
    if (point || comma || d->usual || doubtful == d->width)
        return 0;
    if (memchr(l->column[doubtful].doubt.s, '.', l->column[doubtful].doubt.n) &&
        (d->separator == ',' || d->separator == '|'))
        return 0;
    return refuse_doubt(l, doubtful, err);
}

/* ---- all ----------------------------------------------------------------- */

/* True for one name above numbers with a decimal comma.  It differs from a
 * table of R with one column and no name above the row numbers, because R puts
 * those in quotes. */
static bool
is_one_column(const struct dialect *d, const char *at, const char *end)
{
    const char *second = memchr(at, '\n', (size_t)(end - at));

    return d->names && d->separator == ',' && d->width == 2 && second &&
           second[1] != '"' && !memchr(at, ',', (size_t)(second - at)) &&
           d->names->n == 1 &&
           memmem(at, (size_t)(second - at), d->names->text[0],
                  d->names->length[0]);
}

static int
find_separator(struct dialect *d, const char *at, const struct look *l,
               struct err *err)
{
    bool is_known = d->separator;
    char usual = d->usual_separator;
    size_t width = 0;

    if (separator_find(&d->separator, &d->width, at, l->end, l->is_all, err) !=
        0)
        return -1;
    if (is_known || d->has_old_rules)
        return 0;
    if (usual &&
        separator_find(&usual, &width, at, l->end, l->is_all, err) != 0)
        return -1;
    if (width > d->width) {
        d->separator = usual;
        d->width = width;
    } else if (is_one_column(d, at, l->end)) {
        d->separator = ';';
        d->width = 1;
    }
    return 0;
}

int
dialect_find(struct dialect *d, const char *name, const char *text,
             const char *end, bool is_all, struct err *err)
{
    struct look l = {name, text, end, is_all, NULL};
    const char *at = text;
    char hint = separator_read_hint(&at, end);
    struct scan first = {.at = NULL};
    int r;

    d->skip = (size_t)(at - text);
    d->n_lines = hint ? 1 : 0;
    if (!d->separator)
        d->separator = hint;
    if (find_separator(d, at, &l, err) != 0)
        return -1;
    r = skip_titles(d, &l, &first, err);
    l.column = mem_alloc(d->width, sizeof *l.column);
    if (r == 1 && !l.column)
        r = err_nomem(err);
    if (r == 1)
        r = look_at_columns(d, &l, &first, err) == 0 ? 1 : -1;
    /* rows end with a separator, the header does not */
    if (r == 1 && first.row.n + 1 == d->width &&
        l.column[d->width - 1].n_filled == 0)
        d->width--;
    if (r == 1 && d->header == HEADER_UNKNOWN)
        r = find_header(d, &l, &first, err) == 0 ? 1 : -1;
    /* spreadsheets save empty columns behind the table */
    while (r == 1 && d->header == HEADER_FIRST && d->width > 1 &&
           d->width <= first.row.n && first.row.cell[d->width - 1].n == 0 &&
           l.column[d->width - 1].n_filled == 0)
        d->width--;
    if (r == 1 && !d->decimal)
        r = find_decimal(d, &l, err) == 0 ? 1 : -1;
    if (r == 0)
        err_set(err, ERR_CONFIG, "%s: an empty table", name);
    mem_free(l.column);
    scan_release(&first);
    return r == 1 ? 0 : -1;
}
