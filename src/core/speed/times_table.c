/* SPDX-License-Identifier: Apache-2.0 */
/* Reads times from a table with a header. */
#include "base/err.h"
#include "core/speed/times_columns.h"
#include "core/speed/times_read.h"
#include "data/table/separator.h"

#include <string.h>

#define CLOCK_ROWS 6 /* this many increasing rows are no coincidence */

/* The column that has the times, and its unit. */
struct choice {
    size_t at, n; /* column `at` of n */
    double unit;
};

/* True if the row's first cell is in quotes.  The row must lie below a header,
 * so that there is text before the cell. */
static bool
begins_quoted(const struct row *row)
{
    return row->cell[0].s[-1] == '"';
}

/* Refuses "about 100" under a name, which is no row of two columns. */
static int
check_numbers(const struct times_reader *r, const struct row *row)
{
    for (size_t i = 0; i < row->n; i++)
        if (row->cell[i].n > 0 && !table_cell_is_number(&row->cell[i]))
            return times_fail(r, row->cell[i].s, row->cell[i].n,
                              "expected a number");
    return 0;
}

/* Chooses among n columns; `first` is the first row of t.  R writes row numbers
 * without a column name. */
static int
choose(const struct times_reader *r, const struct row *header,
       const struct scan *t, const struct row *first, size_t n,
       struct choice *to)
{
    size_t shift, at = 0;
    struct columns c;

    *to = (struct choice){0, n, 1};
    if (columns_examine(t, r->decimal, &c, r->err) != 0)
        return -1;
    shift = n == header->n + 1 && (c.counts || begins_quoted(first));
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
    if (n == 0 && check_numbers(r, first) != 0)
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
read_rows(struct times_reader *r, struct scan *t, const struct choice *c)
{
    size_t n_rows = 0, before = r->to->n;
    bool rises = c->n > 1;
    int more;

    while ((more = scan_next(t, r->err)) == 1) {
        if (t->row.n > c->n)
            return err_set(r->err, ERR_CONFIG,
                           "%s:%u: %zu columns, expected %zu as in the rows "
                           "before",
                           r->name, t->line, t->row.n, c->n);
        if (t->row.n <= c->at)
            return err_set(r->err, ERR_CONFIG, "%s:%u: no time in column %zu",
                           r->name, t->line, c->at + 1);
        if (times_read_number(r, t->row.cell[c->at].s, t->row.cell[c->at].n) !=
            0)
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

static int
read_table(struct times_reader *r, const struct row *header, struct scan *t,
           const struct row *first)
{
    size_t n = first->n;
    struct choice c;

    if (n < header->n && first->separator != SEPARATOR_BLANKS)
        n = header->n; /* the last cells are empty */
    if (header->n == 1 && n == 2 && first->separator == ',' &&
        !begins_quoted(first)) {
        r->unit = columns_unit(&header->cell[0]);
        r->unit = r->unit > 0 ? r->unit : 1;
        return times_read_decimals(r, t);
    }
    if (choose(r, header, t, first, n, &c) != 0)
        return -1;
    r->unit = c.unit;
    return read_rows(r, t, &c);
}

int
times_read_named(struct times_reader *r, const struct row *header,
                 struct scan *t)
{
    struct scan first = scan_fork(t);
    int result = scan_next(&first, r->err);

    if (result == 1)
        result = read_table(r, header, t, &first.row);
    scan_release(&first);
    return result;
}
