/* SPDX-License-Identifier: Apache-2.0 */
#include "speed/times.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"
#include "speed/times_read.h"

#include <ctype.h>
#include <stdbool.h>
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
is_header(const struct table *t)
{
    static const char *const missing[] = {"nan", "na", "n/a", "inf", "null"};

    for (size_t i = 0; i < t->n; i++) {
        const struct table_cell *c = &t->cell[i];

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
skip_names(struct table *t, struct table *header, struct err *err)
{
    struct table row;
    int more;

    do {
        row = *t;
        more = table_next(t, err);
        if (more == 1 && is_header(t)) {
            *header = row;
            header->cell = NULL;
            header->n = header->cap = 0;
            continue;
        }
        break;
    } while (true);
    t->at = row.at;
    t->next_line = row.next_line;
    if (more < 0 || !header->at)
        return more < 0 ? -1 : 0;
    return table_next(header, err) < 0 ? -1 : 0;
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
    struct table t = {.at = NULL}, header = {.at = NULL};
    size_t before = to->n;
    char *blanked;
    int result = -1;

    if (times_blank_units(text, n, &blanked, err) != 0)
        return -1;
    if (blanked) {
        r.text = blanked;
        r.whole = text;
    }
    if (table_open(&t, name, r.text, n, err) == 0 &&
        skip_names(&t, &header, err) == 0) {
        r.decimal = t.decimal;
        result = header.n > 0 ? times_read_named(&r, &header, &t)
                              : times_read_list(&r, &t);
    }
    table_close(&header);
    table_close(&t);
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
