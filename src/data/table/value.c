/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/value.h"

#include "base/mem.h"
#include "base/number.h"
#include "data/table/date.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

/* ---- no value ------------------------------------------------------------ */

static bool
is_one_of(const struct table_cell *c, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strlen(words[i]) == c->n && !strncasecmp(c->s, words[i], c->n))
            return true;
    return false;
}

bool
value_is_infinite(const struct table_cell *c)
{
    static const char *const words[] = {"inf", "infinity", "\xe2\x88\x9e",
                                        "1.#inf"};
    bool has_sign = c->n > 0 && (*c->s == '-' || *c->s == '+');
    struct table_cell size = {c->s + has_sign, c->n - has_sign};

    return size.n < 10 && is_one_of(&size, words, ARRAY_LEN(words));
}

bool
value_is_absent(const struct table_cell *c, bool is_number)
{
    static const char *const words[] = {"na",  "n/a",  "#n/a", "#nv",
                                        "nan", "null", "?"};
    static const char *const more[] = {
        "-",      "--",      "---",     "\xe2\x80\x93", "\xe2\x80\x94",
        ".",      "none",    "#div/0!", "#value!",      "#wert!",
        "#ref!",  "#bezug!", "#num!",   "#zahl!",       "#name?",
        "#null!", "missing", "unknown", "k.a.",         "k. a.",
        "-nan",   "<na>",    "n.a.",    "nat",          "\\n",
        "(null)", "1.#qnan", "-1.#ind", "-nan(ind)"};

    return c->n == 0 ||
           (c->n < 10 && (is_one_of(c, words, ARRAY_LEN(words)) ||
                          (is_number && (is_one_of(c, more, ARRAY_LEN(more)) ||
                                         value_is_infinite(c)))));
}

/* ---- numbers ------------------------------------------------------------- */

static const char *const signs[] = {"%", "$", "\xe2\x82\xac", "\xc2\xa3",
                                    "\xc2\xa5"};

static bool
takes_sign(struct table_cell *c, bool *is_percent)
{
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        size_t n = strlen(signs[i]);

        if (c->n <= n)
            continue;
        if (!memcmp(c->s + c->n - n, signs[i], n)) {
            c->n -= n;
        } else if (i > 0 && !memcmp(c->s, signs[i], n)) {
            c->s += n;
            c->n -= n;
        } else {
            continue;
        }
        *is_percent = i == 0;
        return true;
    }
    return false;
}

/* What a number says besides its digits. */
struct around {
    bool is_negative, is_percent;
};

/* "(1.50)" as in bookkeeping, "1.50-" as in SAP, "-$1.50" */
static struct around
take_apart(struct table_cell *c)
{
    struct around a = {false, false};
    struct table_cell rest;
    bool has_sign = takes_sign(c, &a.is_percent);

    if (c->n > 2 && c->s[0] == '(' && c->s[c->n - 1] == ')') {
        *c = (struct table_cell){c->s + 1, c->n - 2};
        a.is_negative = true;
    } else if (c->n > 1 && c->s[c->n - 1] == '-' &&
               isdigit((unsigned char)c->s[c->n - 2])) {
        c->n--;
        a.is_negative = true;
    }
    rest = *c;
    if (!a.is_negative && c->n > 1 && *c->s == '-') {
        rest = (struct table_cell){c->s + 1, c->n - 1};
        if (!has_sign && takes_sign(&rest, &a.is_percent)) {
            *c = rest;
            a.is_negative = true;
        }
    } else if (a.is_negative && !has_sign) {
        takes_sign(c, &a.is_percent);
    }
    return a;
}

struct table_cell
value_bare(const struct table_cell *c)
{
    struct table_cell bare = *c;

    take_apart(&bare);
    return bare;
}

bool
value_has_exponent(const struct table_cell *c)
{
    return (memchr(c->s, 'e', c->n) || memchr(c->s, 'E', c->n)) &&
           !memchr(c->s, ',', c->n);
}

static bool
read_number(const struct table_cell *c, char decimal, double *v)
{
    char plain[NUMBER_PLAIN_CHARS];
    struct table_cell bare = *c;
    struct around a;

    if (number_quick(c->s, c->n, decimal, v))
        return true;
    if (value_has_exponent(c)) /* a program wrote it */
        return number_real(c->s, c->n, NUMBER_BARE, v, NULL);
    a = take_apart(&bare);
    if (number_plain(bare.s, bare.n, decimal, plain, NULL)) {
        if (!number_real(plain, strlen(plain), NUMBER_BARE, v, NULL))
            return false;
    } else if (decimal == ',' ||
               !number_real(bare.s, bare.n, NUMBER_BARE, v, NULL)) {
        return false;
    }
    *v = (a.is_negative ? -*v : *v) / (a.is_percent ? 100 : 1);
    return true;
}

bool
value_is_bound(const struct table_cell *c)
{
    static const char *const relations[] = {
        "<=", ">=", "<", ">", "\xe2\x89\xa4", "\xe2\x89\xa5"};

    for (size_t i = 0; i < ARRAY_LEN(relations); i++) {
        size_t n = strlen(relations[i]);

        if (c->n > n && !memcmp(c->s, relations[i], n))
            return table_cell_is_number(
                &(struct table_cell){c->s + n, c->n - n});
    }
    return false;
}

bool
value_is_doubtful(const struct table_cell *c)
{
    char one[NUMBER_PLAIN_CHARS], other[NUMBER_PLAIN_CHARS];
    struct table_cell bare = value_bare(c);

    return !value_has_exponent(c) && !number_decimal_mark(bare.s, bare.n) &&
           number_plain(bare.s, bare.n, '.', one, NULL) &&
           number_plain(bare.s, bare.n, ',', other, NULL) &&
           strcmp(one, other) != 0;
}

/* ---- all ----------------------------------------------------------------- */

bool
value_read(const struct table_cell *c, enum value_type type, char decimal,
           double *v)
{
    return type == VALUE_NUMBER ? read_number(c, decimal, v)
                                : date_read(c, type, v);
}

bool
value_is_any(const struct table_cell *c)
{
    struct table_cell bare = value_bare(c);
    double v;

    if (table_cell_is_number(&bare))
        return true;
    for (int type = VALUE_YMD; type < VALUE_TYPES; type++)
        if (value_read(c, (enum value_type)type, '.', &v))
            return true;
    return false;
}

const char *
value_noun(enum value_type type)
{
    return type == VALUE_NUMBER ? "number"
           : type == VALUE_TIME ? "time"
                                : "date";
}
