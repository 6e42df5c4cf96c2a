/* SPDX-License-Identifier: Apache-2.0 */
#include "base/number.h"

#include "base/err.h"

#include <ctype.h>
#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define MAX_DIGITS   400
#define MAX_EXPONENT 100000

static const char is_comma[] =
    ": ambiguous comma: write it like 1000 or like 1.0";
static const char is_point[] =
    ": ambiguous point: write it like 1000 or like 1";
static const char is_unit[] = ": no unit that is known here";
static const char is_more[] = ": more than one number";
static const char is_infinite[] = ": it must be finite";

/* digits * 10^exponent */
struct number {
    char digit[MAX_DIGITS + 1]; /* without leading zeros; "" is 0 */
    int n, exponent;
    bool negative;
    bool is_doubtful;   /* 1.000 may mean a thousand */
    const char *suffix; /* what follows */
    size_t n_suffix;
};

/* ---- characters ---------------------------------------------------------- */

struct spelling {
    const char *text;
    char means;
};

/* '-' a minus, ' ' a space, '\'' a mark between thousands */
static const struct spelling spellings[] = {
    {"\xe2\x88\x92", '-'}, /* minus sign */
    {"\xe2\x80\x90", '-'}, /* hyphens and dashes */
    {"\xe2\x80\x91", '-'},  {"\xe2\x80\x92", '-'}, {"\xe2\x80\x93", '-'},
    {"\xe2\x80\x94", '-'},  {"\xc2\xa0", ' '}, /* spaces that do not break */
    {"\xe2\x80\xaf", ' '},  {"\xe2\x80\x87", ' '}, {"\xe2\x80\x89", ' '},
    {"\xe2\x80\x99", '\''}, /* apostrophe of word processors */
};

/* The meaning of the character at s, and its length; '\0' if it has none. */
static char
meaning(const char *s, size_t n, size_t *len)
{
    *len = 1;
    if (isascii((unsigned char)*s))
        return *s == '\t' ? ' ' : *s;
    for (size_t i = 0; i < sizeof spellings / sizeof *spellings; i++) {
        *len = strlen(spellings[i].text);
        if (*len <= n && !memcmp(s, spellings[i].text, *len))
            return spellings[i].means;
    }
    *len = 1;
    return '\0';
}

static void
trim(const char **s, size_t *n)
{
    size_t len;

    while (*n > 0 && meaning(*s, *n, &len) == ' ') {
        *s += len;
        *n -= len;
    }
    for (size_t back = 1; back <= 3 && back <= *n; back++)
        if (meaning(*s + *n - back, back, &len) == ' ' && len == back) {
            *n -= back;
            back = 0;
        }
}

/* ---- digits and the marks between them ----------------------------------- */

/* Is text[0..n) of groups "1,234,567", all but the first of three digits? */
static bool
is_grouped(const char *text, size_t n, char mark)
{
    size_t first = 0, at;

    /* NOLINTNEXTLINE(*UndefinedBinary*): text has n characters. */
    while (first < n && text[first] != mark)
        first++;
    if (first < 1 || first > 3 || *text == '0')
        return false;
    for (at = first; at < n; at += 4)
        if (at + 4 > n || text[at] != mark ||
            strspn(text + at + 1, "0123456789") < 3 ||
            (at + 4 < n && text[at + 4] != mark))
            return false;
    return true;
}

static size_t
count(const char *text, char c)
{
    size_t n = 0;

    for (; *text; text++)
        n += *text == c;
    return n;
}

/* The decimal mark, if text such as "1.234,5" proves it; '\0' for 1,234, for
 * 1.234, and without marks. */
static char
find_proof(const char *text)
{
    size_t points = count(text, '.'), commas = count(text, ',');
    char one = points ? '.' : ',', other = points ? ',' : '.';
    bool is_alone = strcspn(text, "' ") == strlen(text);

    if (points > 0 && commas > 0)
        return strrchr(text, '.') > strrchr(text, ',') ? '.' : ',';
    if (points + commas == 0)
        return '\0';
    if (points + commas > 1)
        return is_grouped(text, strlen(text), one) ? other : '\0';
    return is_alone && is_grouped(text, strlen(text), one) ? '\0' : one;
}

/* Reads digits and marks, as in "1.234,5".  `decimal` is the decimal mark, or
 * '\0': then the text must prove a comma; a point needs no proof. */
static bool
read_digits(struct number *to, const char *text, char decimal, const char **why)
{
    size_t whole = strlen(text), n_digits = 0, first;
    const char *mark;

    if (!decimal) {
        decimal = find_proof(text);
        to->is_doubtful = !decimal && strchr(text, '.');
        if (!decimal && strchr(text, ',')) {
            if (count(text, ',') == 1)
                *why = is_comma;
            return false;
        }
        if (!decimal)
            decimal = '.';
    }
    mark = strchr(text, decimal);
    if (mark) {
        whole = (size_t)(mark - text);
        if (mark[1 + strspn(mark + 1, "0123456789")] ||
            (decimal == ',' && !mark[1]))
            return false;
    }
    first = strcspn(text, ".,' ");
    if (first < whole && !is_grouped(text, whole, text[first]))
        return false;
    for (const char *p = text; *p; p++) {
        if (!isdigit((unsigned char)*p))
            continue;
        n_digits++;
        to->exponent -= mark && p > mark;
        if (to->n > 0 || *p != '0')
            to->digit[to->n++] = *p;
    }
    to->digit[to->n] = '\0';
    return n_digits > 0;
}

/* ---- all of it ----------------------------------------------------------- */

static void
read_sign(struct number *to, const char **s, size_t *n)
{
    size_t len;
    char c = *n > 0 ? meaning(*s, *n, &len) : '\0';

    if (c != '-' && c != '+')
        return;
    to->negative = c == '-';
    *s += len;
    *n -= len;
}

/* Reads "e-3" after the digits; leaves anything else. */
static void
read_exponent(struct number *to, const char **s, size_t *n)
{
    struct number sign = {.negative = false};
    const char *p = *s + 1;
    size_t left = *n - 1;
    int v = 0;

    if (*n == 0 || (**s != 'e' && **s != 'E'))
        return;
    read_sign(&sign, &p, &left);
    if (left == 0 || !isdigit((unsigned char)*p))
        return;
    for (; left > 0 && isdigit((unsigned char)*p); p++, left--)
        if (v < MAX_EXPONENT)
            v = v * 10 + (*p - '0');
    to->exponent += sign.negative ? -v : v;
    *s = p;
    *n = left;
}

static bool
read_hex(struct number *to, const char *s, size_t n)
{
    uint64_t v = 0;

    for (size_t i = 2; i < n; i++) {
        int c = tolower((unsigned char)s[i]);

        if (!isxdigit(c) || v >> 60)
            return false;
        v = v << 4 | (uint64_t)(isdigit(c) ? c - '0' : c - 'a' + 10);
    }
    to->n =
        v ? snprintf(to->digit, sizeof to->digit, "%llu", (unsigned long long)v)
          : 0;
    return n > 2;
}

/* Copies the digits and marks at *s in ASCII, and moves *s behind them. */
static bool
spell(char text[MAX_DIGITS + 1], const char **s, size_t *n)
{
    size_t len = 0, width;

    while (*n > 0) {
        char c = meaning(*s, *n, &width);

        if (!c || !strchr("0123456789.,' _", c))
            break;
        if (len == MAX_DIGITS)
            return false;
        /* "_" is allowed between digits and ignored. */
        if (c == '_' && (len == 0 || !isdigit((unsigned char)text[len - 1]) ||
                         *n < 2 || !isdigit((unsigned char)(*s)[1])))
            return false;
        if (c != '_')
            text[len++] = c;
        *s += width;
        *n -= width;
    }
    while (len > 0 && text[len - 1] == ' ') /* before a unit */
        len--;
    text[len] = '\0';
    return true;
}

static bool
read(struct number *to, const char *s, size_t n, char decimal, const char **why)
{
    char text[MAX_DIGITS + 1];

    *to = (struct number){.n = 0};
    trim(&s, &n);
    read_sign(to, &s, &n);
    if (n > 2 && s[0] == '0' && (s[1] == 'x' || s[1] == 'X'))
        return read_hex(to, s, n);
    if (n >= 3 && !strncasecmp(s, "inf", 3))
        *why = is_infinite;
    if (!spell(text, &s, &n) || !read_digits(to, text, decimal, why))
        return false;
    read_exponent(to, &s, &n);
    to->suffix = s;
    to->n_suffix = n;
    return true;
}

/* ---- units --------------------------------------------------------------- */

struct unit {
    const char *name;
    enum number_unit of;
    int exponent;
    double times;
};

static const struct unit units[] = {
    {"k", NUMBER_PLAIN, 3, 1},       {"K", NUMBER_PLAIN, 3, 1},
    {"M", NUMBER_PLAIN, 6, 1},       {"G", NUMBER_PLAIN, 9, 1},
    {"T", NUMBER_PLAIN, 12, 1},      {"%", NUMBER_SHARE, -2, 1},
    {"s", NUMBER_SECONDS, 0, 1},     {"ms", NUMBER_SECONDS, -3, 1},
    {"us", NUMBER_SECONDS, -6, 1},   {"min", NUMBER_SECONDS, 0, 60},
    {"m", NUMBER_SECONDS, 0, 60},    {"h", NUMBER_SECONDS, 0, 3600},
    {"d", NUMBER_SECONDS, 0, 86400},
};

/* Applies the unit; *times is its factor that is not a power of ten. */
static bool
read_unit(struct number *v, enum number_unit of, double *times,
          const char **why)
{
    enum number_unit table = of == NUMBER_MS ? NUMBER_SECONDS : of;

    *times = 1;
    if (v->n_suffix == 0)
        return true;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        const struct unit *u = &units[i];

        if (strlen(u->name) != v->n_suffix ||
            memcmp(u->name, v->suffix, v->n_suffix) != 0 ||
            (u->of != table &&
             !(u->of == NUMBER_PLAIN && table == NUMBER_SHARE)))
            continue;
        v->exponent += u->exponent + (of == NUMBER_MS ? 3 : 0);
        *times = u->times;
        return true;
    }
    *why = strchr(":=,;/", *v->suffix) ? is_more : is_unit;
    return false;
}

/* ---- values -------------------------------------------------------------- */

/* Converts the digits independently of the locale. */
static double
to_double(const struct number *v)
{
    char text[MAX_DIGITS + 32];
    locale_t c = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    double d = NAN;

    snprintf(text, sizeof text, "%s%se%d", v->negative ? "-" : "",
             v->n ? v->digit : "0", v->exponent);
    if (c != (locale_t)0) {
        d = strtod_l(text, NULL, c);
        freelocale(c);
    }
    return d;
}

/* Powers of ten that are exact. */
static const double power[] = {1,    1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                               1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                               1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};
#define MAX_POWER 22
/* With a sign, which is as good as random: no jump has to guess it. */
static const double signed_power[2][9] = {
    {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8},
    {-1, -1e1, -1e2, -1e3, -1e4, -1e5, -1e6, -1e7, -1e8}};

/* "e-05" at p, which is the end of the number; false: it is something else. */
static bool
read_short_exponent(const char *p, const char *end, int *exponent)
{
    bool negative = false;
    int v = 0;

    if ((*p | 0x20) != 'e')
        return false;
    p++;
    if (p < end && (*p == '-' || *p == '+'))
        negative = *p++ == '-';
    if (p == end || end - p > 3)
        return false;
    for (; p < end; p++) {
        if (*p < '0' || *p > '9')
            return false;
        v = v * 10 + (*p - '0');
    }
    *exponent = negative ? -v : v;
    return true;
}

#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#    define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))

/* 1 to 8 characters, which overlap where there are fewer than 8. */
static uint64_t
load_word(const char *s, size_t n)
{
    const unsigned char *p = (const unsigned char *)s;
    uint32_t low, high;

    if (n < 4)
        return p[0] | (uint64_t)p[n / 2] << (8 * (n / 2)) |
               (uint64_t)p[n - 1] << (8 * (n - 1));
    memcpy(&low, s, 4);
    memcpy(&high, s + n - 4, 4);
    return low | (uint64_t)high << (8 * (n - 4));
}

/* They are digits, maybe with the mark between them. */
static bool
read_word(const char *s, size_t n, char decimal, uint64_t *digits,
          int *n_decimals)
{
    uint64_t w = load_word(s, n), other, no_mark, at;
    size_t mark = n, n_digits = n;

    other = w ^ EACH((unsigned char)decimal);
    at = (other - EACH(1)) & ~other & EACH(0x80);
    if (at) { /* the digits behind the mark move up */
        mark = (size_t)__builtin_ctzll(at) / 8;
        no_mark = (UINT64_C(1) << (8 * mark)) - 1;
        w = (w & no_mark) | (w >> 8 & ~no_mark);
        n_digits--;
    }
    if (n_digits == 0)
        return false;
    *n_decimals = (int)(n - mark) - (at != 0);
    /* zeros in front */
    w = w << (8 * (8 - n_digits)) | EACH('0') >> (8 * n_digits - 1) >> 1;
    if (((w & EACH(0xf0)) | ((w + EACH(6)) & EACH(0xf0)) >> 4) != EACH(0x33))
        return false;
    w = (w & EACH(0x0f)) * 2561 >> 8;
    w = (w & UINT64_C(0x00ff00ff00ff00ff)) * 6553601 >> 16;
    *digits = (w & UINT64_C(0x0000ffff0000ffff)) * 42949672960001 >> 32;
    return mark + 1 != n;
}
#else
static bool
read_word(const char *s, size_t n, char decimal, uint64_t *digits,
          int *n_decimals)
{
    (void)s, (void)n, (void)decimal, (void)digits, (void)n_decimals;
    return false;
}
#endif

/* The digits and the power of ten are exact where there are up to 15 digits, so
 * their quotient or product is the nearest double. */
bool
number_quick(const char *s, size_t n, char decimal, double *v)
{
    bool negative = n > 0 && *s == '-';
    const char *p = s + negative, *end = s + n, *first = p, *mark = NULL;
    uint64_t digits = 0;
    int exponent = 0, n_digits;
    double d;

    n -= negative;
    if (n >= 1 && n <= 8 && read_word(p, n, decimal, &digits, &exponent)) {
        *v = (double)(int64_t)digits / signed_power[negative][exponent];
        return true;
    }
    for (digits = 0, exponent = 0; p < end; p++) {
        unsigned digit = (unsigned)*p - '0';

        if (digit < 10)
            digits = digits * 10 + digit;
        else if (*p == decimal && !mark)
            mark = p;
        else
            break;
    }
    n_digits = (int)(p - first) - (mark != NULL);
    if (p - first > 20 || n_digits < 1 || n_digits > 19 || mark == p - 1)
        return false;
    if (p < end && !read_short_exponent(p, end, &exponent))
        return false;
    if (mark)
        exponent -= (int)(p - mark) - 1;
    if (exponent < -MAX_POWER || exponent > MAX_POWER)
        return false;
    d = (double)digits;
    d = exponent < 0 ? d / power[-exponent] : d * power[exponent];
    *v = negative ? -d : d;
    return true;
}

bool
number_real(const char *s, size_t n, enum number_unit unit, double *v,
            const char **why)
{
    const char *unused;
    struct number number;
    double times;

    if (!why)
        why = &unused;
    *why = "";
    if (n <= 15 && number_quick(s, n, '.', v)) /* lists have millions */
        return true;
    if (!read(&number, s, n, '\0', why) ||
        !read_unit(&number, unit, &times, why))
        return false;
    *v = to_double(&number) * times;
    if (!isfinite(*v))
        *why = is_infinite;
    return isfinite(*v);
}

/* The digits as a whole number without its sign. */
static bool
to_whole(struct number *v, uint64_t *to)
{
    for (; v->n > 0 && v->exponent < 0 && v->digit[v->n - 1] == '0'; v->n--)
        v->exponent++;
    *to = 0;
    if (v->n == 0)
        return true;
    if (v->exponent < 0 || v->n + v->exponent > 20)
        return false;
    for (int i = 0; i < v->n + v->exponent; i++) {
        uint64_t d = i < v->n ? (uint64_t)(v->digit[i] - '0') : 0;

        if (*to > (UINT64_MAX - d) / 10)
            return false;
        *to = *to * 10 + d;
    }
    return true;
}

static bool
whole(const char *s, size_t n, bool *negative, uint64_t *v, const char **why)
{
    struct number number;
    double times;

    *why = "";
    if (!read(&number, s, n, '\0', why) ||
        !read_unit(&number, NUMBER_PLAIN, &times, why))
        return false;
    if (number.is_doubtful) {
        *why = is_point;
        return false;
    }
    *negative = number.negative && number.n > 0;
    return to_whole(&number, v);
}

bool
number_u64(const char *s, size_t n, uint64_t *v, const char **why)
{
    const char *unused;
    bool negative;

    return whole(s, n, &negative, v, why ? why : &unused) && !negative;
}

bool
number_i64(const char *s, size_t n, int64_t *v, const char **why)
{
    const char *unused;
    bool negative;
    uint64_t size;

    if (!whole(s, n, &negative, &size, why ? why : &unused) ||
        size > (uint64_t)INT64_MAX + negative)
        return false;
    *v = negative ? (int64_t)(0 - size) : (int64_t)size;
    return true;
}

char
number_decimal_mark(const char *s, size_t n)
{
    char text[MAX_DIGITS + 1];
    struct number sign = {.n = 0};

    trim(&s, &n);
    read_sign(&sign, &s, &n);
    if (!spell(text, &s, &n) || (n > 0 && *s != 'e' && *s != 'E'))
        return '\0';
    return find_proof(text);
}

bool
number_plain(const char *s, size_t n, char decimal, char to[NUMBER_PLAIN_CHARS],
             const char **why)
{
    struct number v;
    int point, highest, decimals, len = 0;
    const char *unused;

    if (!why)
        why = &unused;
    *why = "";
    if (!read(&v, s, n, decimal, why) || v.n_suffix > 0)
        return false;
    point = v.n ? v.n + v.exponent : 0; /* digits before it */
    highest = point > 1 ? point - 1 : 0;
    decimals = v.exponent < 0 ? -v.exponent : 0;
    if (highest > NUMBER_PLAIN_CHARS || decimals > NUMBER_PLAIN_CHARS ||
        highest + decimals + 4 > NUMBER_PLAIN_CHARS)
        return false;
    if (v.negative && v.n > 0)
        to[len++] = '-';
    for (int place = highest; place >= -decimals; place--) {
        int i = point - 1 - place;

        if (place == -1)
            to[len++] = '.';
        to[len++] = i >= 0 && i < v.n ? v.digit[i] : '0';
    }
    to[len] = '\0';
    return true;
}

int
number_get_count(const char *text, uint64_t min, uint64_t max, uint64_t *v,
                 struct err *err)
{
    const char *why;

    if (number_u64(text, strlen(text), v, &why) && *v >= min && *v <= max)
        return 0;
    return err_set(err, ERR_USAGE, "expected %llu to %llu, got \"%.100s\"%s",
                   (unsigned long long)min, (unsigned long long)max, text, why);
}

int
number_get_real(const char *text, enum number_unit unit, double min, double max,
                double *v, struct err *err)
{
    static const char *const names[] = {[NUMBER_BARE] = "",
                                        [NUMBER_PLAIN] = "",
                                        [NUMBER_SHARE] = "",
                                        [NUMBER_SECONDS] = " seconds",
                                        [NUMBER_MS] = " milliseconds"};
    const char *why;

    if (unit == NUMBER_PLAIN && max <= 1)
        unit = NUMBER_SHARE;
    if (number_real(text, strlen(text), unit, v, &why) && *v >= min &&
        *v <= max)
        return 0;
    if (isinf(max))
        return err_set(err, ERR_USAGE,
                       "expected a number%s%s of at least %g, got \"%.100s\"%s",
                       *names[unit] ? " of" : "", names[unit], min, text, why);
    return err_set(err, ERR_USAGE, "expected %g to %g%s, got \"%.100s\"%s", min,
                   max, names[unit], text, why);
}
