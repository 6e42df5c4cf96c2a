/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/date.h"

#include "base/mem.h"

#include <ctype.h>
#include <math.h>
#include <string.h>
#include <strings.h>

#define MAX_CHARS 40

struct text {
    const char *p, *end;
};

/* 1 to max digits. */
static int
read_digits(struct text *t, int max, int *v)
{
    int n = 0;

    for (*v = 0; n < max && t->p < t->end && *t->p >= '0' && *t->p <= '9'; n++)
        *v = *v * 10 + (*t->p++ - '0');
    return n;
}

static bool
skips(struct text *t, char c)
{
    if (t->p == t->end || *t->p != c)
        return false;
    t->p++;
    return true;
}

/* "+01:00", "Z" or " UTC" at the end: a column has one of them. */
static bool
read_zone(struct text *t)
{
    int unused;

    if (t->end - t->p == 4 && !memcmp(t->p, " UTC", 4))
        return true;
    if (skips(t, 'Z'))
        return t->p == t->end;
    if (!skips(t, '+') && !skips(t, '-'))
        return t->p == t->end;
    if (read_digits(t, 2, &unused) != 2)
        return false;
    skips(t, ':');
    return (t->p == t->end || read_digits(t, 2, &unused) == 2) &&
           t->p == t->end;
}

/* "18:30:05.25", "6:30 PM" */
static bool
read_time(struct text *t, double *day)
{
    int hour, minute, second = 0, digit;
    double fraction = 0, unit = 0.1;

    if (!read_digits(t, 2, &hour) || !skips(t, ':') ||
        read_digits(t, 2, &minute) != 2)
        return false;
    if (skips(t, ':') && read_digits(t, 2, &second) != 2)
        return false;
    if (skips(t, '.') || skips(t, ','))
        while (read_digits(t, 1, &digit) == 1) {
            fraction += digit * unit;
            unit /= 10;
        }
    if (t->end - t->p == 3 && *t->p == ' ' && (t->p[2] | 0x20) == 'm') {
        hour = hour % 12 + ((t->p[1] | 0x20) == 'p' ? 12 : 0);
        t->p = t->end;
    }
    *day = (hour * 3600 + minute * 60 + second + fraction) / 86400;
    return hour < 25 && minute < 60 && second < 61 && read_zone(t);
}

/* Days since 1970-01-01 of the Gregorian calendar; years begin in March, so
 * that the leap day is the last. */
static bool
to_days(int year, int month, int day, double *v)
{
    static const int days[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int era, y, m, n;

    if (month < 1 || month > 12 || day < 1 || day > days[month - 1])
        return false;
    y = month < 3 ? year - 1 : year;
    m = month < 3 ? month + 9 : month - 3;
    era = y / 400;
    y -= 400 * era;
    n = era * 146097 + 365 * y + y / 4 - y / 100 + (153 * m + 2) / 5 + day - 1;
    *v = n - 719468;
    return true;
}

/* Looks up the English or German name of a month; three letters are enough. */
static int
find_month(const char *s, size_t n)
{
    static const char *const names[] = {
        "jan", "feb", "mar", "apr", "may",       "jun", "jul", "aug",
        "sep", "oct", "nov", "dec", "m\xc3\xa4", "mai", "okt", "dez"};
    static const int months[] = {1, 2,  3,  4,  5, 6, 7,  8,
                                 9, 10, 11, 12, 3, 5, 10, 12};

    for (size_t i = 0; n >= 3 && i < ARRAY_LEN(names); i++)
        if (!strncasecmp(s, names[i], 3))
            return months[i];
    return 0;
}

/* "31-Dec-2024", "Dec 31, 2024", "2024 Dec 31": the order shows. */
static bool
read_named(const struct table_cell *c, enum value_type type, double *v)
{
    struct text t = {c->s, c->s + c->n};
    int number[2] = {0}, digits[2] = {0}, n = 0, month = 0, place = -1, year;

    while (t.p < t.end) {
        const char *from = t.p;

        if (strchr(" -.,/", *t.p)) {
            t.p++;
        } else if (*t.p >= '0' && *t.p <= '9') {
            if (n == 2)
                return false;
            digits[n] = read_digits(&t, 4, &number[n]);
            n++;
        } else {
            while (t.p < t.end && !strchr(" -.,/0123456789", *t.p))
                t.p++;
            if (month)
                return false;
            month = find_month(from, (size_t)(t.p - from));
            place = n;
            if (!month)
                return false;
        }
    }
    if (n < 2 || !month ||
        type != (place == 0       ? VALUE_MDY
                 : digits[0] == 4 ? VALUE_YMD
                                  : VALUE_DMY))
        return false;
    year = number[type == VALUE_YMD ? 0 : 1];
    if (digits[type == VALUE_YMD ? 0 : 1] == 2)
        year += year < 69 ? 2000 : 1900;
    return place < 2 &&
           to_days(year, month, number[type != VALUE_YMD ? 0 : 1], v);
}

static bool
read_numeric(const struct table_cell *c, enum value_type type, double *v)
{
    struct text t = {c->s, c->s + c->n};
    int part[3], n[3];
    double time = 0;
    char mark;

    n[0] = read_digits(&t, 4, &part[0]);
    mark = t.p < t.end ? *t.p : '\0';
    if ((n[0] == 4) != (type == VALUE_YMD) || n[0] == 3 || !mark ||
        !strchr("-./", mark) || n[0] == 0 || (mark == '.' && type == VALUE_MDY))
        return false;
    for (int i = 1; i < 3; i++) {
        if (!skips(&t, mark))
            return false;
        n[i] = read_digits(&t, i == 2 && type != VALUE_YMD ? 4 : 2, &part[i]);
        if (n[i] == 0 || n[i] == 3)
            return false;
    }
    if (t.p < t.end && !skips(&t, 'T')) {
        skips(&t, ',');
        if (!skips(&t, ' '))
            return false;
    }
    if (t.p < t.end && !read_time(&t, &time))
        return false;
    if (type != VALUE_YMD && n[2] < 4) /* as POSIX has it */
        part[2] += n[2] == 1 ? 10000 : part[2] < 69 ? 2000 : 1900;
    if (type == VALUE_YMD   ? !to_days(part[0], part[1], part[2], v)
        : type == VALUE_DMY ? !to_days(part[2], part[1], part[0], v)
                            : !to_days(part[2], part[0], part[1], v))
        return false;
    *v += time;
    return part[2] < 10000;
}

/* "2024-12-31", as most tables have them. */
static bool
read_plain(const char *s, double *v)
{
    static const int weight[10] = {1000, 100, 10, 1, 0, 10, 1, 0, 10, 1};
    int part[3] = {0, 0, 0};

    for (int i = 0; i < 10; i++) {
        if (weight[i] > 0 ? s[i] < '0' || s[i] > '9' : s[i] != '-')
            return false;
        part[i < 4 ? 0 : i < 7 ? 1 : 2] += weight[i] * (s[i] - '0');
    }
    return to_days(part[0], part[1], part[2], v);
}

bool
date_read(const struct table_cell *c, enum value_type type, double *v)
{
    struct text t = {c->s, c->s + c->n};

    if (type == VALUE_YMD && c->n == 10 && read_plain(c->s, v))
        return true;
    if (type == VALUE_TIME)
        return c->n <= MAX_CHARS && read_time(&t, v);
    return c->n >= 6 && c->n <= MAX_CHARS &&
           (read_numeric(c, type, v) || read_named(c, type, v));
}

/* ---- months, quarters and weeks ------------------------------------------ */

/* Two numbers and a word at most, in any order. */
struct period {
    int number[2], digits[2], n;
    const char *word;
    size_t n_letters;
};

static bool
split_period(const struct table_cell *c, struct period *p)
{
    struct text t = {c->s, c->s + c->n};

    *p = (struct period){.word = NULL};
    while (t.p < t.end) {
        if (isdigit((unsigned char)*t.p)) {
            if (p->n == 2)
                return false;
            p->digits[p->n] = read_digits(&t, 5, &p->number[p->n]);
            p->n++;
        } else if (strchr(" -/.", *t.p) && t.p > c->s) {
            t.p++;
        } else if (p->word) {
            return false;
        } else {
            p->word = t.p++;
            while (t.p < t.end && !strchr(" -./0123456789", *t.p))
                t.p++;
            p->n_letters = (size_t)(t.p - p->word);
        }
    }
    return p->n > 0;
}

/* The whole word must be a month: "Mark 2020" and "Junior 2021" are no dates.
 */
static int
find_whole_month(const struct period *p)
{
    static const char *const names[] = {
        "january",  "february", "march",  "april",     "may",
        "june",     "july",     "august", "september", "october",
        "november", "december", "januar", "februar",   "m\xc3\xa4rz",
        "mai",      "juni",     "juli",   "oktober",   "dezember"};

    for (size_t i = 0; p->word && i < ARRAY_LEN(names); i++)
        if (!strncasecmp(p->word, names[i], p->n_letters))
            return find_month(p->word, p->n_letters);
    return 0;
}

/* The first week of a year begins on the Monday before or on 4 January.  Day 0
 * was a Thursday. */
static bool
week_to_days(int year, int week, double *v)
{
    if (week < 1 || week > 53 || !to_days(year, 1, 4, v))
        return false;
    *v = 7 * (floor((*v + 3) / 7) + week - 1) - 3;
    return true;
}

bool
date_read_period(const struct table_cell *c, double *v)
{
    struct period p;
    int year, part, at;

    if (c->n > MAX_CHARS || !split_period(c, &p))
        return false;
    at = p.n == 2 && p.digits[0] != 4;
    year = p.number[at];
    if (p.n == 1 && p.digits[0] == 2 && p.word == c->s &&
        p.word[p.n_letters] == '-') /* as Excel saves a month */
        year += year < 69 ? 2000 : 1900;
    else if (p.digits[at] != 4 || year < 1600 || year > 2400)
        return false;
    if (p.n == 1)
        return to_days(year, find_whole_month(&p), 1, v);
    part = p.number[!at];
    if (p.digits[!at] > 2 || p.n_letters > 1)
        return false;
    switch (p.word ? tolower((unsigned char)*p.word) : 'm') {
    case 'm':
        return to_days(year, part, 1, v);
    case 'q':
        return to_days(year, 3 * part - 2, 1, v);
    case 'w':
        return week_to_days(year, part, v);
    default:
        return false;
    }
}

bool
date_is_dotted_month(const struct table_cell *c)
{
    double v;

    return c->n == 7 && c->s[2] == '.' && date_read_period(c, &v);
}

bool
date_is_season(const struct table_cell *c)
{
    struct period p;

    return split_period(c, &p) && !p.word && p.digits[0] == 4 &&
           p.digits[1] == 2 && p.number[1] == (p.number[0] + 1) % 100;
}

/* ---- dates in another form than their column ----------------------------- */

static bool
has_whole_year(const struct table_cell *c)
{
    size_t n_digits = 0;

    for (size_t i = 0; i < c->n && n_digits < 4; i++)
        n_digits = isdigit((unsigned char)c->s[i]) ? n_digits + 1 : 0;
    return n_digits == 4;
}

/* A column that has the day first does not take 12/31/2024, because the
 * 01/02/2024 of the same table would be misread, and the other way round. */
bool
date_read_other(const struct table_cell *c, enum value_type type, double *v)
{
    bool is_dmy, is_mdy;
    double mdy;

    if (date_read(c, VALUE_YMD, v) ||
        ((!table_cell_is_number(c) || date_is_dotted_month(c)) &&
         date_read_period(c, v)) ||
        (c->n <= MAX_CHARS &&
         (read_named(c, VALUE_DMY, v) || read_named(c, VALUE_MDY, v))))
        return true;
    if (!has_whole_year(c) ||
        (type != VALUE_YMD && !memchr(c->s, '.', c->n < 3 ? c->n : 3)))
        return false;
    is_dmy = date_read(c, VALUE_DMY, v);
    is_mdy = date_read(c, VALUE_MDY, &mdy);
    if (is_mdy && !is_dmy)
        *v = mdy;
    return is_mdy ? *v == mdy : is_dmy;
}

/* 24-12-31 may have the year first. */
enum value_type
date_prove_order(const struct table_cell *c)
{
    double v;
    bool is_dmy = read_numeric(c, VALUE_DMY, &v);

    if (is_dmy == read_numeric(c, VALUE_MDY, &v) ||
        (!has_whole_year(c) && memchr(c->s, '-', c->n)))
        return VALUE_YMD;
    return is_dmy ? VALUE_DMY : VALUE_MDY;
}
