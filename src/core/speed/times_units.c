/* SPDX-License-Identifier: Apache-2.0 */
/* Units behind single numbers: 100 ms, 1.2s. */
#include "base/err.h"
#include "base/mem.h"
#include "core/speed/times_columns.h"
#include "core/speed/times_read.h"

#include <ctype.h>
#include <string.h>

/* Finds the unit behind the number that ends before *at: at once or after one
 * space.  *at: where the unit begins. */
static double
unit_at(const char *text, size_t n, size_t *at, size_t *length)
{
    struct table_cell word;
    size_t i = *at + (*at < n && text[*at] == ' '), end = i;

    while (end < n && !isspace((unsigned char)text[end]) &&
           !strchr(",;|\"#", text[end]))
        end++;
    for (size_t k = i; k < end; k++)
        if (isdigit((unsigned char)text[k]) || ispunct((unsigned char)text[k]))
            return 0;
    word.s = text + i;
    word.n = *length = end - i;
    *at = i;
    return word.n > 0 ? columns_unit(&word) : 0;
}

static char *
copy(const char *text, size_t n)
{
    char *to = mem_alloc(n + 1, 1);

    if (to) {
        memcpy(to, text, n);
        to[n] = '\0';
    }
    return to;
}

int
times_blank_units(const char *text, size_t n, char **to, struct err *err)
{
    *to = NULL;
    for (size_t i = 0; i < n; i++) {
        size_t at = i + 1, length;

        if (text[i] == '#')
            while (i + 1 < n && text[i + 1] != '\n')
                i++;
        if (!isdigit((unsigned char)text[i]) ||
            unit_at(text, n, &at, &length) <= 0)
            continue;
        if (!*to && !(*to = copy(text, n)))
            return err_nomem(err);
        memset(*to + at, ' ', length);
        i = at + length - 1;
    }
    return 0;
}

double
times_unit_behind(const struct times_reader *r, const char *s, size_t n)
{
    size_t at = (size_t)(s - r->text), length;

    while (n > 0 && !isdigit((unsigned char)s[n - 1]))
        n--;
    at += n;
    return r->whole ? unit_at(r->whole, r->n, &at, &length) : 0;
}
