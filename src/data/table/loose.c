/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/loose.h"

#include "base/err.h"
#include "base/number.h"
#include "base/str.h"
#include "data/table/separator.h"

#include <ctype.h>
#include <string.h>

#define SAMPLE ((size_t)64 << 10) /* bytes read to detect the separator */

/* True if the tab at p separates cells.  A tab beside a comma or at either end
 * of a line only aligns them. */
static bool
is_lone_tab(const char *p, const char *from, const char *end)
{
    const char *a = p, *b = p;

    while (a > from && isblank((unsigned char)*a))
        a--;
    while (b < end && isblank((unsigned char)*b))
        b++;
    return !isblank((unsigned char)*a) && b < end && !strchr("\n,", *a) &&
           !strchr("\n,", *b);
}

/* Returns the first of semicolon, tab, bar and comma that the text has outside
 * of quotes.  The comma comes last, because numbers may contain it. */
static char
find_separator(const char *text, const char *end)
{
    bool tab = false, bar = false, comma = false, quoted = false;

    if (end - text > (ptrdiff_t)SAMPLE)
        end = text + SAMPLE;
    for (const char *p = text; p < end; p++) {
        quoted = *p == '\n' ? false : *p == '"' ? !quoted : quoted;
        if (quoted)
            continue;
        if (*p == ';')
            return ';';
        tab |= *p == '\t' && is_lone_tab(p, text, end);
        bar |= *p == '|';
        comma |= *p == ',';
    }
    return (char)(tab ? '\t' : bar ? '|' : comma ? ',' : SEPARATOR_BLANKS);
}

/* The first number that proves its decimal mark decides for all. */
static int
find_decimal(const struct scan *rows, const char *name, char *decimal,
             struct err *err)
{
    struct scan s = scan_fork(rows);
    uint32_t line = 0;
    int r;

    while ((r = scan_next(&s, err)) == 1)
        for (size_t i = 0; i < s.row.n; i++) {
            const struct table_cell *c = &s.row.cell[i];
            char mark = number_decimal_mark(c->s, c->n), shown[40];

            if (mark && !*decimal) {
                *decimal = mark;
                line = s.line;
            } else if (mark && mark != *decimal) {
                r = err_set(err, ERR_CONFIG,
                            "%s:%u: \"%s\" has another decimal mark than line "
                            "%u",
                            name, s.line,
                            str_escape(shown, sizeof shown, c->s, c->n), line);
                goto out;
            }
        }
out:
    scan_release(&s);
    return r;
}

int
loose_open(struct scan *s, char *decimal, const char *name, const char *text,
           size_t n, struct err *err)
{
    const char *at = text, *end = text + n;
    char separator = separator_read_hint(&at, end);

    *s = (struct scan){.at = at,
                       .end = end,
                       .is_all = true,
                       .next_line = separator ? 2 : 1,
                       .max_rows = SIZE_MAX};
    if (!separator)
        separator = find_separator(text, end);
    row_init(&s->row, separator, ROW_LOOSE);
    *decimal = '\0';
    /* The mark is in doubt only if a number can contain a comma. */
    if (!memchr(text, separator == ',' ? '"' : ',', n))
        return 0;
    return find_decimal(s, name, decimal, err);
}
