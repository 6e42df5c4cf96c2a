/* SPDX-License-Identifier: Apache-2.0 */
#include "core/speed/times_columns.h"

#include "base/mem.h"
#include "base/number.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define FEW_COLUMNS 3 /* with more, rows may be lines of a list */
#define FEW_ROWS    3 /* rows needed to judge up to FEW_COLUMNS columns */
#define MORE_ROWS   6 /* rows needed to judge more columns */

/* ---- values -------------------------------------------------------------- */

/* Properties of the rows read so far. */
struct look {
    char decimal;
    size_t width, n_rows;
    double first, last; /* cells of the previous row */
    double low[FEW_COLUMNS], high[FEW_COLUMNS];
    double start;
    bool counts, rises, is_sorted; /* sorted: also across the end of a row */
};

static bool
value(const struct look *l, const struct table_cell *c, double *v)
{
    char plain[NUMBER_PLAIN_CHARS];

    if (l->decimal != ',' && number_real(c->s, c->n, NUMBER_BARE, v, NULL))
        return true;
    return number_plain(c->s, c->n, l->decimal, plain, NULL) &&
           number_real(plain, strlen(plain), NUMBER_BARE, v, NULL);
}

/* False when the row does not belong to a table of numbers. */
static bool
look_at_row(struct look *l, const struct row *row)
{
    double first, last;

    if (l->n_rows == 0)
        l->width = row->n;
    if (row->n != l->width || row->n < 2 || !value(l, &row->cell[0], &first) ||
        !value(l, &row->cell[row->n - 1], &last))
        return false;
    if (l->n_rows == 0) {
        l->start = first;
        l->counts = first == 0 || first == 1;
        l->rises = l->is_sorted = true;
    } else {
        l->counts &= first == l->start + (double)l->n_rows;
        l->rises &= first > l->first;
        l->is_sorted &= l->last <= first;
    }
    l->is_sorted &= first <= last;
    l->first = first;
    l->last = last;
    for (size_t i = 0; i < l->width && l->width <= FEW_COLUMNS; i++) {
        double v;

        if (!value(l, &row->cell[i], &v))
            return false;
        if (l->n_rows == 0 || v < l->low[i])
            l->low[i] = v;
        if (l->n_rows == 0 || v > l->high[i])
            l->high[i] = v;
    }
    l->n_rows++;
    return true;
}

/* True if all values of one column are below half of all values of another. */
static bool
are_mixed(const struct look *l)
{
    if (l->width > FEW_COLUMNS)
        return false;
    for (size_t i = 0; i < l->width; i++)
        for (size_t k = 0; k < l->width; k++)
            if (2 * l->high[i] < l->low[k])
                return true;
    return false;
}

int
columns_examine(const struct scan *rows, char decimal, struct columns *to,
                struct err *err)
{
    struct look l = {.decimal = decimal};
    struct scan t = scan_fork(rows);
    int more;

    *to = (struct columns){.n = 0};
    while ((more = scan_next(&t, err)) == 1)
        if (!look_at_row(&l, &t.row) || (l.width > FEW_COLUMNS && !l.rises) ||
            (!l.rises && !are_mixed(&l)))
            break;
    scan_release(&t);
    if (more != 0 || l.n_rows < 2)
        return more < 0 ? -1 : 0;
    *to = (struct columns){.n = l.width, .counts = l.counts};
    if (l.n_rows >= (l.width > FEW_COLUMNS ? MORE_ROWS : FEW_ROWS)) {
        to->rises = l.rises && !l.is_sorted;
        to->is_mixed = are_mixed(&l);
    }
    return 0;
}

/* ---- names --------------------------------------------------------------- */

static const struct {
    const char *name;
    double ms;
} units[] = {
    {"ms", 1},           {"msec", 1},           {"msecs", 1},
    {"millis", 1},       {"millisecond", 1},    {"milliseconds", 1},
    {"s", 1e3},          {"sec", 1e3},          {"secs", 1e3},
    {"second", 1e3},     {"seconds", 1e3},      {"us", 1e-3},
    {"usec", 1e-3},      {"microsecond", 1e-3}, {"microseconds", 1e-3},
    {"ns", 1e-6},        {"nsec", 1e-6},        {"nanoseconds", 1e-6},
    {"min", 6e4},        {"minutes", 6e4},      {"\xc2\xb5s", 1e-3},
    {"\xce\xbcs", 1e-3},
};

static bool
is_letter(char c)
{
    return isalnum((unsigned char)c) || c == '\'' || (unsigned char)c > 0x7f;
}

/* Finds the next word of a name, from *at on; false at its end. */
static bool
next_word(const struct table_cell *c, size_t *at, struct table_cell *word)
{
    while (*at < c->n && !is_letter(c->s[*at]))
        ++*at;
    word->s = c->s + *at;
    while (*at < c->n && is_letter(c->s[*at]))
        ++*at;
    word->n = (size_t)(c->s + *at - word->s);
    return word->n > 0;
}

static bool
is_word(const struct table_cell *word, const char *name)
{
    return word->n == strlen(name) && strncasecmp(word->s, name, word->n) == 0;
}

double
columns_unit(const struct table_cell *name)
{
    struct table_cell word, last = {"", 0};

    for (size_t at = 0; next_word(name, &at, &word);)
        last = word;
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (is_word(&last, units[i].name))
            return units[i].ms;
    return 0;
}

static bool
names_time(const struct table_cell *name)
{
    static const char *const words[] = {"time",      "times",  "duration",
                                        "durations", "factor", "factors"};
    struct table_cell word;

    for (size_t at = 0; next_word(name, &at, &word);)
        for (size_t i = 0; i < ARRAY_LEN(words); i++)
            if (is_word(&word, words[i]))
                return true;
    return columns_unit(name) > 0;
}

bool
columns_find_time(const struct row *header, size_t *at)
{
    size_t n = 0;

    for (size_t i = 0; i < header->n; i++)
        if (names_time(&header->cell[i])) {
            *at = i;
            n++;
        }
    return n == 1;
}

bool
columns_is_other(const struct table_cell *name)
{
    static const char *const others[] = {
        "worker", "rank", "step", "epoch", "iteration", "loss", "accuracy"};

    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        if (is_word(name, others[i]))
            return true;
    return false;
}
