/* SPDX-License-Identifier: Apache-2.0 */
/* Reads numbers separated by white space, commas or semicolons. */
#include "base/err.h"
#include "base/number.h"
#include "core/speed/times_columns.h"
#include "core/speed/times_read.h"
#include "data/table/separator.h"

#include <ctype.h>
#include <string.h>

static const char one_or_two[] =
    "one number or two? write a point, or a space between them";

/* ---- words --------------------------------------------------------------- */

/* Words separated by white space and, optionally, commas. */
struct words {
    const char *at, *end;
    bool commas;
};

static bool
is_gap(const struct words *w)
{
    return isspace((unsigned char)*w->at) || (w->commas && *w->at == ',');
}

static bool
next_word(struct words *w, const char **s, size_t *n)
{
    for (; w->at < w->end && (is_gap(w) || row_is_comment(w->at, w->end));
         w->at++)
        if (*w->at == '#')
            while (w->at + 1 < w->end && w->at[1] != '\n')
                w->at++;
    for (*s = w->at;
         w->at < w->end && !is_gap(w) && !row_is_comment(w->at, w->end);)
        w->at++;
    *n = (size_t)(w->at - *s);
    return *n > 0;
}

/* ---- commas -------------------------------------------------------------- */

/* The role of commas in a list without other separators. */
struct commas {
    bool separate;    /* separators, as in 1,2,3 */
    bool decimal;     /* 1,05 (a list has 5, not 05) or 1.234,5 */
    const char *word; /* the first ambiguous word, such as 1,5; NULL: none */
    size_t n;
};

static void
look_at_commas(struct commas *c, const char *s, size_t n)
{
    char plain[NUMBER_PLAIN_CHARS];
    const char *comma;
    size_t behind;

    n -= n > 0 && s[n - 1] == ',';
    comma = memchr(s, ',', n);
    if (!comma)
        return;
    behind = (size_t)(s + n - comma - 1);
    if (memchr(comma + 1, ',', behind)) {
        c->separate = true;
        return;
    }
    if (memchr(s, '.', n)) {
        if (number_plain(s, n, ',', plain, NULL)) {
            c->decimal = true;
        } else if (!number_plain(s, n, '.', plain, NULL)) {
            c->separate = true;
            return;
        }
    } else {
        c->decimal |= behind > 1 && behind != 3 && comma[1] == '0';
    }
    if (!c->word) {
        c->word = s;
        c->n = n;
    }
}

static struct commas
find_commas(const struct scan *t)
{
    struct words w = {t->at, t->end, false};
    struct commas c = {.word = NULL};
    const char *s;
    size_t n;

    while (next_word(&w, &s, &n))
        look_at_commas(&c, s, n);
    return c;
}

/* ---- spaces -------------------------------------------------------------- */

/* True for "1 234" or "1 234,5", which may be one number.  *is_odd: as two
 * numbers they would differ in magnitude, or have a leading zero. */
static bool
is_grouped(const char *s, size_t n, bool *is_odd)
{
    size_t first = 0;

    while (first < n && isdigit((unsigned char)s[first]))
        first++;
    if (first < 1 || first > 3 || *s == '0' || n < first + 4 ||
        s[first] != ' ' || strspn(s + first + 1, "0123456789") < 3 ||
        (n > first + 4 && !strchr(".,", s[first + 4])) ||
        memchr(s + first + 1, ' ', n - first - 1))
        return false;
    *is_odd = first < 3 || s[first + 1] == '0';
    return true;
}

/* Refuses lines that would have one number each if spaces separated
 * thousands. */
static int
check_spaces(const struct times_reader *r, const struct scan *t)
{
    const char *found = NULL, *end;
    size_t n_found = 0, n_lines = 0;

    for (const char *p = t->at; p < t->end; p = end + 1) {
        const char *newline = memchr(p, '\n', (size_t)(t->end - p)), *stop;
        bool is_odd = false;

        end = newline ? newline : t->end;
        stop = memchr(p, '#', (size_t)(end - p));
        stop = stop ? stop : end;
        while (p < stop && isspace((unsigned char)*p))
            p++;
        while (stop > p && isspace((unsigned char)stop[-1]))
            stop--;
        if (p == stop)
            continue;
        n_lines++;
        if (!is_grouped(p, (size_t)(stop - p), &is_odd) &&
            (memchr(p, ' ', (size_t)(stop - p)) ||
             memchr(p, '\t', (size_t)(stop - p))))
            return 0;
        if (is_odd && !found) {
            found = p;
            n_found = (size_t)(stop - p);
        }
    }
    return found && n_lines > 1
               ? times_fail(r, found, n_found,
                            "one number or two? leave out the space, or write "
                            "each number on its own line")
               : 0;
}

/* ---- lists --------------------------------------------------------------- */

/* Refuses rows in which one column seems to hold no times. */
static int
check_columns(const struct times_reader *r, const struct scan *t)
{
    static const char advice[] =
        "leave it out, or name the columns in the line before";
    struct columns c;

    if (columns_examine(t, r->decimal, &c, r->err) != 0)
        return -1;
    if (c.counts)
        return err_set(r->err, ERR_CONFIG,
                       "%s:%u: the first column counts the rows: %s", r->name,
                       t->next_line, advice);
    if (c.rises)
        return err_set(r->err, ERR_CONFIG,
                       "%s:%u: the first column goes up from row to row, as "
                       "steps and clocks do: %s",
                       r->name, t->next_line, advice);
    if (check_spaces(r, t) != 0)
        return -1;
    if (c.is_mixed)
        return err_set(r->err, ERR_CONFIG,
                       "%s:%u: the numbers of one column are much larger than "
                       "those of another: keep the one with the times, or name "
                       "the columns in the line before",
                       r->name, t->next_line);
    return 0;
}

static int
read_words(struct times_reader *r, const struct scan *t, bool commas)
{
    struct words w = {t->at, t->end, commas};
    const char *s;
    size_t n;

    while (next_word(&w, &s, &n)) {
        n -= n > 1 && s[n - 1] == ',';
        if (times_read_number(r, s, n) != 0)
            return -1;
    }
    return 0;
}

/* True for "1 234,5" in quotes. */
static bool
is_one_number(const struct times_reader *r, const struct table_cell *c)
{
    const char *space = memchr(c->s, ' ', c->n);

    return c->s > r->text && c->s[-1] == '"' && memchr(c->s, ',', c->n) &&
           !memchr(space + 1, ' ', (size_t)(c->s + c->n - space - 1));
}

static int
read_cells(struct times_reader *r, struct scan *t)
{
    int more;

    while ((more = scan_next(t, r->err)) == 1)
        for (size_t i = 0; i < t->row.n; i++) {
            const struct table_cell *c = &t->row.cell[i];

            if (c->n > 0 && memchr(c->s, ' ', c->n) && !is_one_number(r, c))
                return times_fail(r, c->s, c->n, one_or_two);
            if (c->n > 0 && times_read_number(r, c->s, c->n) != 0)
                return -1;
        }
    return more;
}

int
times_read_decimals(struct times_reader *r, struct scan *t)
{
    struct commas c = find_commas(t);

    if (c.word && (c.separate || !c.decimal))
        return times_fail(r, c.word, c.n, one_or_two);
    r->decimal = ',';
    return read_words(r, t, false);
}

int
times_read_list(struct times_reader *r, struct scan *t)
{
    struct commas c = {.word = NULL};
    size_t left = (size_t)(t->end - t->at);
    bool is_quoted = memchr(t->at, '"', left);

    if (!is_quoted && (t->row.separator == ',' ||
                       (t->row.separator == '\t' && r->decimal != ',')))
        c = find_commas(t);
    if (c.decimal && !c.separate)
        return check_spaces(r, t) != 0 ? -1 : times_read_decimals(r, t);
    if (check_columns(r, t) != 0)
        return -1;
    if (c.word && c.separate == c.decimal)
        return times_fail(r, c.word, c.n, one_or_two);
    if (!is_quoted &&
        (t->row.separator == SEPARATOR_BLANKS || t->row.separator == ',' ||
         (t->row.separator == '\t' && r->decimal != ',')))
        return read_words(r, t, true);
    return read_cells(r, t);
}
