/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/expand.h"

#include "base/err.h"
#include "base/str.h"

#include <ctype.h>
#include <string.h>

#define MAX_DIGITS 9 /* fits in 32 bits */

/* ---- one range ----------------------------------------------------------- */

/* Reads the digits at *p.  Returns how many there were, 0 when there are none
 * or too many. */
static int
read_number(const char **p, const char *end, uint32_t *v)
{
    int n = 0;

    for (*v = 0; *p < end && isdigit((unsigned char)**p); ++*p, n++) {
        if (n == MAX_DIGITS)
            return 0;
        *v = *v * 10 + (uint32_t)(**p - '0');
    }
    return n;
}

/* Reads "07" or "01-03" at r->rest. */
static bool
read_piece(struct expand_range *r)
{
    const char *p = r->rest, *high;
    int n = read_number(&p, r->close, &r->now), n_high;

    if (n == 0)
        return false;
    r->last = r->now;
    r->width = *r->rest == '0' ? n : 0;
    if (*p == '-') {
        high = ++p;
        n_high = read_number(&p, r->close, &r->last);
        /* In "1-03" it is unclear whether the first is 1 or 01. */
        if (n_high == 0 || r->last < r->now || (*high == '0' && n_high != n))
            return false;
    }
    if (p < r->close && *p++ != ',')
        return false;
    r->rest = p;
    return true;
}

/* Returns whether another "01-03" follows the current one. */
static bool
has_more(const struct expand_range *r)
{
    return r->rest < r->close;
}

static bool
restart(struct expand_range *r)
{
    r->rest = r->open + 1;
    return read_piece(r);
}

static bool
is_valid(struct expand_range *r)
{
    if (!restart(r))
        return false;
    while (has_more(r))
        if (!read_piece(r))
            return false;
    return r->close[-1] != ',' && restart(r);
}

/* Goes to the next number; after the last one returns to the first and is
 * false. */
static bool
advance(struct expand_range *r)
{
    if (r->now < r->last) {
        r->now++;
        return true;
    }
    if (has_more(r))
        return read_piece(r);
    (void)restart(r);
    return false;
}

/* ---- an expression ------------------------------------------------------- */

/* "[2001:db8::7]" is an address; the brackets belong to it. */
static bool
is_address(const char *open, const char *close)
{
    return memchr(open, ':', (size_t)(close - open)) != NULL;
}

static int
refuse(const struct expand *e, struct err *err)
{
    char shown[80];

    str_escape(shown, sizeof shown, e->text, e->len);
    return err_set(err, ERR_CONFIG,
                   "expected numbers in the brackets, as in node[01-03,07], "
                   "got \"%s\"",
                   shown);
}

int
expand_start(struct expand *e, const char *text, size_t len, struct err *err)
{
    const char *end = text + len, *p = text, *open;

    *e = (struct expand){.text = text, .len = len};
    while ((open = memchr(p, '[', (size_t)(end - p)))) {
        const char *close = memchr(open, ']', (size_t)(end - open));
        struct expand_range r = {.open = open, .close = close};

        if (!close)
            return refuse(e, err);
        p = close + 1;
        if (is_address(open, close))
            continue;
        if (!is_valid(&r))
            return refuse(e, err);
        if (e->n_ranges == EXPAND_MAX_RANGES)
            return err_set(err, ERR_CONFIG,
                           "more than %d pairs of brackets in one name",
                           EXPAND_MAX_RANGES);
        e->range[e->n_ranges++] = r;
    }
    return 0;
}

bool
expand_exceeds(const struct expand *e, uint32_t limit)
{
    uint64_t n_names = 1;

    for (size_t i = 0; i < e->n_ranges && n_names <= limit; i++) {
        struct expand_range r = e->range[i];
        uint64_t n = 0;

        do
            n += r.last - r.now + 1;
        while (has_more(&r) && read_piece(&r));
        n_names = n > limit ? n : n_names * n;
    }
    return n_names > limit;
}

/* Appends as much as fits; `to` ends with a zero. */
static size_t
append(char *to, size_t n, size_t cap, const char *text, const char *end)
{
    size_t more = (size_t)(end - text);

    if (more > cap - 1 - n)
        more = cap - 1 - n;
    memcpy(to + n, text, more);
    to[n + more] = '\0';
    return n + more;
}

bool
expand_next(struct expand *e, char *name, size_t cap)
{
    const char *p = e->text;
    char digits[16];
    size_t n = 0, i;

    if (e->done)
        return false;
    for (i = 0; i < e->n_ranges; i++) {
        const struct expand_range *r = &e->range[i];

        (void)str_printf(digits, sizeof digits, "%0*u", r->width, r->now);
        n = append(name, n, cap, p, r->open);
        n = append(name, n, cap, digits, digits + strlen(digits));
        p = r->close + 1;
    }
    append(name, n, cap, p, e->text + e->len);
    while (i > 0 && !advance(&e->range[i - 1]))
        i--;
    e->done = i == 0;
    return true;
}

size_t
expand_span(const char *list, size_t len)
{
    bool inside = false;
    size_t n = 0;

    for (; n < len; n++) {
        char c = list[n];

        if (!inside && (c == ',' || isspace((unsigned char)c)))
            break;
        inside = inside ? c != ']' : c == '[';
    }
    return n;
}
