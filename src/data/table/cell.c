/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/cell.h"

#include "base/number.h"

#include <ctype.h>

bool
table_cell_is_number(const struct table_cell *c)
{
    char plain[NUMBER_PLAIN_CHARS];

    return number_plain(c->s, c->n, '.', plain, NULL) ||
           number_plain(c->s, c->n, ',', plain, NULL);
}

bool
table_cell_names(const struct table_cell *c, const char *name)
{
    size_t i = 0;

    for (; *name; name++) {
        if (*name == '_') {
            if (i == c->n || isalnum((unsigned char)c->s[i]))
                return false;
            while (i < c->n && !isalnum((unsigned char)c->s[i]))
                i++;
        } else if (i == c->n || tolower((unsigned char)c->s[i++]) != *name) {
            return false;
        }
    }
    return i == c->n || !isalnum((unsigned char)c->s[i]); /* a unit */
}
