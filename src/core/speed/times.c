/* SPDX-License-Identifier: Apache-2.0 */
#include "core/speed/times.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "base/text.h"
#include "core/speed/times_read.h"
#include "data/table/loose.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

int
times_add(struct times *t, double v, struct err *err)
{
    if (t->n == t->cap) {
        size_t cap = t->cap ? 2 * t->cap : 64;
        double *more = mem_resize(t->v, t->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        t->v = more;
        t->cap = cap;
    }
    t->v[t->n++] = v;
    return 0;
}

int
times_fail(const struct times_reader *r, const char *s, size_t n,
           const char *what)
{
    char shown[64];
    int line, column;

    text_position(r->text, (size_t)(s - r->text), &line, &column);
    str_escape(shown, sizeof shown, s, n);
    return err_set(r->err, ERR_CONFIG, "%s:%d:%d: \"%s\": %s", r->name, line,
                   column, shown, what);
}

int
times_read_number(struct times_reader *r, const char *s, size_t n)
{
    char plain[NUMBER_PLAIN_CHARS], what[160];
    const char *why;
    double v = -1, unit = times_unit_behind(r, s, n);

    unit = unit > 0 ? unit : r->unit;
    if (number_plain(s, n, r->decimal, plain, &why) &&
        number_real(plain, strlen(plain), NUMBER_BARE, &v, NULL))
        v *= unit;
    if (!(v >= 0 && v <= TIMES_MOST)) {
        (void)str_printf(what, sizeof what, "expected a number from 0 to %g%s",
                         TIMES_MOST / unit, why);
        return times_fail(r, s, n, what);
    }
    if (r->to->n == r->max)
        return times_fail(r, s, n, "too many numbers");
    return times_add(r->to, v, r->err);
}

/* Matches "100", "~100", "(100)", "#DIV/0!", or 100 in wide digits of East
 * Asia. */
static bool
begins_as_number(const struct table_cell *c)
{
    size_t i = 0;

    while (i < c->n && ispunct((unsigned char)c->s[i]))
        i++;
    return c->n > 0 && (strchr("+-.,#", *c->s) ||
                        (i < c->n && isdigit((unsigned char)c->s[i])) ||
                        (i + 3 <= c->n && !memcmp(c->s + i, "\xef\xbc", 2) &&
                         c->s[i + 2] >= '\x90' && c->s[i + 2] <= '\x99'));
}

/* True for a row of column names.  Words for a missing number are no names. */
static bool
is_header(const struct row *row)
{
    static const char *const missing[] = {"nan", "na", "n/a", "inf", "null"};

    for (size_t i = 0; i < row->n; i++) {
        const struct table_cell *c = &row->cell[i];

        if (begins_as_number(c))
            return false;
        for (size_t k = 0; k < ARRAY_LEN(missing); k++)
            if (c->n == strlen(missing[k]) &&
                !strncasecmp(c->s, missing[k], c->n))
                return false;
    }
    return true;
}

/* Skips titles and the header above the first row of numbers.  `header` gets
 * the last of these rows, or no cells when there is none. */
static int
skip_names(struct scan *t, struct row *header, struct err *err)
{
    struct scan ahead = scan_fork(t);
    int more;

    while ((more = scan_next(&ahead, err)) == 1 && is_header(&ahead.row)) {
        scan_catch_up(t, &ahead);
        row_release(header);
        *header = ahead.row; /* takes over the cells */
        ahead = scan_fork(t);
    }
    scan_release(&ahead);
    return more < 0 ? -1 : 0;
}

int
times_parse(struct times *to, const char *name, const char *text, size_t n,
            size_t max, struct err *err)
{
    struct times_reader r = {.to = to,
                             .name = name,
                             .text = text,
                             .n = n,
                             .max = to->n + max,
                             .unit = 1,
                             .err = err};
    struct row header = {.n = 0};
    struct scan t;
    size_t before = to->n;
    char *blanked;
    int result = -1;

    if (times_blank_units(text, n, &blanked, err) != 0)
        return -1;
    if (blanked) {
        r.text = blanked;
        r.whole = text;
    }
    if (loose_open(&t, &r.decimal, name, r.text, n, err) == 0 &&
        skip_names(&t, &header, err) == 0)
        result = header.n > 0 ? times_read_named(&r, &header, &t)
                              : times_read_list(&r, &t);
    row_release(&header);
    scan_release(&t);
    mem_free(blanked);
    if (result == 0 && to->n == before)
        return err_set(err, ERR_CONFIG, "%s: no number in this trace", name);
    return result;
}

void
times_release(struct times *t)
{
    mem_free(t->v);
    *t = (struct times){.n = 0};
}
