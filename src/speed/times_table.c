/* SPDX-License-Identifier: Apache-2.0 */
/* Reads times from a table with a header. */
#include "base/err.h"
#include "base/mem.h"
#include "speed/times_columns.h"
#include "speed/times_read.h"

#include <string.h>

#define CLOCK_ROWS 6 /* this many increasing rows are no coincidence */

/* The column that has the times, and its unit. */
struct choice {
    size_t at, n; /* column `at` of n */
    double unit;
};

/* Only for cells below a header, so that there is text before the cell. */
static bool
is_quoted_cell(const struct table_cell *c)
{
    return c->s[-1] == '"';
}

/* Reads the first row without consuming it; the caller frees its cells. */
static struct table
peek(const struct table *t)
{
    struct table first = *t;

    first.cell = NULL;
    first.n = first.cap = 0;
    if (table_next(&first, NULL) != 1)
        first.n = 0;
    return first;
}

/* Refuses "about 100" under a name, which is no row of two columns. */
static int
check_numbers(const struct times_reader *r, const struct table *t)
{
    struct table first = peek(t);
    int result = 0;

    for (size_t i = 0; result == 0 && i < first.n; i++)
        if (first.cell[i].n > 0 && !table_cell_is_number(&first.cell[i]))
            result = times_fail(r, first.cell[i].s, first.cell[i].n,
                                "expected a number");
    mem_free(first.cell);
    return result;
}

/* Chooses the column.  R writes row numbers without a column name. */
static int
choose(const struct times_reader *r, const struct table *header,
       const struct table *t, size_t n, bool is_quoted, struct choice *to)
{
    size_t shift, at = 0;
    struct columns c;

    *to = (struct choice){0, n, 1};
    if (columns_examine(*t, &c, r->err) != 0)
        return -1;
    shift = n == header->n + 1 && (c.counts || is_quoted);
    if (n == header->n || shift) {
        if (columns_find_time(header, &at))
            to->at = at + shift;
        else if (n > 1 && !(n == 2 && c.counts))
            n = 0;
        else
            to->at = n - 1;
    } else if (n == 2 && c.counts) {
        to->at = 1;
    } else if (n > 1) {
        n = 0;
    }
    if (n == 0 && check_numbers(r, t) != 0)
        return -1;
    if (n == 0)
        return err_set(r->err, ERR_CONFIG,
                       "%s:%u: %zu columns: keep the one with the times, or "
                       "name it \"time\"",
                       r->name, t->next_line, to->n);
    if (to->at >= shift && to->at - shift < header->n) {
        const struct table_cell *name = &header->cell[to->at - shift];

        if (columns_is_other(name))
            return times_fail(r, name->s, name->n,
                              "expected a column with times");
        to->unit = columns_unit(name);
    }
    if (to->unit <= 0)
        to->unit = 1;
    return 0;
}

static int
read_rows(struct times_reader *r, struct table *t, const struct choice *c)
{
    size_t n_rows = 0, before = r->to->n;
    bool rises = c->n > 1;
    int more;

    while ((more = table_next(t, r->err)) == 1) {
        if (t->n > c->n)
            return err_set(r->err, ERR_CONFIG,
                           "%s:%u: %zu columns, expected %zu as in the rows "
                           "before",
                           r->name, t->line, t->n, c->n);
        if (t->n <= c->at)
            return err_set(r->err, ERR_CONFIG, "%s:%u: no time in column %zu",
                           r->name, t->line, c->at + 1);
        if (times_read_number(r, t->cell[c->at].s, t->cell[c->at].n) != 0)
            return -1;
        if (n_rows++ > 0)
            rises &= r->to->v[r->to->n - 1] > r->to->v[r->to->n - 2];
    }
    if (more == 0 && rises && n_rows >= CLOCK_ROWS) {
        r->to->n = before;
        return err_set(r->err, ERR_CONFIG,
                       "%s: column %zu goes up from row to row, as clocks do: "
                       "keep the column that says how long each iteration took",
                       r->name, c->at + 1);
    }
    return more;
}

int
times_read_named(struct times_reader *r, const struct table *header,
                 struct table *t)
{
    struct table first = peek(t);
    bool is_quoted = first.n > 0 && is_quoted_cell(&first.cell[0]);
    size_t n = first.n;
    struct choice c;

    mem_free(first.cell);
    if (n == 0)
        return 0;
    if (n < header->n && t->separator != ' ') /* the last cells are empty */
        n = header->n;
    if (header->n == 1 && n == 2 && t->separator == ',' && !is_quoted) {
        r->unit = columns_unit(&header->cell[0]);
        r->unit = r->unit > 0 ? r->unit : 1;
        return times_read_decimals(r, t);
    }
    if (choose(r, header, t, n, is_quoted, &c) != 0)
        return -1;
    r->unit = c.unit;
    return read_rows(r, t, &c);
}
