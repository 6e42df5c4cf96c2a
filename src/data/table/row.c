/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/row.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/table/separator.h"

#include <string.h>
#ifdef __SSE2__
#    include <emmintrin.h>
#endif

void
row_init(struct row *r, char separator, enum row_syntax syntax)
{
    *r = (struct row){.separator = separator, .syntax = syntax};
}

void
row_release(struct row *r)
{
    mem_free(r->cell);
    mem_free(r->plain);
    r->cell = NULL;
    r->plain = NULL;
    r->n = r->cap = r->plain_cap = 0;
}

/* ---- cells --------------------------------------------------------------- */

/* Returns the length in bytes of the white space or no-break space at p, or 0.
 */
static size_t
space_at(const char *p, const char *end)
{
    if (*p == ' ' || *p == '\t' || *p == '\r')
        return 1;
    return end - p >= 2 && p[0] == '\xc2' && p[1] == '\xa0' ? 2 : 0;
}

static void
trim(struct table_cell *c)
{
    const char *end = c->s + c->n;
    size_t n;

    while (c->s < end && (n = space_at(c->s, end)) > 0)
        c->s += n;
    while (end > c->s) {
        if (space_at(end - 1, end))
            end--;
        else if (end - c->s >= 2 && space_at(end - 2, end) == 2)
            end -= 2;
        else
            break;
    }
    c->n = (size_t)(end - c->s);
}

static inline int
append(struct row *r, const char *from, const char *to, struct err *err)
{
    if (r->n == r->cap) {
        size_t cap = r->cap ? 2 * r->cap : 16;
        struct table_cell *more =
            mem_resize(r->cell, r->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        r->cell = more;
        r->cap = cap;
    }
    r->cell[r->n++] = (struct table_cell){from, (size_t)(to - from)};
    return 0;
}

static int
add_cell(struct row *r, const char *from, const char *to, struct err *err)
{
    if (append(r, from, to, err) != 0)
        return -1;
    /* Most cells need no trimming, which their first and last byte show. */
    if (from < to && ((signed char)*from <= ' ' || (signed char)to[-1] <= ' '))
        trim(&r->cell[r->n - 1]);
    return 0;
}

/* Returns the quote that closes the one before p, or NULL. */
static const char *
find_quote(const char *p, const char *end, bool *has_doubled)
{
    while ((p = memchr(p, '"', (size_t)(end - p))) && p + 1 < end &&
           p[1] == '"') {
        *has_doubled = true;
        p += 2;
    }
    return p;
}

/* Replaces each pair of quotes by one quote.  It copies the cells, because the
 * text may be read again. */
static int
undouble(struct row *r, const char *row, const char *end, struct err *err)
{
    size_t n = (size_t)(end - row);
    char *to;

    if (r->plain_cap < n) {
        mem_free(r->plain);
        r->plain_cap = 0;
        r->plain = mem_alloc(n, 1);
        if (!r->plain)
            return err_nomem(err);
        r->plain_cap = n;
    }
    to = r->plain;
    for (size_t i = 0; i < r->n; i++) {
        struct table_cell *c = &r->cell[i];
        const char *from = c->s, *stop = c->s + c->n;

        if (!memchr(from, '"', c->n))
            continue;
        c->s = to;
        while (from < stop) {
            from += *from == '"' && from + 1 < stop && from[1] == '"';
            *to++ = *from++;
        }
        c->n = (size_t)(to - c->s);
    }
    return 0;
}

/* ---- CSV ----------------------------------------------------------------- */

static uint32_t
count_lines(const char *p, const char *end)
{
    uint32_t n = 0;

    while ((p = memchr(p, '\n', (size_t)(end - p)))) {
        p++;
        n++;
    }
    return n;
}

/* Returns the end of the cell at p: a separator, a line end, or `end`.  Most
 * cells are shorter than 16 bytes, so one vector comparison finds the end
 * without a mispredicted branch. */
static const char *
find_end(const char *p, const char *end, char separator)
{
#ifdef __SSE2__
    const __m128i separators = _mm_set1_epi8(separator);
    const __m128i newlines = _mm_set1_epi8('\n');

    for (; end - p >= 16; p += 16) {
        __m128i w = _mm_loadu_si128((const __m128i *)(const void *)p);
        int found = _mm_movemask_epi8(_mm_or_si128(
            _mm_cmpeq_epi8(w, separators), _mm_cmpeq_epi8(w, newlines)));

        if (found)
            return p + __builtin_ctz((unsigned)found);
    }
#endif
    while (p < end && *p != separator && *p != '\n')
        p++;
    return p;
}

/* Reads a row whose cells are separated by one or more blanks or tabs. */
static int
read_aligned(struct row *r, const char *p, const char *end, bool is_last,
             const char **next, struct err *err)
{
    const char *row = p;
    bool has_doubled = false;

    for (;;) {
        const char *from, *to;

        while (*p == ' ' || *p == '\t' || *p == '\r')
            p++;
        if (p == end && !is_last)
            return 0;
        if (p == end || *p == '\n')
            break;
        from = p;
        to = *p == '"' ? find_quote(p + 1, end, &has_doubled) : NULL;
        r->is_open = *p == '"' && !to;
        if (r->is_open)
            return 0;
        if (to) {
            r->n_lines += count_lines(p, to);
            from++;
            p = to + 1;
        } else {
            while (p < end && *p != ' ' && *p != '\t' && *p != '\r' &&
                   *p != '\n')
                p++;
            to = p;
        }
        if (add_cell(r, from, to, err) != 0)
            return -1;
    }
    *next = p == end ? p : p + 1;
    return has_doubled && undouble(r, row, p, err) != 0 ? -1 : 1;
}

static int
read_separated(struct row *r, const char *p, const char *end, bool is_last,
               const char **next, struct err *err)
{
    const char *row = p;
    bool has_doubled = false;

    for (;; p++) {
        const char *from = p, *to;

        while (*p == ' ')
            p++;
        if (*p == '"') {
            to = find_quote(p + 1, end, &has_doubled);
            if (!to || (to + 1 == end && !is_last)) {
                r->is_open = !to;
                return 0;
            }
            r->n_lines += count_lines(p, to);
            from = p + 1;
            p = to + 1;
            while (*p == ' ' || *p == '\r')
                p++;
            if (p < end && *p != r->separator && *p != '\n') { /* "a" b */
                from--;
                p = to = find_end(p, end, r->separator);
            }
        } else {
            p = to = find_end(p, end, r->separator);
        }
        if (p == end && !is_last)
            return 0;
        if (add_cell(r, from, to, err) != 0)
            return -1;
        if (p == end || *p == '\n')
            break;
    }
    *next = p == end ? p : p + 1;
    return has_doubled && undouble(r, row, p, err) != 0 ? -1 : 1;
}

/* ---- loose rows ---------------------------------------------------------- */

bool
row_is_comment(const char *p, const char *end)
{
    static const char *const errors[] = {"#N/A",  "#DIV/0!", "#VALUE!", "#REF!",
                                         "#NUM!", "#NAME?",  "#NULL!"};

    if (*p != '#')
        return false;
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        if ((size_t)(end - p) >= strlen(errors[i]) &&
            memcmp(p, errors[i], strlen(errors[i])) == 0)
            return false;
    return true;
}

static bool
is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool
is_separator(const struct row *r, char c)
{
    return r->separator == SEPARATOR_BLANKS ? is_blank(c) : c == r->separator;
}

/* Reads the line [p, end).  Text after a closing quote is ignored. */
static int
read_loose(struct row *r, const char *p, const char *end, struct err *err)
{
    bool has_doubled; /* they stay doubled, since cells are not copied */

    do {
        const char *from, *to, *quote = NULL;

        while (p < end && is_blank(*p) &&
               (r->separator == SEPARATOR_BLANKS || *p != r->separator))
            p++;
        if (p < end && *p == '"')
            quote = find_quote(p + 1, end, &has_doubled);
        from = quote ? p + 1 : p;
        p = quote ? quote + 1 : p;
        while (p < end && !is_separator(r, *p) && !row_is_comment(p, end))
            p++;
        for (to = quote ? quote : p; to > from && is_blank(to[-1]);)
            to--;
        if (append(r, from, to, err) != 0)
            return -1;
    } while (p < end && *p++ != '#');
    while (r->n > 0 && r->cell[r->n - 1].n == 0)
        r->n--;
    return 1;
}

/* ---- rows of any syntax -------------------------------------------------- */

int
row_read(struct row *r, const char *p, const char *end, bool is_last,
         const char **next, struct err *err)
{
    const char *newline;

    r->n = 0;
    r->n_lines = 1;
    r->is_open = false;
    if (r->syntax == ROW_CSV)
        return r->separator == SEPARATOR_BLANKS
                   ? read_aligned(r, p, end, is_last, next, err)
                   : read_separated(r, p, end, is_last, next, err);
    newline = memchr(p, '\n', (size_t)(end - p));
    if (!newline && !is_last)
        return 0;
    *next = newline ? newline + 1 : end;
    return read_loose(r, p, newline ? newline : end, err);
}

size_t
row_count_filled(const struct row *r)
{
    size_t n = 0;

    for (size_t i = 0; i < r->n; i++)
        n += r->cell[i].n > 0;
    return n;
}
